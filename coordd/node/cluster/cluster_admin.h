/* The operations under /v1/cluster. The leader runs them, and other nodes forward them (cluster_forward.h). */
#ifndef COORDD_NODE_CLUSTER_CLUSTER_ADMIN_H
#define COORDD_NODE_CLUSTER_CLUSTER_ADMIN_H

#include "coord/primitive/cluster.h"
#include "coordd/node/cluster/cluster_request.h"
#include "coordd/node/wire.h"

struct node;

struct cluster_admin {
    struct cluster_request *first;
};

/* Runs a request. A follower may do so only if the request names no member that it knows. */
void cluster_admin_perform(struct node *node, struct cluster_request call);
void cluster_admin_receive(struct node *node, uint64_t from, const struct wire_call *wire);
void cluster_admin_applied(struct node *node, const struct raft_entry *entry);
void cluster_admin_tick(struct node *node);
/* Fails all requests. Those that may already have had an effect end with an unknown outcome. */
void cluster_admin_end(struct node *node, enum outcome outcome);

/* cluster_forward.c shares these. */
void cluster_admin_respond(struct node *node, const struct cluster_request *call, enum outcome outcome,
                           const void *result, const char *detail);
void cluster_admin_get_view(struct node *node, const struct cluster_request *call);
struct cluster_changed cluster_admin_change_result(struct node *node, const struct cluster_request *call,
                                                   uint64_t change_index);
bool cluster_admin_is_settled(const struct node *node);
/* Returns the name of the existing member that a request is about, or an empty slice. */
struct slice cluster_admin_target(const struct cluster_request *call);
/* Returns NULL if no member has that name, or if the request is meant for another ID. */
const struct raft_member *cluster_admin_named_member(const struct node *node,
                                                     const struct cluster_request *call);

#endif
