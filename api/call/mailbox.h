/* All communication between the API threads and the node thread. Calls and notices go to the node,
 * responses and stream batches come back, and the node publishes a read-only view of its status.
 *
 * A call is one request on its way to the node and back. One thread at a time owns the call and its arena:
 * the API thread until mailbox_submit, then the node until mailbox_deliver, and then the API thread again,
 * which frees it. */
#ifndef COORDD_API_CALL_MAILBOX_H
#define COORDD_API_CALL_MAILBOX_H

#include "api/call/stream.h"
#include "coord/access/access_admins.h"
#include "coord/operation.h"

struct api_loop; /* the inbox of an API thread (inbox.h) */

struct call {
    struct call *next;
    struct arena arena; /* contains `args` and `result` */
    /* The request. COMMAND, QUERY and STREAM mark the fields for only one kind of operation. */
    const struct operation *operation;
    void *args;
    const void *guard; /* COMMAND: a struct guarded_args that wraps `operation` and `args`, or NULL */
    /* COMMAND: a retry with the same idempotency key is not shown a grant, so an undelivered one is undone. */
    bool hides_replayed_grant;
    const struct caller *caller; /* who sent the request (coord/access/access.h) */
    uint64_t arrived_ms;         /* the CLOCK_BOOTTIME at which the API thread read the request */
    uint64_t ttls_from_ms;       /* the remaining TTLs in the result count from this time or a later one */
    uint64_t wait_ms;            /* how long the call may wait for a grant or a change; 0: it does not wait */
    uint64_t number;             /* identifies the call in notices; unique in this process, from 1 */
    /* COMMAND: the size of a body above 64 KiB if the call does not wait, else 0. Other calls may overtake
     * a large one. */
    size_t large;
    size_t size;     /* the size of the request's body */
    uint64_t client; /* An overloaded node shares its time equally between these numbers. */
    /* COMMAND: it is a read-only transaction (coord/txn/txn_read.h), so it is treated as a QUERY. */
    bool read_only;
    bool continues;        /* QUERY: it reads a later part of a result, so it precedes new reads. */
    bool stale;            /* QUERY: respond immediately from the local state. */
    uint64_t min_revision; /* QUERY: respond only after this node has applied this revision; 0: none. */
    /* If this is set, a QUERY of an object waits or returns UNCHANGED unless the object has changed after
     * the revision `since`. A STREAM begins with the events after `since`. */
    bool since_given;
    uint64_t since;
    struct stream *stream; /* STREAM: the API thread's end, which the node feeds after a success */
    enum stream_form form;
    bool event_source;    /* STREAM: the client is a browser, which never reconnects after an error status. */
    struct slice warning; /* a warning for the client (problem.h) */
    struct slice address; /* The client's address for the audit log; empty if access control is off. */
    struct slice path;    /* The same for the path of the request. */
    struct slice secret;  /* a new token for the response; `args` has only its digest (FIELD_SECRET) */
    /* The response. */
    enum outcome outcome;
    const struct record *shape; /* the layout of `result`, or NULL if there is no result */
    const void *result;
    struct slice detail;
    bool replayed;     /* This is the stored response to an earlier request with the same Idempotency-Key. */
    uint64_t revision; /* the index of the entry that produced the response, or of the state that was read */
    /* the offset from the entry times in `result` to wall-clock time (coord/wall_time.h) */
    uint64_t ahead_ms;
    uint64_t age_ms;    /* for a stale read, the time since this node last knew that it was up to date */
    uint64_t file_size; /* If this is not 0, the response is a backup in the file descriptor `file`. */
    int file;
    /* Only the node uses these. */
    struct slice by;            /* the caller's name, for an audited operation */
    uint64_t index;             /* the index of its entry, once that is proposed and known */
    bool wait_expired;          /* The wait has ended, so the next read determines the response. */
    uint64_t unchanged_through; /* No event up to this revision concerned the object that the call reads. */
    bool admitted;              /* A check against the newest state has confirmed the caller's permission. */
    bool needs_fresh_check;     /* The local state denies the call, so the newest state must decide. */
    unsigned skipped_pages;     /* pages of a list that were skipped because they were empty */
    uint64_t first_page_revision; /* the revision at which the first page was skipped */
    struct call_hold *hold;       /* STREAM: set if it acquires something to hold (coordd/watch/held.h) */
    size_t weight;                /* the bytes that response_backlog_add has counted */
    /* If the request had a JWT (coordd/node/request/jwt_callers.h), these are the original caller and the
     * revision of the issuers against which the JWT was verified. */
    const struct caller *bearer;
    uint64_t issuers_revision;
    /* Only the API thread sets these. */
    const struct page *page; /* the page to serve if the node allows the call; NULL for an ordinary call */
    struct api_loop *home;   /* the inbox to which the response goes */
    void *request;           /* the exchange that waits for the response (call.h), or NULL */
    size_t request_bytes;    /* the size of its arena when it was submitted */
    _Atomic bool abandoned;  /* No client waits for the response any more. The node reads this too. */
};

