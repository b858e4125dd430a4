/* The context in which one command is applied to the rows, and the functions that respond to it. An
 * operation sees only the rows, its arguments, and the index and time of its log entry, so every replica
 * computes the same rows and the same responses.
 *
 * A command gets exactly one response: either in its own entry or, if it called apply_waits, in a later
 * entry that refers to its index. */
#ifndef COORDD_COORD_APPLY_H
#define COORDD_COORD_APPLY_H

#include "base/chain.h"
#include "coord/operation.h"
#include "coord/object/scratch.h"

struct answer {
    CHAIN_LINK(answer) link;
    uint64_t to_index; /* The entry of the request that receives this response. */
    enum outcome outcome;
    const struct record *shape; /* The record type of `data`, or NULL if there is no data. */
    const void *data;
    struct slice detail; /* A human-readable explanation; empty if the outcome's title is enough. */
    bool replayed; /* This is the stored response to an earlier request with the same Idempotency-Key. */
    bool offered;  /* The grant is provisional: the client's node must accept it first (offer.h). */
};

/* A lease that an entry created, touched or ended. The leader's lease clock follows these changes. */
struct lease_change {
    CHAIN_LINK(lease_change) link;
    uint64_t lease;
    uint64_t ttl_ms;     /* 0 means that the lease ended. */
    uint64_t generation; /* Increases whenever a logged command touches the lease. */
};

struct heartbeats;
struct identity;
struct caller;
struct blocked_request;
struct retry_pass;
struct lease_pin;
struct ended_wait;

struct apply {
    struct rows *rows;
    struct arena *arena; /* Memory that lasts for the current event-loop iteration. */
    uint64_t index, term, time_ms;
    uint64_t level;  /* The cluster feature level at the start of the entry (level.h). */
    uint64_t origin; /* The session lease of the node that has the client's connection, or 0. */
    /* The output of the entry. Each list is in the order of creation. */
    CHAIN(answer_chain, answer) answers;
    CHAIN(lease_change_chain, lease_change) lease_changes;
    CHAIN(event_chain, event) events; /* The events that this entry emitted (event.h). */
    bool settled;                     /* Internal: this entry's request has a response or is waiting. */
    bool own_wait_ended;              /* Internal: it began to wait, and then got its response. */
    uint64_t deferred_count;          /* Internal: how many pieces of work this entry deferred. */
    uint64_t lease_count;             /* The number of leases that this entry created. */
    uint64_t budget_spent;            /* The work that transactions have done in this entry (budget.h). */
    uint64_t bytes_moved;             /* The bytes that this entry has read and written (budget.h). */
    uint64_t allowance;               /* The limit that the running transaction carries, or 0 (budget.h). */
    uint64_t bytes_returned;          /* The size of that transaction's results so far. */
    uint64_t continues_at; /* The revision at which the client may read the rest of a query, or 0. */
    uint64_t unfinished;   /* The request that this entry worked on and a later one completes, or 0. */
    uint64_t steps;        /* The background work that this entry has done (background/README.md). */
    struct kv_scratch kv;
    struct queue_scratch queue;
    struct group_scratch group;
    struct quota_scratch quota;
    /* The pending actions of leases that expired in this entry. */
    CHAIN(on_expire_chain, on_expire) on_expire;
    bool is_entry;      /* This is a log entry, not a read. */
    bool unawaited;     /* This node has no client for the entry. It must not affect the rows. */
    bool moves_horizon; /* Internal: the entry has acted on a deadline (background/due.h). */
    bool storage_full;  /* The leader's disk is full, so schedules must not pile up tasks. */
    bool node_stops;    /* This entry cancels a wait because the client's node is stopping. */
    bool in_txn;        /* A transaction is running, so no operation may wait. */
    bool reads_only;    /* It runs without an entry, so the entry `index` is complete (txn_read.h). */
    /* The blocked request that is being run again, or NULL for a new request. */
    const struct blocked_request *blocked_request;
    /* Where blocked_request.c queues the passes that a running pass causes, or NULL. */
    struct retry_pass **retry_passes;
    struct retry_pass *postponed_passes; /* Those that follow the entry's operation, newest first. */
    struct lease_pin *lease_pins;        /* The leases of the running operations (lease/lease_pin.h). */
    struct {
        struct slice lock;     /* The name as the client sent it; empty if there is no fence. */
        struct slice election; /* The election that issued the token; empty if none did. */
        bool passes_no_guard;  /* Neither a lock nor an election issued the token. */
        uint64_t token;
    } fence; /* The request's Coord-Fence header. Its token was current when the entry was applied. */
    /* Access control (access.h). */
    const struct caller *caller;            /* The client, or NULL for the node itself. */
    const struct identity *identity;        /* The resolved caller; NULL until it is first needed. */
    const struct operation_item *requested; /* The command that the caller was authorized to run. */
    const struct ended_wait *ended_waits;   /* The waits that this entry has ended (access_later.c). */
    bool rights_changed;                    /* Output: the entry changed the rights of some identity. */
    bool saved_acl;                         /* Output: the entry wrote a znode that has an ACL. */
    bool checked;                           /* Access control is on, and the caller was authorized. */
    bool restricted;                        /* The caller was checked and does not have all rights. */
    bool is_unverified;                     /* The mark of the request (gap/protected_since.h). */
    struct slice listed;      /* For a restricted caller, the path prefix of the list being built. */
    struct renewal *renewals; /* The leases that an OPERATION_RENEWAL asks to renew. */
    size_t renewal_count;
    const struct heartbeats
        /* The leader's in-memory heartbeat data for an OPERATION_AT_LEADER query. It is NULL for stale
         * reads and for all other operations. */
        *heartbeats;
    /* The same data, writable, for operations that report something to the leader. */
    struct heartbeats *writable_heartbeats;
};

