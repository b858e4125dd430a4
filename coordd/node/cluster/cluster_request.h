/* The requests under /v1/cluster that have to wait, and the lists that hold them. */
#ifndef COORDD_NODE_CLUSTER_CLUSTER_REQUEST_H
#define COORDD_NODE_CLUSTER_CLUSTER_REQUEST_H

#include "api/call/mailbox.h"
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
    uint64_t asked_term, asked_ms; /* When a query, or the question before a change, was last sent, or 0. */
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
        bool waits; /* The last decision was to wait. */
        uint64_t round, access_revision, until_ms;
    } probe;
};

void cluster_request_keep(struct cluster_request **list, struct cluster_request call);
void cluster_request_drop(struct cluster_request **at);
/* Drops the requests for which `finish` returns true. It may add requests to the list, and does not see those. */
void cluster_request_sweep(struct node *node, struct cluster_request **list,
                           bool (*finish)(struct node *node, struct cluster_request *call));

#endif
