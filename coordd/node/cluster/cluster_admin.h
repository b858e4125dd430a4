/* The operations under /v1/cluster. The leader runs them, and other nodes forward them (cluster_forward.h). */
#ifndef COORDD_NODE_CLUSTER_CLUSTER_ADMIN_H
#define COORDD_NODE_CLUSTER_CLUSTER_ADMIN_H

#include "api/call/mailbox.h"
#include "coord/primitive/cluster.h"
#include "coordd/node/wire.h"
#include "raft/raft.h"

struct node;

/* An operation that waits for its entry, a leadership transfer, a read round or the leader's response. */
struct cluster_request {
    struct cluster_request *next;
    const struct operation *operation;
    struct call *call;            /* NULL unless a client of this node made the request. */
    uint64_t from, remote_number; /* The node that forwarded the request and awaits the response, or 0. */
    const void *args;             /* In the call's arena. Without a call, valid only in this turn. */
    bool pinned;                  /* The request is meant only for the member with the following ID. */
    uint64_t member_id;
    uint64_t number; /* The number under which this node forwards the request, or 0. */
    uint64_t forwarded_to;
    uint64_t asked_term, asked_ms; /* When the leader was last asked for its view before a change, or 0. */
    uint64_t index, term;          /* The request's log entry, or 0. */
    struct raft_member member;     /* The affected member, as it will be after the change. */
    bool removes;
    uint64_t transfer_term; /* The term in which leadership is being transferred, or 0. */
    uint64_t since_ms;
    struct {
        bool waits; /* This response waits for a read round, and until the configuration is applied. */
        uint64_t round, change_index;
        enum outcome outcome;
        const char *detail;
    } held;
    struct {
        bool begun; /* From now on, `member` takes the place of the arguments. */
        uint64_t round, access_revision;
    } probe;
};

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
void cluster_request_keep(struct cluster_request **list, struct cluster_request call);
void cluster_request_drop(struct cluster_request **at);
/* Drops the requests for which `finish` returns true. It may add requests to the list, and does not see those. */
void cluster_request_sweep(struct node *node, struct cluster_request **list,
                           bool (*finish)(struct node *node, struct cluster_request *call));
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
