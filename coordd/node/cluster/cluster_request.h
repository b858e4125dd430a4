/* Takes each request under /v1/cluster from its arrival to its response. README.md explains the states. */
#ifndef COORDD_NODE_CLUSTER_CLUSTER_REQUEST_H
#define COORDD_NODE_CLUSTER_CLUSTER_REQUEST_H

#include "api/call/mailbox.h"
#include "coordd/node/cluster/membership.h"
#include "coordd/node/wire.h"

struct node;

/* From CLUSTER_FORWARDED on, a request may have had an effect. */
enum cluster_state {
    CLUSTER_DONE,
    CLUSTER_ASKING,
    CLUSTER_CHECKING,
    CLUSTER_FORWARDED,
    CLUSTER_PROPOSED,
    CLUSTER_TRANSFERRING
};

struct cluster_request {
    CHAIN_LINK(cluster_request) link;
    enum cluster_state state;
    struct membership_request what;
    struct call *call;               /* NULL unless a client of this node made the request. */
    uint64_t from;                   /* The node that forwarded it and awaits the response, or 0. */
    uint64_t number;                 /* Identifies it between the follower and the leader. */
    uint64_t term, since_ms;         /* When it entered its state. */
    uint64_t asked_ms, ask_ms;       /* ASKING: when the question was sent, and may be sent again. */
    uint64_t round, access_revision; /* CHECKING */
    bool sees_removal;               /* FORWARDED: it removes a member that this node knows. */
    uint64_t index;                  /* PROPOSED */
};

struct cluster_requests {
    CHAIN(, cluster_request) list;
};

/* Call this when a call is first taken, before it waits for anything. */
void cluster_request_note_member(const struct node *node, struct call *call);
void cluster_request_take(struct node *node, struct call *call);
void cluster_request_join(struct node *node, uint64_t from, const struct wire_join *join, bool observer);
void cluster_request_receive(struct node *node, uint64_t from, const struct wire_call *wire);
void cluster_request_receive_response(struct node *node, const struct wire_answer *wire);
void cluster_request_applied(struct node *node, const struct raft_entry *entry);
void cluster_request_tick(struct node *node);
/* Fails all requests. Those that may already have had an effect end with an unknown outcome. */
void cluster_request_end(struct node *node, enum outcome outcome);

#endif
