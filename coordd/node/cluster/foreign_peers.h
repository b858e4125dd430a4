/* A cluster of one whose --initial-cluster or --join names other nodes checks whether they belong to another
 * cluster. This happens after a recovery, when members were first started without the flag, and when an older
 * version started a restored backup on each member. Clients that are given all addresses would then get the
 * same lock from several clusters.
 *
 * The node does not begin to serve while any of those peers belongs to another cluster. Once it serves, it
 * stops only if they make up more than half of the other named nodes: a single old member that comes back
 * after a recovery has no quorum, and must not take the recovered cluster down.
 *
 * A node that has refused goes on refusing until another node joins it or it restarts. A peer that has become
 * unreachable may still be serving.
 *
 * A cluster with several members is not checked, because its flags are often out of date. */
#ifndef COORDD_NODE_CLUSTER_FOREIGN_PEERS_H
#define COORDD_NODE_CLUSTER_FOREIGN_PEERS_H

#include "api/call/mailbox.h"

struct node;

enum foreign_peers_stage { FOREIGN_SERVING, FOREIGN_PROBING, FOREIGN_REFUSING };
struct foreign_peers {
    enum foreign_peers_stage stage;
    uint64_t dialed_ms; /* When the first connection attempts began; 0 before that. */
};

void foreign_peers_begin(struct node *node); /* Call this after the peer port has been opened. */

/* Whether the peers that the flags name are to be dialed for this check. */
bool foreign_peers_wanted(const struct node *node);
void foreign_peers_tick(struct node *node);
bool foreign_peers_allow_serving(const struct node *node);
/* Returns true if it has taken the call, which is then rejected or waits for the first connection
 * attempts. */
bool foreign_peers_hold(struct node *node, struct call *call);

#endif
