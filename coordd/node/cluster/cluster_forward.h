/* Takes an operation under /v1/cluster to the leader, and relays the response. */
#ifndef COORDD_NODE_CLUSTER_CLUSTER_FORWARD_H
#define COORDD_NODE_CLUSTER_CLUSTER_FORWARD_H

#include "coordd/node/cluster/cluster_admin.h"

struct cluster_forward {
    struct cluster_request *first;
    uint64_t last_number;
};

/* Forwarded requests are numbered from last_number + 1. */
void cluster_forward_open(struct node *node, uint64_t last_number);
/* Whether this node must catch up with the leader first, to learn which member the call names. */
bool cluster_forward_needs_read_index(const struct node *node, const struct call *call);
void cluster_forward_take(struct node *node, struct call *call);
/* Adds a node that has asked to join. No client waits for the result. */
void cluster_forward_add_joiner(struct node *node, uint64_t from, const struct wire_join *join,
                                bool observer);
void cluster_forward_receive_response(struct node *node, const struct wire_answer *wire);
void cluster_forward_tick(struct node *node);
/* Fails all requests. Those that were sent to the leader end with an unknown outcome. */
void cluster_forward_end(struct node *node, enum outcome outcome);

#endif
