/* Compares the members' wall clocks to find the correct time, which is the median of the voters' clocks. */
#ifndef COORDD_NODE_TIME_WALL_CLOCKS_H
#define COORDD_NODE_TIME_WALL_CLOCKS_H

#include "coordd/node/wire.h"

struct node;

struct peer_info;

struct own_clock {
    int64_t ahead_ms;    /* How far this node's wall clock is ahead of the correct time. */
    uint64_t correct_ms; /* The correct Unix time at the start of this turn. */
    bool known;          /* A majority has reported recently, or never has and the initial wait has ended. */
    bool had_majority;   /* A majority has reported at some time. */
    bool wrong;
};

/* Fills in a report for a peer. `other` is NULL if nothing is known about the peer. */
void wall_clocks_report(const struct peer_info *other, struct wire_clock *report);
void wall_clocks_receive(struct node *node, uint64_t from, const struct wire_clock *report);
/* Call this once in each turn, with the cluster's current wall time. */
void wall_clocks_refresh(struct node *node, uint64_t cluster_wall_ms);
/* Returns the correct Unix time at the start of this turn. */
uint64_t wall_clocks_correct_ms(const struct node *node);

#endif
