/* Requests that need the leader but no log entry: linearizable reads, renewals and the remaining TTLs of
 * leases.
 *
 * A request is served after a quorum has confirmed a read round that began after the request arrived. The
 * leader opens that round itself. A follower sends the request to the leader, and repeats it if it was
 * lost. A read whose round is confirmed continues in reads.h. */
#ifndef COORDD_NODE_REQUEST_READ_INDEX_H
#define COORDD_NODE_REQUEST_READ_INDEX_H

#include "api/call/mailbox.h"
#include "base/map.h"
#include "coordd/node/wire.h"

struct node;

enum read_request_kind {
    READ_CALL,           /* A query or a renewal of a client of this node. */
    READ_UNRESOLVED,     /* A response that still lacks the remaining TTLs of the leases that it names. */
    READ_SESSION,        /* The renewal of this node's session. */
    READ_REMOTE,         /* On the leader, a request of a follower. */
    READ_REMOTE_RENEWAL, /* On the leader, a renewal that a follower has delegated. */
    READ_REMOTE_CALL     /* On the leader, a forwarded query that only the leader can run. */
};

struct read_request {
    CHAIN_LINK(read_request) link;
    enum read_request_kind kind;
    uint64_t number;
    struct call *call;                 /* READ_CALL and READ_REMOTE_RENEWAL */
    struct unresolved *unresolved;     /* READ_UNRESOLVED */
    uint64_t from, remote_number;      /* Only in the requests of followers. */
    const struct operation *operation; /* READ_REMOTE_CALL */
    const void *args;
    uint64_t arrived_ms;    /* A renewal counts from this time. */
    uint64_t give_up_ms;    /* A renewal fails after a third of its shortest TTL; 0 if not computed yet. */
    uint64_t round;         /* On the leader, the round that serves the request; 0 if none has begun. */
    uint64_t sent_ms;       /* When the request was last sent to the leader; 0 if it never was. */
    uint64_t first_sent_ms; /* TTLs count from here, because a reply may be to the first attempt. */
    uint64_t resend_ms;
    uint64_t confirmed_ms;    /* When the leader replied. */
    uint64_t denied_at;       /* The revision at which the leader denied access, or 0. */
    bool delegated, declined; /* The leader runs the whole renewal, or has declined to (delegation.h). */
    bool counted;             /* See struct wire_renew. */
    bool renews;
    size_t count; /* The length of each of the next four arrays. */
    uint64_t *leases;
    uint64_t *remaining_ms; /* The TTLs that the leader has reported. */
    struct slice *notes;    /* The heartbeat notes that go with the leases, or NULL. */
    bool *announced;        /* On the leader, whether the round announces the lease (contacts.h). */
    struct answer *answer;  /* The leader's response to a forwarded query. */
    size_t answer_bytes;    /* The size of `answer`, or until it arrives, the size that the window assumed. */
    bool confirmed;         /* The leader has replied. */
    uint64_t index;         /* The read index of the round or the reply, or the revision of `answer`. */
    uint64_t time_ms;       /* The leader's entry time in that reply, or 0. */
    struct arena arena;
    struct arena call_arena; /* Holds `answer`, or the call of a READ_REMOTE_RENEWAL. */
};

struct read_index {
    CHAIN(, read_request) requests;
    struct map by_number; /* The requests that were sent to the leader. */
    uint64_t last_number;
    size_t response_bytes; /* The size of the leader's recent responses to forwarded queries; 0 if unknown. */
    uint64_t delegates_until_ms;
    uint64_t replied_ms; /* When the leader last replied to a request of this node. */
    bool holds_back;     /* A read or a batch may be waiting for another request to finish. */
};

/* Requests are numbered from last_number + 1. */
void read_index_open(struct node *node, uint64_t last_number);
void read_index_free(struct node *node);

void read_index_add_call(struct node *node, struct call *call);
/* Takes what reads_serve has left: its result, and the responses that lack TTLs. */
void read_index_add_calls(struct node *node, struct call_chain calls);
void read_index_renew_session(struct node *node);
/* Opens read rounds, or sends requests to the leader. Call it before the Raft output is taken. */
void read_index_send(struct node *node);
/* Serves or queues every request that is ready. Call it after applying entries. */
void read_index_respond(struct node *node);
/* Starts this node's requests again and drops those of followers, because the leader has changed. */
void read_index_restart(struct node *node);
/* Rejects the calls that have waited too long, or all calls. Returns true if one of them was a hold stream
 * whose command has run. The node's session may then hold a grant that no stream will release. */
bool read_index_reject(struct node *node, enum outcome outcome, const char *detail, bool all);
uint64_t read_index_next_ms(const struct node *node);

/* The leader receives these from a follower. */
void read_index_receive_renewal(struct node *node, uint64_t from, const struct wire_renew *wire);
void read_index_receive(struct node *node, uint64_t from, const struct wire_read_index *wire);
void read_index_receive_call(struct node *node, uint64_t from, const struct operation *operation,
                             const struct wire_call *wire);
/* A follower receives these. The last returns false if the response belongs to cluster_request.c. */
void read_index_receive_renewed(struct node *node, const struct wire_renewed *wire);
void read_index_receive_reply(struct node *node, const struct wire_read_index_reply *reply);
bool read_index_receive_response(struct node *node, const struct wire_answer *wire);

#endif
