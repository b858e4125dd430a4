/* The request of `coordd init`, which the client repeats until it succeeds. It is never stored, and it lapses soon after
 * its last repetition. An abandoned request therefore cannot create a cluster from disks that are lost later. */
#ifndef COORDD_NODE_CLUSTER_INIT_REQUEST_H
#define COORDD_NODE_CLUSTER_INIT_REQUEST_H

#include "api/call/mailbox.h"

struct node;

struct init_request {
    uint64_t until_ms; /* When the request lapses. */
    bool only_waits;   /* Its client has seen a cluster, so it must not create one. */
    bool has_created;  /* The request has created this node's cluster. */
};

/* Handles the call at a node without a cluster. Returns false if it has rejected the call. */
bool init_request_admit(struct node *node, struct call *call);
bool init_request_is_open(const struct node *node);
bool init_request_may_create(const struct node *node);
/* Responds that the client must repeat the call. */
void init_request_postpone(struct node *node, struct call *call, const char *why, bool cluster_exists);
/* Records that the open request has created the cluster. */
void init_request_created(struct node *node);
/* Handles the call at a member. */
void init_request_respond(struct node *node, struct call *call);

#endif
