/* Estimates how long the clients of a crowded cluster need to settle after a member has left or returned.
 * cluster.can_stop waits for that time.
 *
 * Each node computes the time from its own links, and reports it to the others, because a leader that has just
 * restarted knows nothing of the crowd. No node repeats what another has reported, so every wait ends. */
#ifndef COORDD_NODE_CLUSTER_SETTLING_H
#define COORDD_NODE_CLUSTER_SETTLING_H

#include "coordd/node/wire.h"
#include "raft/raft.h"

struct node;

struct settling_member {
    uint64_t node;
    uint64_t stable_ms; /* If it leaves before this time, it is flapping. */
    bool up;
    bool awaited; /* Its departure has counted, so its return counts too. */
};

/* A struct of zeroes is ready for use. */
struct settling {
    _Atomic uint64_t own_reconnect_ms; /* The main thread sets it. */
    uint64_t period, peaks_ms[2]; /* any member's highest reconnection time in this period and the last */
    uint64_t until_ms, reported_until_ms;
    struct settling_member members[RAFT_MEMBERS_MAX];
};

/* Call this periodically and whenever a link has changed. It sends nothing in a cluster with few clients. */
void settling_send(struct node *node, uint64_t to);
void settling_receive(struct node *node, const struct wire_crowd *crowd);
uint64_t settling_remaining_ms(const struct node *node);

#endif