static inline bool call_is_read(const struct call *call)
{
    return call->operation->kind == OPERATION_QUERY || call->read_only;
}

/* Returns when the call's wait ends. The arrival time and the clock are truncated to milliseconds, so one
 * is added to keep the wait from ending early. */
static inline uint64_t call_wait_end_ms(const struct call *call)
{
    return call->arrived_ms + (call->wait_ms ? call->wait_ms + 1 : 0);
}

/* A wait without `since` lasts until the object is settled (operation.h). */
static inline bool call_waits_settled(const struct call *call)
{
    return call->operation->settled && call->wait_ms && !call->since_given;
}

enum notice_kind {
    /* The client of the call `number` has gone, or has finished reading its backup. The node cancels the
     * wait, ends the stream or drops the file. */
    NOTICE_GONE = 1,
    /* The response in `call` could not be delivered. The node undoes the grant, if the operation has an
     * undo, and frees the call. */
    NOTICE_UNDELIVERED,
    /* The command in `call` removes what an abandoned request has left behind. The node proposes it as its
     * own, without an access check, and frees the call. */
    NOTICE_CLEANUP,
    /* The reply to mailbox_ask_barrier. The API thread has submitted every request that it could have read
     * when it was asked. */
    NOTICE_BARRIER,
    NOTICE_STOP,     /* A signal has requested a shutdown. */
    NOTICE_CREDIT,   /* The client of the stream `number` has been sent another `bytes`. */
    NOTICE_PROGRESS, /* The stream `number` wants a "progress" message as soon as it has caught up. */
    NOTICE_ADMIN,    /* The admin tokens were loaded, and `admins` are the ones that this node now accepts. */
};

struct notice {
    struct notice *next;
    enum notice_kind kind;
    uint64_t number; /* GONE, CREDIT, PROGRESS: the number of the call; BARRIER: that of the barrier */
    uint64_t bytes;  /* CREDIT */
    struct call *call;
    struct admin_ids admins; /* ADMIN */
};

/* Returns a zeroed call with a new number. */
struct call *call_new(void);
void call_free(struct call *call);

/* All but small responses are counted for the whole process (answers.c), from when the node has built them until
 * their calls are freed. */
void response_backlog_add(struct call *call);
void response_backlog_remove(struct call *call);
/* Returns true if a counted response takes a millisecond or more to encode. */
bool response_is_large(const struct call *call);
/* Returns true if so many bytes of large responses are unsent that the node should pause reads. */
bool response_backlog_is_full(void);

struct mailbox;
struct mailbox *mailbox_new(void);
void mailbox_free(struct mailbox *mailbox);

/* Passes calls, linked by `next`, to the node and wakes it once. They keep their order, except for large
 * ones. */
void mailbox_submit(struct mailbox *mailbox, struct call *calls);
/* The node frees the notice. */
void mailbox_notify(struct mailbox *mailbox, struct notice *notice);

/* mailbox_take returns what the API threads have sent, without blocking. Large commands are rationed:
 *
 * - It takes one, and further ones while their total size is at most `large_bytes`.
 * - It takes none if the previous call took some and other calls are waiting.
 * - If `large_bytes` is 0, it takes none, and they do not keep the descriptor readable.
 * - If a barrier notice is waiting, it takes all of them regardless. */
struct mail {
    struct call *calls;
    struct notice *notices;
};
struct mail mailbox_take(struct mailbox *mailbox, size_t large_bytes);
/* Wakes the node for work that is not in the mailbox. Any thread may call this. */
void mailbox_wake(struct mailbox *mailbox);
/* The descriptor is readable when there may be something to take, and stays so until that is taken. */
int mailbox_descriptor(const struct mailbox *mailbox);

/* Returns calls with their responses to the API threads that submitted them. Each thread is woken at most
 * once. */
void mailbox_deliver(struct call *calls);
/* Passes stream batches to their API threads, in order. A stream's call must have been delivered before. */
void mailbox_post(struct stream_batch *batches);
/* Asks every API thread for a NOTICE_BARRIER with this number. A thread sends it after it has read all of
 * its readable sockets, starting after this request. */
void mailbox_ask_barrier(struct mailbox *mailbox, uint64_t number);
/* Returns how many notices each mailbox_ask_barrier produces, which is the number of API threads. */
size_t mailbox_barrier_count(const struct mailbox *mailbox);

struct node_view;
void mailbox_show(struct mailbox *mailbox, const struct node_view *view);
struct node_view mailbox_view(struct mailbox *mailbox);

#endif
