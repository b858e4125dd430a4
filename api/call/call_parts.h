/* A call is one request on its way to the node and back. One thread at a time owns the call and its arena:
 * the API thread until mailbox_submit, then the node until mailbox_deliver, and then the API thread again,
 * which frees it. */
#ifndef COORDD_API_CALL_CALL_PARTS_H
#define COORDD_API_CALL_CALL_PARTS_H

#include "api/call/doubt.h"
#include "api/call/pool.h"
#include "api/call/stream.h"
#include "base/chain.h"
#include "base/resource_ids.h"
#include "coord/access/access.h"
#include "coord/gap/access_gap.h"
#include "coord/operation.h"

#include <stdatomic.h>

enum { CALL_TIMEOUT_MS = 5 * 1000 }; /* the node's time for a response, in addition to the requested wait */

/* How long a stream stays on a node that has no leader (coordd/node/outage.h). */
enum patience {
    PATIENCE_NONE,
    PATIENCE_OUTAGE, /* It stays while the node knows that no other node can serve it. */
    PATIENCE_DOUBT,  /* It also stays while the node cannot tell, because its client would not resume. */
};

/* Where a request has arrived. The zero value is trusted, as are a Unix socket and a client certificate. */
struct entrance {
    enum client_port port;
    bool is_anonymous; /* The connection proves nothing about the client, so the port's access gap applies. */
};

/* What the client requested. It is constant after submission, and so is everything that it points to, so
 * both threads may read it. COMMAND, QUERY and STREAM mark the fields for only one kind of operation. */
struct call_request {
    const struct operation *operation;
    void *args;
    const void *guard; /* COMMAND: a struct guarded_args that wraps `operation` and `args`, or NULL */
    /* COMMAND: a retry with the same idempotency key is not shown a grant, so an undelivered one is undone. */
    bool hides_replayed_grant;
    const struct caller *caller; /* who sent the request (coord/access/access.h) */
    struct entrance entrance;
    struct doubt_chain doubts; /* COMMAND: those that the node decides */
    uint64_t arrived_ms;       /* the CLOCK_BOOTTIME at which the API thread read the request */
    uint64_t wait_ms;          /* how long the call may wait for a grant or a change; 0: it does not wait */
    /* COMMAND: the size of a body above 64 KiB if the call does not wait, else 0. Other calls may overtake
     * a large one. */
    size_t large;
    size_t size; /* the size of the request's body */
    /* COMMAND: a response up to this size needs no reservation; 0 selects POOL_SMALL_BYTES. */
    size_t covered_bytes;
    uint64_t client; /* An overloaded node shares its time equally between these numbers. */
    /* COMMAND: it is a read-only transaction (coord/txn/txn_read.h), so it is treated as a QUERY. */
    bool read_only;
    bool wants_identity; /* The node should set the call's `identity`. */
    bool continues;      /* QUERY: it reads a later part of a result, so it precedes new reads. */
    /* The response's `revision` is the key revision (kv_revision.h), and it has `compacted`, respectively. */
    bool wants_key_revision, wants_compacted;
    bool stale;            /* QUERY: respond immediately from the local state. */
    uint64_t min_revision; /* QUERY: respond only after this node has applied this revision; 0: none. */
    /* If this is set, a QUERY of an object waits or returns UNCHANGED unless the object has changed after
     * the revision `since`. A STREAM begins with the events after `since`. */
    bool since_given;
    uint64_t since;
    uint64_t since_time_ms; /* Unless it is 0, the node derives `since` from this wall-clock time. */
    uint64_t member_id; /* If it is not 0, a change of the cluster applies only to the member with this ID. */
    enum patience patience;
    enum stream_form form;
    bool event_source;    /* STREAM: the client is a browser, which never reconnects after an error status. */
    struct slice address; /* The client's address for the audit log and for crash records. */
    struct slice path;    /* The same for the path of the request. */
    struct slice trace_id;   /* from the traceparent header, or empty */
    struct slice secret;     /* a new token for the response; `args` has only its digest (FIELD_SECRET) */
    const struct page *page; /* the page to serve if the node allows the call; NULL for an ordinary call */
};

