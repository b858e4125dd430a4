/* The two mailboxes between the api threads (HTTP) and the node thread: all that they share. A third,
 * read-only window shows the api threads what answers carry in their headers and what the health pages say.
 *
 * A call is one request on its way to the node and back. Whoever holds it owns it and its arena: the api
 * until mailbox_submit, then the node until mailbox_deliver, then the api again, which frees it. */
#ifndef COORDD_API_CALL_MAILBOX_H
#define COORDD_API_CALL_MAILBOX_H

#include "api/metrics/disk.h"
#include "api/call/stream.h"
#include "coord/access_admins.h"
#include "coord/operation.h"

struct api_loop; /* an api thread (api/http/http.c) */

struct call {
    struct call *next;
    struct arena arena; /* args and result live here */
    /* request */
    const struct operation *operation;
    void *args;
    const void *guard; /* COMMAND: struct guarded_args around operation and args; NULL: it goes as it is */
    const struct caller *caller; /* who asks (coord/access.h) */
    uint64_t arrived_ms;         /* CLOCK_BOOTTIME when the api thread read it */
    uint64_t wait_ms; /* OPERATION_WAITS: how long its answer may take beyond the commit; 0: do not wait */
    uint64_t number;  /* unique in this process, from 1: names the call in a notice */
    size_t large; /* COMMAND that does not wait: bytes of its body when more than 64 KiB; it may come later */
    bool stale;   /* QUERY: answer from local state at once */
    uint64_t min_revision; /* QUERY: not before this node has applied it; 0: none */
    bool since_given;      /* QUERY with an object: unless something has changed since, wait or answer
                              UNCHANGED. STREAM: events after it */
    uint64_t since;
    struct stream *stream; /* STREAM: the api's end of it, the node's to feed after a success */
    enum stream_form form;
    bool event_source;    /* STREAM: of a browser, which takes a refusal for the end */
    struct slice warning; /* for whoever asked: of api/call/problem.h */
    struct slice address; /* The client's address for the audit log; empty if access control is off. */
    struct slice path;    /* The same for the path of the request. */
    struct slice secret;  /* what the node made for the request, which keeps its digest (FIELD_SECRET) */
    /* answer */
    enum outcome outcome;
    const struct record *shape; /* of result, NULL: none */
    const void *result;
    struct slice detail;
    bool replayed;      /* of an earlier request with the same Idempotency-Key */
    uint64_t revision;  /* index of the entry that answered, or of the state that was read */
    uint64_t ahead_ms;  /* of the entries' times in the result: the time of day (coord/wall_time.h) */
    uint64_t age_ms;    /* stale reads: since this node last knew itself up to date */
    uint64_t file_size; /* a backup: the answer is the file with the descriptor `file`. 0: there is none */
    int file;
    /* the node's */
    struct slice by;        /* an audited operation: the name of who asks */
    uint64_t index;         /* of its entry, once proposed and known */
    bool last_look;         /* its wait is over: what is found now is the answer */
    uint64_t untouched;     /* up to that revision no event told of what it reads */
    bool admitted;          /* it was doubted: it may be done */
    bool doubted;           /* whether it may be done: the newest state decides */
    unsigned looks;         /* pages of a list that were passed over, since there was nothing to show */
    uint64_t looked_at;     /* the state in which that began */
    struct call_hold *hold; /* STREAM that is to hold something: coordd/watch/held.h; NULL: none */
    size_t weight;          /* counted by answer_made */
    /* If it sent a JWT (coordd/node/request/jwt_callers.h): the original caller, and the revision of the issuers
     * against which the JWT was verified. */
    const struct caller *bearer;
    uint64_t issuers_revision;
    /* the api's */
    const struct page *page; /* to serve if the node allows the call; NULL: it is an ordinary call */
    struct api_loop *home;
    void *request;
};

/* When the wait of a call is over. Its arrival and the clock are cut to whole milliseconds: the one more
 * keeps a wait from ending early. */
static inline uint64_t call_wait_end_ms(const struct call *call)
{
    return call->arrived_ms + (call->wait_ms ? call->wait_ms + 1 : 0);
}

/* A wait without since=: until the object is settled (operation.h). */
static inline bool call_waits_settled(const struct call *call)
{
    return call->operation->settled && call->wait_ms && !call->since_given;
}

enum notice_kind {
    NOTICE_GONE = 1, /* the client of call `number` went away, or has taken its backup: drop its wait, end its
                        stream */
    NOTICE_UNDELIVERED, /* its answer came too late: `call` comes back, the node undoes the grant if its
                           operation has an undo, and frees it */
    NOTICE_BARRIER, /* answer to mailbox_ask_barrier: everything the api thread could read before it was asked
                       has been submitted */
    NOTICE_STOP,    /* a signal asks for the end */
    NOTICE_CREDIT,  /* the client of stream `number` has taken so many bytes more */
    NOTICE_ADMIN,   /* the admin tokens were loaded: `admins` are the ones that this node now accepts */
};