/* Initializes the context for one entry or one query. For a query, pass the applied index and the time of
 * the last entry. */
void apply_begin(struct apply *apply, struct rows *rows, struct arena *arena, uint64_t index, uint64_t term,
                 uint64_t time_ms);

/* Runs an operation if the quotas admit it. Every command runs through this function, also a nested one. */
void apply_run(struct apply *apply, const struct operation *operation, const void *args);

/* Undoes everything since rows_savepoint. `before` is a copy of *apply from that moment. */
void apply_roll_back(struct apply *apply, const struct apply *before);

/* These functions respond to the current command or query, and apply_answer_to responds to a
 * request that is waiting. `data` must be static or allocated in apply->arena. */
void apply_answer(struct apply *apply, enum outcome outcome, const struct record *shape, const void *data);
void apply_answer_detail(struct apply *apply, enum outcome outcome, const struct record *shape,
                         const void *data, struct slice detail);
/* Responds with an error that has no data. Returns false, so that a failed check can return its result. */
static inline bool apply_reject(struct apply *apply, enum outcome outcome, struct slice detail)
{
    apply_answer_detail(apply, outcome, NULL, NULL, detail);
    return false;
}
/* Rejects an invalid combination of parameters. */
static inline bool apply_invalid(struct apply *apply, struct slice detail)
{
    return apply_reject(apply, OUTCOME_SENSELESS, detail);
}
/* If `replayed` is set, the response repeats that of the first request with the same Idempotency-Key. */
void apply_answer_again(struct apply *apply, enum outcome outcome, const struct record *shape,
                        const void *data, struct slice detail, bool replayed);
void apply_answer_to(struct apply *apply, uint64_t index, enum outcome outcome, const struct record *shape,
                     const void *data);
/* Announces a provisional grant. It becomes the response once the client's node has accepted it (offer.h). */
void apply_offer_to(struct apply *apply, uint64_t index, enum outcome outcome, const struct record *shape,
                    const void *data);
/* Declares that apply_answer_to will respond to the current command, usually in a later entry. */
void apply_waits(struct apply *apply);
void apply_lease_change(struct apply *apply, uint64_t lease, uint64_t ttl_ms, uint64_t generation);
void apply_renews(struct apply *apply, uint64_t lease);
/* Like apply_renews, with a note that the leader adds to its heartbeat data once the lease is renewed.
 * `note` must live as long as the arena. */
void apply_renews_noting(struct apply *apply, uint64_t lease, struct slice note);

/* These functions read and write rows as records. row_get returns false if the row does not exist, and
 * copies slices into the arena. A row that cannot be decoded ends the process. row_put returns true if the
 * row is new. */
bool row_get(struct apply *apply, struct slice key, const struct record *record, void *data);
/* Decodes the row that rows_next finds. */
bool row_next(struct apply *apply, struct key *from, size_t head, struct slice *key,
              const struct record *record, void *data);
bool row_put(struct apply *apply, struct slice key, const struct record *record, const void *data);
/* Like rows_delete. Rows that count toward a quota (object/storage_space.h) must be written with row_put and
 * deleted with this function. */
bool row_delete(struct apply *apply, struct slice key);

/* A tag is a byte string by which a primitive identifies the subject of a wait, a timer, deferred work or an
 * attachment to a lease. The engine stores the tag and passes it back to the primitive without interpreting
 * it. */

/* Records that the request of entry `index` waits for (primitive, tag), such as a place in a lock's queue. */
void wait_register(struct apply *apply, uint64_t index, uint8_t primitive, struct slice tag);
/* Removes a wait because its request got a response or another request took its place. */
void wait_forget(struct apply *apply, uint64_t index);
/* Returns the name of the identity that sent the request of entry `index`, which must be a waiting request
 * or the current one. The name is empty if access control was off. */
struct slice wait_by(struct apply *apply, uint64_t index);
/* Returns true if the waiting request has a Coord-Fence whose token is no longer current. Call this before
 * every grant after a wait: such a request must fail with OUTCOME_FENCED, and the next waiter gets its
 * turn. */
bool wait_is_fenced(struct apply *apply, uint64_t index);

/* Defers work. The primitive's `deferred` hook is soon called once with `tag` in a separate entry, after
 * the primitive's earlier calls of this function. For grants and for small pieces, use the functions of
 * background/work_turns.h. */
void work_defer(struct apply *apply, uint8_t primitive, struct slice tag);

/* Sets a timer. The primitive's `timer` hook is called with (at_ms, tag) in an entry whose time is at_ms
 * or later. Timers fire in time order and never early. `tag` has at most 490 bytes. Setting the same timer
 * twice has no further effect. */
void timer_set(struct apply *apply, uint64_t at_ms, uint8_t primitive, struct slice tag);
void timer_clear(struct apply *apply, uint64_t at_ms, uint8_t primitive, struct slice tag);
/* Moves the timer whose time a row stores in *slot_ms to at_ms. In both, 0 means no timer. Returns true if
 * the time changed. */
bool timer_move(struct apply *apply, uint64_t *slot_ms, uint64_t at_ms, uint8_t primitive, struct slice tag);
/* Like timer_move, for a wall-clock time (wall_time.h). Below level 3 the timer is set in entry time, and
 * it may remain there after an upgrade. The `timer` hook can then be called early. */
bool timer_move_wall_time(struct apply *apply, uint64_t *slot_ms, uint64_t at_ms, uint8_t primitive,
                          struct slice tag);

#endif
