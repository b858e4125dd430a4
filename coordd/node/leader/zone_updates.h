/* Newer rules of time zones reach the schedules that stand. */
#ifndef COORDD_NODE_LEADER_ZONE_UPDATES_H
#define COORDD_NODE_LEADER_ZONE_UPDATES_H

#include "coord/store/key.h"

/* Which schedules are looked at next, whether they have the newest rules. */
struct zone_updates {
    uint64_t term, index, after_ms; /* the newest entry, and when to look again */
    struct key from;
};

struct node;
void zone_updates_propose(struct node *node); /* as leader, in each turn */

#endif
