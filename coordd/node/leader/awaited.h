/* Finds the leases that keep a client waiting, so that they go first in a backlog of grants.
 * The search begins at the waiters, so it also finds dormant leases, and its cost does not depend on the backlog. */
#ifndef COORDD_NODE_LEADER_AWAITED_H
#define COORDD_NODE_LEADER_AWAITED_H

#include "coord/lease/lease.h"

struct node;

enum { AWAITED_KINDS = 6 };

struct awaited {
    struct key next[AWAITED_KINDS]; /* Where the search continues. An empty key is the beginning. */
};

/* Like lease_clock_due. Each call inspects a few objects of each kind, and the next one continues after them. */
size_t awaited_leases_due(struct node *node, uint64_t by_ms, struct lease_expire_item *items, size_t max);

#endif
