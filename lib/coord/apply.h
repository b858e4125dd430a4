/* Applying one command to the rows, and answering. `apply` sees the rows, the arguments, the entry's index
 * and time, and nothing else; so every replica comes to the same rows and the same answers.
 *
 * A command is answered once: in its own entry, or (it called apply_waits) in a later entry that answers its
 * index. */
#ifndef COORDD_COORD_APPLY_H
#define COORDD_COORD_APPLY_H

#include "coord/operation.h"
#include "coord/primitive/scratch.h"

struct answer {
    struct answer *next;
    uint64_t to_index; /* the entry whose request this answers */
    enum outcome outcome;
    const struct record *shape; /* of data; NULL: none */
    const void *data;
    struct slice detail; /* a sentence for people; empty: the outcome's title says it all */
    bool replayed;       /* of an earlier request with the same Idempotency-Key */
    bool offered;        /* no answer yet: its node has to take the grant first (offer.h) */
};

/* What the leader's lease clock must know of an entry. */
struct lease_change {
    struct lease_change *next;
    uint64_t lease;
    uint64_t ttl_ms;     /* 0: the lease ended */
    uint64_t generation; /* rises whenever a logged command touched it */
};

struct heartbeats;
struct identity;
struct caller;
struct blocked_request;
struct on_expire;
struct redo_pass;
struct ended_wait;

struct apply {
    struct rows *rows;
    struct arena *arena; /* the turn's memory */
    uint64_t index, term, time_ms;
    uint64_t level;  /* of the cluster as the entry begins (level.h) */
    uint64_t origin; /* the session lease of the node process that holds the client's connection; 0: none */
    /* out, in order: */
    struct answer *answers, **answers_end;
    struct lease_change *lease_changes, **lease_changes_end;
    struct event *events, **events_end; /* told in this entry (event.h) */
    bool settled;                       /* internal: the own index was answered or waits */
    uint64_t deferred_count;            /* internal: work deferred in this entry */
    uint64_t lease_count;               /* leases begun in this entry */
    uint64_t budget_spent;              /* the work that transactions have done in this entry (budget.h) */
    struct kv_scratch kv;
    struct queue_scratch queue;
    struct group_scratch group;
    struct on_expire *on_expire;        /* of leases that have expired in this entry: still to be done */
    bool storage_full;                  /* the leader's disk is: schedules pile nothing up */
    bool node_stops;                    /* the wait that this entry cancels ends because its node stops */
    bool in_txn;                        /* within a transaction: nothing may wait */
    const struct blocked_request *redo; /* the request waited, and is done again; NULL: it is new */
    struct redo_pass **redo_passes;     /* where redo.c queues its next passes; NULL: they run immediately */
    struct {
        struct slice lock;     /* as given; empty: none was */
        struct slice election; /* whose present term the token is; empty: the lock's */
        uint64_t token;
    } fence; /* Coord-Fence of the request: the token was current when the entry was applied */
    /* access.h: */
    const struct caller *caller;            /* who asks; NULL: the node itself */
    const struct identity *identity;        /* the same, once somebody wanted to know */
    const struct operation_item *requested; /* the command that the caller was admitted for */
    const struct ended_wait *ended_waits;   /* the waits that this entry has ended (access_later.c) */
    bool rights_changed;                    /* out: what somebody may do is another */
    bool checked;                           /* access control is on, and it may do this */
    bool restricted;                        /* checked: it may not do everything */
    struct slice listed;      /* restricted: where the paths of the list begin that is being made */
    struct renewal *renewals; /* RENEWAL */
    size_t renewal_count;
    const struct heartbeats
        *heartbeats; /* OPERATION_AT_LEADER, unless stale: what heartbeats said; else NULL */
    struct heartbeats *heartbeats_told; /* the same, for those that tell the leader something */
};

/* A zeroed context ready for one entry (or one query: index is then the applied index, time the last
 * entry's). */