struct call_response {
    enum outcome outcome;
    enum resource resource;     /* with OUTCOME_OVERLOADED, the resource that is full */
    const struct record *shape; /* the layout of `result`, or NULL if there is no result */
    const void *result;
    struct slice detail;
    bool replayed;      /* This is the stored response to an earlier request with the same Idempotency-Key. */
    uint64_t revision;  /* the index of the entry that produced the response, or of the state that was read */
    uint64_t compacted; /* with `wants_compacted`, the compaction mark of the keys */
    /* the offset from the entry times in `result` to wall-clock time (coord/wall_time.h) */
    uint64_t ahead_ms;
    uint64_t age_ms;    /* for a stale read, the time since this node last knew that it was up to date */
    uint64_t file_size; /* If this is not 0, the response is a backup in the file descriptor `file`. */
    int file;
    struct slice warning; /* a warning for the client (problem.h) */
    struct slice field;   /* the field at fault in an error, or empty */
};

/* Why a call waits in the node, which determines the one module that holds it. */
enum call_wait {
    CALL_UNHELD,            /* It has just arrived, or it has its response. */
    CALL_AWAITS_ENTRY,      /* a command that waits for its entry or for a later grant (pending.h) */
    CALL_AWAITS_READ_ROUND, /* a read, a renewal or an access check (question.h) */
    CALL_AWAITS_TTLS,       /* a response that lacks the remaining TTLs of its leases (question.h) */
    CALL_AWAITS_CLUSTER,    /* an operation on the cluster itself (cluster_request.h) */
    CALL_AWAITS_BACKUP,     /* a backup that is not written yet (backups.h) */
    CALL_AWAITS_READ_TIME,  /* a read that waits for its share of a turn (reads.h) */
    CALL_AWAITS_JWT,        /* a call whose JWT is not verified yet (jwt_callers.h) */
    CALL_AWAITS_RETRY,      /* a call that is submitted again in the next turn (postponed.h) */
    CALL_AWAITS_CHANGE,     /* a long poll, or a stream that is ahead of this node (watch.h) */
    CALL_AWAITS_STREAM,     /* a hold stream that has its grant and is about to begin (held.h) */
};
enum { CALL_WAITS = CALL_AWAITS_STREAM + 1 };

/* The node's progress with a call. Only the node thread uses this part. */
struct call_work {
    enum call_wait wait;
    /* What the node runs next. These begin as in the request and can then differ: a hold stream first runs
     * the acquiring command, a list continues at a later cursor, and a JWT becomes a verified caller. */
    const struct operation *operation;
    void *args;
    const void *guard;
    const struct caller *caller;
    uint64_t arrived_ms, since;
    bool since_given;

    struct slice by;            /* the caller's name, for an audited operation */
    uint64_t index;             /* the index of its entry, once that is proposed and known */
    bool wait_expired;          /* The wait has ended, so the next read determines the response. */
    uint64_t unchanged_through; /* No event up to this revision concerned the object that the call reads. */
    bool admitted;              /* A check against the newest state has confirmed the caller's permission. */
    bool needs_fresh_check;     /* The local state may be too old to decide on the call. */
    unsigned skipped_pages;     /* pages of a list that were skipped because they were empty */
    uint64_t first_page_revision; /* the revision at which the first page was skipped */
    uint64_t first_page_applied;  /* the newest revision at that time, which differs in a read of the past */
    struct watch_request *hold;   /* STREAM: set if it acquires something to hold (coordd/watch/held.h) */
    uint64_t ttls_from_ms;        /* the remaining TTLs in the result count from this time or a later one */
    uint64_t issuers_revision;    /* the revision of the issuers against which its JWT was verified */
    uint64_t named_member; /* CLUSTER: the ID of the member that had the name when the call arrived, or 0 */
};

