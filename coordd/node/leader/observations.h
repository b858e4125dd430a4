/* The leader proposes the state changes of group members, such as one that has missed its heartbeats.
 *
 * Like an expiry, a change waits for a read round that began after it fell due, so that a partitioned leader
 * suspects no member. Only one proposal is in flight at a time. */
#ifndef COORDD_NODE_LEADER_OBSERVATIONS_H
#define COORDD_NODE_LEADER_OBSERVATIONS_H

#include <stdbool.h>
#include <stdint.h>

struct node;

struct observations {
    uint64_t round;    /* The read round that must be confirmed; 0 if there is none. */
    uint64_t by_ms;    /* The round covers the changes that were due by this time. */
    bool confirmed;    /* The round is confirmed, and the heartbeats that arrived before it are processed. */
    uint64_t index;    /* The newest proposed entry. */
    uint64_t after_ms; /* The earliest time for the next round, after a proposal or a failed one. */
};

void observations_reset(struct node *node);
void observations_tick(struct node *node);
/* Returns when observations_tick has work: 0 for immediately, UINT64_MAX if it waits for an event. */
uint64_t observations_next_ms(struct node *node);
void observations_round_confirmed(struct node *node, uint64_t round);

#endif
