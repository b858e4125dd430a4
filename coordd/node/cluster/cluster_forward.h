/* Takes an operation under /v1/cluster to the leader, and relays the response.
 *
 * A follower may lag, so it asks the leader for its view before it sends a change. The view tells it whether access
 * control is on, and which member has the name. Unlike a read round, this needs no quorum, so it does not block
 * the removal that restores one. The change then carries the member's ID and the view's term: if the frame is
 * delayed, it spares a new member of the same name, and if the leader was deposed, the change cannot commit.
 *
 * If the view does not permit the change, the follower catches up in a read round and decides from its own state. */
#ifndef COORDD_NODE_CLUSTER_CLUSTER_FORWARD_H
#define COORDD_NODE_CLUSTER_CLUSTER_FORWARD_H

#include "coordd/node/cluster/cluster_admin.h"

struct cluster_forward {
    struct cluster_request *first;
    uint64_t last_number;
};

/* Forwarded requests are numbered from last_number + 1. */
void cluster_forward_open(struct node *node, uint64_t last_number);
/* Call this when a call is first taken, before it waits for the cluster. */
void cluster_forward_note_member(const struct node *node, struct call *call);
void cluster_forward_take(struct node *node, struct call *call);
/* Adds a node that has asked to join. No client waits for the result. */
void cluster_forward_add_joiner(struct node *node, uint64_t from, const struct wire_join *join,
                                bool observer);
void cluster_forward_receive_response(struct node *node, const struct wire_answer *wire);
void cluster_forward_tick(struct node *node);
/* Fails all requests. Those that were sent to the leader end with an unknown outcome. */
void cluster_forward_end(struct node *node, enum outcome outcome);

#endif
