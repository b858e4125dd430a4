/* The operations under /v1/cluster. The leader runs them, and other nodes forward them to it. */
#ifndef COORDD_NODE_CLUSTER_CLUSTER_ADMIN_H
#define COORDD_NODE_CLUSTER_CLUSTER_ADMIN_H

#include "api/call/mailbox.h"
#include "coordd/node/wire.h"
#include "raft/raft.h"

struct node;

/* An operation that waits for its entry, for a leadership transfer, or for the leader's response. */
struct cluster_request {
    struct cluster_request *next;
    const struct operation *operation;
    struct call *call;            /* NULL unless a client of this node made the request. */
    uint64_t from, remote_number; /* The node that forwarded the request and awaits the response, or 0. */
    const void *args;             /* In the call's arena. Without a call, valid only in this turn. */
    uint64_t number;              /* The number under which this node forwards the request, or 0. */
    uint64_t forwarded_to;
    uint64_t index, term;      /* The request's log entry, or 0. */
    struct raft_member member; /* The affected member, as it will be after the change. */
    bool removes;
    uint64_t transfer_term; /* The term in which leadership is being transferred, or 0. */
    uint64_t since_ms;
};

struct cluster_admin {
    struct cluster_request *first;
    uint64_t last_number;
};

/* Forwarded requests are numbered from last_number + 1. */
void cluster_admin_open(struct node *node, uint64_t last_number);
/* Whether this node must catch up with the leader first, to learn which member the call names. */
bool cluster_admin_needs_read_index(const struct node *node, const struct call *call);
void cluster_admin_take(struct node *node, struct call *call);
/* Adds a node that has asked to join. No client waits for the result. */
void cluster_admin_add_joiner(struct node *node, uint64_t from, const struct wire_join *join, bool observer);
void cluster_admin_receive(struct node *node, uint64_t from, const struct wire_call *wire);
void cluster_admin_receive_response(struct node *node, const struct wire_answer *wire);
void cluster_admin_applied(struct node *node, const struct raft_entry *entry);
void cluster_admin_tick(struct node *node);
/* Fails all requests. Those that may already have had an effect end with an unknown outcome. */
void cluster_admin_end(struct node *node, enum outcome outcome);

#endif
