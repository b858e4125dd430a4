/* The leader moves leases between its memory and the state store, and records how much they have aged (steps 10 and 11
 * of lib/coord/lease/README.md). */
#ifndef COORDD_NODE_LEADER_DORMANCY_H
#define COORDD_NODE_LEADER_DORMANCY_H

#include "coord/coord.h"

struct node;

struct dormancy {
    uint64_t began_ms;  /* When this node began to lead. */
    uint64_t logged_ms; /* The time for which the newest entry stores the lease time. */
    uint64_t index;     /* The newest entry. The next ones wait until it is applied. */
    size_t stopping;    /* How many members were stopping in the previous turn. */
    uint64_t pass_ms;   /* When the latest pass over the long leases began (step 11). */
    size_t place;       /* The cursor of that pass; SIZE_MAX at the end. */
};

void dormancy_start_leading(struct node *node);
/* The leader calls this in each turn. */
void dormancy_tick(struct node *node);
/* The leader calls this before a transfer, so that its successor continues from the current lease time. */
void dormancy_store_time(struct node *node);
/* Whether a node that is stopping should wait for the entries that record how much the long leases have aged. */
bool dormancy_delays_stop(const struct node *node);
/* Every node calls this after it has applied an entry, to forget the leases that the entry has made dormant. */
void dormancy_applied(struct node *node, const struct apply *apply, const struct command *command);

#endif
