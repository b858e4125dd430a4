/* Updates existing schedules when the leader has newer time zone rules (tzdata) than they were stored
 * with. */
#ifndef COORDD_NODE_LEADER_ZONE_UPDATES_H
#define COORDD_NODE_LEADER_ZONE_UPDATES_H

#include "coord/store/key.h"

/* The progress of the scan for schedules with outdated rules. */
struct zone_updates {
    uint64_t term, index, after_ms; /* The newest proposed entry, and the earliest time for the next batch. */
    struct key from;
};

struct node;
void zone_updates_propose(struct node *node); /* The leader calls this in each turn. */

#endif