void apply_begin(struct apply *apply, struct rows *rows, struct arena *arena, uint64_t index, uint64_t term,
                 uint64_t time_ms);

/* Answer the command or query being applied; or an earlier one that waits. data must live in the turn's arena
 * (or be static). */
void apply_answer(struct apply *apply, enum outcome outcome, const struct record *shape, const void *data);
void apply_answer_detail(struct apply *apply, enum outcome outcome, const struct record *shape,
                         const void *data, struct slice detail);
/* With `replayed`: it is the first answer to a request with the same Idempotency-Key. */
void apply_answer_again(struct apply *apply, enum outcome outcome, const struct record *shape,
                        const void *data, struct slice detail, bool replayed);
void apply_answer_to(struct apply *apply, uint64_t index, enum outcome outcome, const struct record *shape,
                     const void *data);
/* What apply_answer_to will say, once the node that has the client has taken it: offer.h. */
void apply_offer_to(struct apply *apply, uint64_t index, enum outcome outcome, const struct record *shape,
                    const void *data);
/* The command's answer comes with a later entry. */
void apply_waits(struct apply *apply);
void apply_lease_change(struct apply *apply, uint64_t lease, uint64_t ttl_ms, uint64_t generation);
void apply_renews(struct apply *apply, uint64_t lease);
/* With what the leader's memory of heartbeats is to know once it is renewed; `note` lives as long as the
 * arena. */
void apply_renews_noting(struct apply *apply, uint64_t lease, struct slice note);

/* Rows as records. get: false when absent; a row that does not decode ends the process. Slices point into the
 * arena (copied). put: true when there was none. */
bool row_get(struct apply *apply, struct slice key, const struct record *record, void *data);
/* Of the row that rows_next finds. */
bool row_next(struct apply *apply, struct key *from, size_t head, struct slice *key,
              const struct record *record, void *data);
bool row_put(struct apply *apply, struct slice key, const struct record *record, const void *data);

/* A tag is a byte string by which a primitive identifies the subject of a wait, a timer, deferred work or an
 * attachment to a lease. The engine stores the tag and passes it back to the primitive without interpreting
 * it. */

/* Waits: the request of entry `index` waits for (primitive, tag), e.g. a place in a lock's queue. */
void wait_register(struct apply *apply, uint64_t index, uint8_t primitive, struct slice tag);
void wait_forget(struct apply *apply, uint64_t index); /* answered, or taken over */
/* Who asked in the entry of that request, which waits or is this one's; empty: access control was off. */
struct slice wait_by(struct apply *apply, uint64_t index);
/* The request came with a Coord-Fence that is not current any more: it is granted nothing, but answered
 * FENCED, and the next one has its turn. Asked before every grant after a wait. */
bool wait_is_fenced(struct apply *apply, uint64_t index);

/* Deferred work: the primitive's `deferred` is called with `tag` in an entry of its own soon, once, the
 * oldest first. Used where one entry must not grant twice on the same object, since a token is the index of
 * the entry that granted. */
void work_defer(struct apply *apply, uint8_t primitive, struct slice tag);

/* Timers: the primitive's `timer` is called with (at_ms, tag) in an entry stamped at_ms or later; in the
 * order of time, and never before. `tag` is at most 490 bytes. The same again is the same. */
void timer_set(struct apply *apply, uint64_t at_ms, uint8_t primitive, struct slice tag);
void timer_clear(struct apply *apply, uint64_t at_ms, uint8_t primitive, struct slice tag);
/* The one timer whose time a row keeps in *slot_ms; 0: none is set, or none wanted. True when it moved. */
bool timer_move(struct apply *apply, uint64_t *slot_ms, uint64_t at_ms, uint8_t primitive, struct slice tag);
/* The same for a time of day (daytime.h). Below level 3 it is one of entries, and may still stand there
 * later: `timer` may then be called before the time has come. */
bool timer_move_wall_time(struct apply *apply, uint64_t *slot_ms, uint64_t at_ms, uint8_t primitive,
                          struct slice tag);

#endif