struct notice {
    struct notice *next;
    enum notice_kind kind;
    uint64_t number; /* GONE, CREDIT: of the call; BARRIER: the one asked */
    uint64_t bytes;  /* CREDIT */
    struct call *call;
    struct admin_ids admins; /* ADMIN */
};

struct call *call_new(void); /* zeroed, with its number */
void call_free(struct call *call);

/* api/call/answers.c: large answers are counted in all of the process, from when the node has them until their
 * calls are freed. */
void answer_made(struct call *call);
void answer_gone(struct call *call);
/* So many bytes of them lie with the api threads that no more reads are to be answered for now. */
bool answers_pile_up(void);

struct mailbox;
struct mailbox *mailbox_new(void);
void mailbox_free(struct mailbox *mailbox);

/* api -> node. Lists are chains by next; the node is woken once. Calls keep their order. */
void mailbox_submit(struct mailbox *mailbox, struct call *calls);
void mailbox_notify(struct mailbox *mailbox,
                    struct notice *notice); /* allocated with malloc; the taker frees it */

/* node: takes what there is, without waiting. Of large commands one, and more as long as all of them have at
 * most so many bytes, but none right after others while something else is there; with 0 none, and they
 * wake nobody until there is something else. Behind a barrier all. */
struct mail {
    struct call *calls;
    struct notice *notices;
};
struct mail mailbox_take(struct mailbox *mailbox, size_t large_bytes);
/* From any thread: the node has something to look at that is not in the mailbox. */
void mailbox_wake(struct mailbox *mailbox);
/* Readable when there may be something to take; stays so until it is taken. */
int mailbox_descriptor(const struct mailbox *mailbox);

/* node -> api (api/http/http.c): answered calls, each to its home; every api thread is woken at most once. */
void mailbox_deliver(struct call *calls);
/* Parcels for streams, each to its home, in order; a stream's call must have been delivered before. */
void mailbox_post(struct stream_batch *parcels);
/* Asks every api thread for a barrier notice with this number, sent after a full pass over its readable
 * sockets that began after the asking. */
void mailbox_ask_barrier(struct mailbox *mailbox, uint64_t number);
/* How many barrier notices one asking brings: the number of api threads. */
size_t mailbox_barrier_count(const struct mailbox *mailbox);

/* The window: written by the node thread once a turn when it changed, read by the api threads. */
struct reason_count {
    const char *reason; /* NULL: this place is free */
    uint64_t count;
};
enum { REASONS_MAX = 12 };
enum node_phase { NODE_STARTING, NODE_RUNNING, NODE_STOPPING };
struct node_view {
    enum node_phase phase;
    uint64_t cluster; /* 0: it belongs to none yet */
    const char *role; /* "leader", "follower", "candidate", "learner", "observer" */
    char leader[64];  /* its name, "" unknown */
    uint64_t term, commit, applied, last_index, first_index;
    uint64_t leases, waiters; /* gauges */
    uint64_t log_bytes, state_rows_dirty;
    uint64_t syncs, entries_saved, batches, snapshots; /* counters */
    uint64_t expired_leases, renewals, leaderships;    /* counters */
    struct reason_count stood[REASONS_MAX];            /* counters: for election */
    struct reason_count stepped_down[REASONS_MAX];     /* as leader */
    uint64_t heartbeats;                               /* counter: of members, taken as leader */
    uint64_t watches, watches_behind, requests_kept;   /* gauges of this node's clients */
    uint64_t watches_reset;                            /* counter */
    bool ready;                                        /* can serve linearizable requests */
    bool storage_full;
    bool open;      /* everybody who reaches it over the network may do everything */
    bool access_on; /* credentials are checked */
    bool metrics_protected;
    struct node_disk disk;
    int64_t clock_ahead_ms;        /* this node's wall clock, of the right one */
    uint64_t clock_off_entries_ms; /* the same of entries' time */
    uint64_t certificate_ends_ms;  /* of those for the other nodes, since 1970; 0: there are none */
    uint64_t turn_ms;        /* CLOCK_BOOTTIME of the newest turn's start; refreshed at least once a second */
    uint64_t held_until_ms;  /* CLOCK_BOOTTIME: what streams hold is surely theirs until then */
    struct figures *figures; /* (api/metrics/figures.h) outlives node and api; NULL: not counted */
};
void mailbox_show(struct mailbox *mailbox, const struct node_view *view);
struct node_view mailbox_view(struct mailbox *mailbox);

/* CLOCK_BOOTTIME in ms. */
uint64_t boottime_ms(void);

#endif