/* The CLOCK_BOOTTIME at which the call first reached each stage in the node, or 0. The API thread also reads these
 * when a call that the node still has times out. */
struct call_times {
    _Atomic uint64_t taken_ms;
    _Atomic uint64_t ready_ms; /* Its entry was committed, or its read was confirmed. */
    _Atomic uint64_t returned_ms;
    _Atomic bool waited; /* It then began the wait that its client requested. */
};

static inline void call_time_set(_Atomic uint64_t *stage_ms, uint64_t now_ms)
{
    if (!atomic_load_explicit(stage_ms, memory_order_relaxed))
        atomic_store_explicit(stage_ms, now_ms, memory_order_relaxed);
}

struct call {
    CHAIN_LINK(call) link;
    struct arena arena; /* contains the arguments and the result */
    uint64_t number;    /* identifies the call in notices; unique in this process, from 1 */
    struct call_request request;
    struct call_response response;
    struct call_work work;
    struct call_times times;
    struct slice identity; /* The caller's name, which both threads may read once `identified` is set. */
    _Atomic bool identified;
    size_t weight;         /* the bytes that response_backlog_add has counted */
    size_t reserved_bytes; /* the memory that the node has reserved for the response of a command */
    /* Only the API thread sets these. */
    struct pool_share *share; /* a reference to the share in which that memory counts, or NULL */
    struct pool *pool;        /* where that memory comes from; NULL if it is unlimited */
    struct stream *stream;    /* STREAM: the API thread's end, which the node feeds after a success */
    struct api_loop *home;    /* the inbox to which the response goes */
    void *exchange;           /* the exchange that waits for the response (call.h), or NULL */
    size_t request_bytes;     /* the size of its arena when it was submitted */
    size_t excess_bytes;      /* the part of that size that its body does not account for */
    size_t write_bytes;       /* its part of dispatcher->write_bytes */
    _Atomic bool abandoned;   /* No client waits for the response any more. The node reads this too. */
    _Atomic bool hung_up;     /* CLUSTER: The client has disconnected, or has only closed its sending side. */
    /* The node sets this to the time of the latest entry of a command that takes several, which extends the
     * call's deadline. It is 0 for any other call. */
    _Atomic uint64_t progress_ms;
};
CHAIN(call_chain, call);

/* The node calls this when it takes the call from the mailbox. */
static inline void call_begin_work(struct call *call)
{
    const struct call_request *request = &call->request;
    call->work = (struct call_work){.operation = request->operation,
                                    .args = request->args,
                                    .guard = request->guard,
                                    .caller = request->caller,
                                    .arrived_ms = request->arrived_ms,
                                    .since = request->since,
                                    .since_given = request->since_given};
}

static inline void call_set_reserved(struct call *call, size_t bytes)
{
    if (bytes != call->reserved_bytes) pool_reserve(call->pool, call->share, call->reserved_bytes, bytes);
    call->reserved_bytes = bytes;
}

/* The node gets a NOTICE_GONE if the client of such a call disconnects. */
static inline bool call_may_wait(const struct call *call)
{
    return call->request.wait_ms || call->stream;
}

static inline bool call_is_read(const struct call *call)
{
    return call->request.operation->kind == OPERATION_QUERY || call->request.read_only;
}

/* Returns when the call's wait ends. The arrival time and the clock are truncated to milliseconds, so one
 * is added to keep the wait from ending early. */
static inline uint64_t call_wait_end_ms(const struct call *call)
{
    return call->work.arrived_ms + (call->request.wait_ms ? call->request.wait_ms + 1 : 0);
}

/* A wait without `since` lasts until the object is settled (operation.h). */
static inline bool call_waits_settled(const struct call *call)
{
    return call->request.operation->settled && call->request.wait_ms && !call->request.since_given;
}

static inline bool call_has_jwt(const struct call *call)
{
    return call->request.caller && call->request.caller->jwt.size;
}

#endif
