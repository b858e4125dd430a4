/* The rows, invariants and functions that the lock files share. README.md explains the design.
 *
 * Rows:
 *
 *     KEY_LOCK name                 -> lock_row
 *     KEY_LOCK_HOLDER name 0 token  -> holder_row, also for a token that an upgrade has replaced
 *     KEY_LOCK_WAITER name 0 place  -> lock_request, also for a place that is only remembered
 *     KEY_LOCK_KEPT index name      -> empty; lists each lock row once, so that idle locks can be evicted
 *     KEY_LOCK_KEPT                 -> the number of lock rows
 *     KEY_LOCK_MANY arrival         -> lock_many: one request that waits for several locks
 *
 * A place is the 10-byte sort key of a waiter. It consists of a class (0 for an upgrade, 1 for other
 * waiters, 2 for a remembered place), 255 minus the priority, and the index of the entry that queued the
 * request.
 *
 * Leases have these attachments: (name 0 'h' token) for a hold, (name 0 'w' place) for a waiter, (name 0
 * 'p' place) for a remembered place, (name 0 'd') for the lock delay and (name 0 'm' token) for the timer of
 * max_hold. The tag of a wait is (name 0 'w' place).
 *
 * Invariants:
 *
 * 1. A holder's token is the index of the entry that granted the lock. An entry therefore grants a lock at
 *    most once, and further grants are deferred to later entries.
 * 2. The holders are compatible: there is one exclusive holder, or all are shared, or the sum of their
 *    permits (`used`) is at most `limit`.
 * 3. Only a transfer or a takeover grants a lock out of queue order. The first waiter is incompatible with
 *    the holders, unless its grant is deferred.
 * 4. Leases do not wait for each other in a cycle, within the search limits of lock_deadlock.c.
 * 5. Every holder's lease exists and has the attachment. The same is true of the lease that a waiter named
 *    and of the session of the node that serves its client. A wait that began at level 1 is attached to
 *    only one of these two. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_H
#define COORDD_COORD_PRIMITIVE_LOCK_H

#include "coord/lease/lease.h"
#include "coord/primitive/lock/lock_attributes.h"
#include "coord/object/object.h"
#include "coord/object/waiters.h"
#include "coord/grant_delivery.h"

enum {
    LOCK_CODE = 3,
    LOCK_HISTORY = 8,
    LOCK_WAITERS_MAX = 10000,
    LOCK_KEPT_MAX = 10000,
    LOCK_DELAY_MAX_MS = 60000,
    LOCK_PRIORITY_MAX = 255,
    LOCK_MANY_MAX = 64
};

/* The kinds of tags (object.h) that locks use in attachments, waits and timers. The letters are stored. */
enum {
    LOCK_TAG_HOLDER = 'h',   /* a hold, followed by its token */
    LOCK_TAG_WAITER = 'w',   /* a waiter, followed by its place in the queue */
    LOCK_TAG_PLACE = 'p',    /* the remembered place of a waiter that has left, followed by that place */
    LOCK_TAG_DELAY = 'd',    /* the lock delay */
    LOCK_TAG_MAX_HOLD = 'm', /* the timer that limits a hold, followed by the hold's token */
};

enum lock_mode { LOCK_EXCLUSIVE = 1, LOCK_SHARED, LOCK_SEMAPHORE };
extern const char *const lock_mode_choices[];

struct lock_past {
    uint64_t token, mode, since_ms, ended_ms, reason;
    struct slice owner, detail;
    struct list former; /* uint64_t: the tokens that upgrades replaced. */
};

struct lock_row {
    uint64_t mode;  /* An enum lock_mode, or 0 if the lock has no holder. */
    uint64_t limit; /* The limit of the semaphore, or 0 if the lock is not used as one. */
    uint64_t used;  /* The number of permits that are held. */
    uint64_t holders, waiters;
    uint64_t token;    /* The highest token ever granted. */
    uint64_t revision; /* The index of the entry that last changed the lock. */
    uint64_t delay;    /* The lease that blocks new grants during a lock delay, or 0. */
    bool deferred;     /* A grant has been deferred to a later entry. */
    uint64_t yield_ms; /* When the holders were asked to yield the lock, or 0 if they were not. */
    struct slice yield_owner, yield_reason;
    struct slice history; /* The most recent holds, encoded. lock_history decodes them. */
};

/* A request for a lock. A waiter's row stores the same struct. */
struct lock_request {
    struct lock_attributes attributes;
    uint64_t mode, permits, limit, priority;
    uint64_t lease, ttl_ms; /* If lease is 0, the grant creates an implicit lease with this TTL. */
    uint64_t since_ms;      /* The time of the entry that brought the request. */
    uint64_t arrived;       /* The index of that entry, which is part of the waiter's place. */
    /* The entry whose request gets the response, or 0 if no client is listening. */
    uint64_t answer_index;
    uint64_t origin;   /* The session of the node that serves the client. */
    uint64_t upgrades; /* The token of the hold that this request would replace, or 0. */
    uint64_t many;     /* The number of locks in a multi-lock request (lock_many.c), or 0. */
    bool any;          /* Any one of those locks satisfies the request. */
    bool on_session;   /* The hold is attached to `origin` instead of an implicit lease. */
    bool reentrant;    /* The upgrade also increments the hold count. */
    uint64_t until_ms; /* The entry time at which the wait expires, or 0 if it began at level 1. */
    bool left;         /* The client has disconnected; only the place is remembered (lock_place.c). */
    /* The request replaces a dead holder with the same owner. This is not stored for a waiter. */
    bool takes_over;
    /* The timer that the locks of a multi-lock grant share, or 0. This is not stored either. */
    uint64_t max_hold_timer;
};
LOCK_ATTRIBUTES_COME_FIRST(lock_request);

static inline struct waiter lock_waiter(const struct lock_request *request)
{
    return (struct waiter){request->lease, request->origin, request->answer_index};
}

struct holder_row {
    struct lock_attributes attributes;
    uint64_t token, lease, mode, permits, since_ms, count;

    /* The next three fields let lock_upgrade.c roll back a grant whose response was not delivered. */
    uint64_t request; /* The entry of the request that waited for this token, or 0 if it did not wait. */
    /* The number of locks that this request was granted together, or 0 for a single-lock request. */
    uint64_t many;
    /* The requests that were notified of the hold. It is empty for a grant at level 1. */
    struct grant_delivery delivery;

    /* uint64_t: the tokens that upgrades replaced, oldest first. Each still has a row. */
    struct list former;
    uint64_t now; /* In the row of a replaced token, this is the hold's current token. */
    /* The holder's identity, if a connection holds the lock. Otherwise the lease stores the identity. */
    struct slice by;
    uint64_t max_hold_timer; /* The lease that ends the hold after max_hold (max_hold.h), or 0. */
    uint64_t cooldown_ms;    /* The argument of the release that is ending the hold. It is not stored. */
};
LOCK_ATTRIBUTES_COME_FIRST(holder_row);

struct lock_many {
    struct list names; /* struct slice, in the order of the request. */
    bool any;          /* Any one of the locks satisfies the request. */
    bool deferred;     /* A grant has been deferred to a later entry. */
    const struct lock_request *request;
};

/* A lock that the current entry has loaded into memory. The entry changes it and then calls lock_save. */
struct lock {
    struct apply *apply;
    struct slice name;
    struct lock_row row;
    bool exists;  /* The lock has a row. */
    bool changed; /* The row must be saved. */
};

/* --- lock.c --- */
void lock_give_back(struct lock *lock, struct holder_row *holder, enum end_reason reason);

/* --- lock_acquire.c --- */
extern const struct record lock_acquire_record, lock_hold_record;
void lock_acquire(struct apply *apply, const void *args);
bool lock_acquire_queues(struct apply *apply, const void *args);
void lock_take(struct apply *apply, const void *args);
void lock_hold(struct arena *arena, const void *args, struct watch_request *request);
/* Returns the owner that the request gave. If it gave none, returns the owner of the lease that it named. */
struct slice lock_owner(struct apply *apply, struct slice given, uint64_t lease);
/* Checks that the request's mode suits the lock's current use. Otherwise responds with an error and
 * returns false. */
bool lock_mode_agrees(struct lock *lock, const struct lock_request *request);
/* Returns the entry time at which a wait that begins now expires, or 0 if there is no wait or at level 1. */
uint64_t lock_wait_until(const struct apply *apply, uint64_t wait_ms);
uint64_t lock_position(struct lock *lock, const struct lock_request *waiter);

/* --- lock_row.c --- */
extern const struct record lock_waiter_record;
void lock_load(struct lock *lock, struct apply *apply, struct slice name);
/* Saves the lock if it has changed, and sets its revision to the index of the entry. */
void lock_save(struct lock *lock);
void lock_remember(struct lock *lock, const struct lock_past *past);
struct list lock_history(const struct lock *lock); /* struct lock_past, newest first. */
/* Returns the past hold that had this token or was upgraded from it, or NULL if the history has none. */
const struct lock_past *lock_past_of(const struct lock *lock, uint64_t token);
/* Finds a hold by its current token or by a token that an upgrade replaced. */
bool lock_holder(struct lock *lock, uint64_t token, struct holder_row *holder);
/* Like lock_holder, for renewals: it neither loads the lock nor decodes the rest of the holder. */
struct hold_leases {
    uint64_t lease, max_hold_timer;
};
bool lock_hold_leases(struct apply *apply, struct slice name, uint64_t token, struct hold_leases *leases);
bool lock_next_holder(struct lock *lock, uint64_t after_token, struct holder_row *holder);
/* Reads the row of exactly this token, even if an upgrade has replaced the token. */
bool lock_holder_row(struct lock *lock, uint64_t token, struct holder_row *row);
void lock_put_holder(struct lock *lock, const struct holder_row *holder);
/* Stores a change that clients cannot see, so the lock's revision stays the same. */
void lock_note_holder(struct lock *lock, const struct holder_row *holder);
void lock_delete_holder(struct lock *lock, uint64_t token);
/* Iterates over the waiters in queue order. `place` is the cursor: it starts empty, and each call sets it
 * to the place of the waiter that was found. */
bool lock_next_waiter(struct lock *lock, struct slice *place, struct lock_request *waiter);
bool lock_waiter_at(struct lock *lock, struct slice place, struct lock_request *waiter);
void lock_put_waiter(struct lock *lock, const struct lock_request *waiter);
void lock_delete_waiter(struct lock *lock, const struct lock_request *waiter);
struct slice lock_place(struct apply *apply, const struct lock_request *waiter);
struct slice lock_token_bytes(struct apply *apply, uint64_t token);
/* These two functions find the lease's hold of the lock and the lease's waiting request. */
bool lock_held_by(struct lock *lock, uint64_t lease, struct holder_row *holder);
bool lock_awaited_by(struct lock *lock, uint64_t lease, struct lock_request *waiter);
void lock_check(struct rows *rows, struct arena *arena);

/* --- lock_place.c --- */
/* Remembers the place of a waiter that is leaving the queue. Call it while the waiter is still attached to
 * its lease. Returns false if the waiter is an upgrade, has no live lease, or its wait has expired. */
bool lock_remember_place(struct lock *lock, const struct lock_request *waiter);
bool lock_remembered_place(struct lock *lock, uint64_t lease, struct lock_request *left);
void lock_forget_place(struct lock *lock, const struct lock_request *left);
void lock_timer(struct apply *apply, uint64_t at_ms, struct slice tag);

/* Returns false for a hold that was granted at level 1, which has no record of deliveries. */
static inline bool lock_tracks_delivery(const struct holder_row *holder)
{
    return holder->delivery.steps.size || holder->delivery.before;
}

/* --- lock_upgrade.c --- */
enum { LOCK_FORMER_MAX = 16 /* The most earlier tokens that stay valid after upgrades. */ };
/* Merges the old hold, which the request upgrades, into the new hold, which is not stored yet. */
void lock_replace(struct lock *lock, const struct lock_request *request, const struct holder_row *old,
                  struct holder_row *holder);
/* Deletes the hold's row and the rows of the tokens that it replaced. */
void lock_delete_hold(struct lock *lock, const struct holder_row *holder);
/* Records that another request of the same lease is notified of the hold. With `again`, that request also
 * increments the hold count. Returns true if the hold was still a provisional grant (offer.h). The caller
 * must then settle the offer, after it has made this call for every lock of the offer. */
bool lock_record_delivery(struct lock *lock, struct holder_row *holder, bool again);
/* Stores the meta and the delay, if it gives them, of another request of the lease that has the hold. */
void lock_update_attributes(struct lock *lock, struct holder_row *holder,
                            const struct lock_attributes *given);
/* Rolls back what the request of entry `request` was granted under `token`, because its client never
 * received the response. That may be the hold, an upgrade or a reentrant acquisition. Other requests of
 * the lease that were notified keep the hold.
 *
 * Returns the lease if it no longer holds this lock, otherwise 0. The caller passes that lease to
 * lock_fail_if_deadlocked after it has rolled back all the locks of the request. */
uint64_t lock_roll_back(struct lock *lock, uint64_t token, uint64_t request);
/* Fails the lease's wait with a deadlock error if it now closes a cycle. When a hold is rolled back, a
 * wait to upgrade it becomes an ordinary wait behind other waiters, which may in turn be waiting for this
 * lease. */
void lock_fail_if_deadlocked(struct lock *lock, uint64_t lease);

/* --- lock_queue.c --- */
/* Returns why the waiter can no longer be granted anything, or 0. See waiter_ended in waiters.h. */
enum outcome lock_waiter_ended(struct apply *apply, const struct lock_request *waiter);
bool lock_fits(const struct lock *lock, const struct lock_request *request, const struct holder_row *without);
/* Returns whether the current entry may still grant this lock. An entry grants a lock at most once, and
 * only a transaction can request a second grant. */
bool lock_may_grant(const struct lock *lock);
void lock_refuse_second_grant(struct lock *lock);
bool lock_is_first(struct lock *lock, const struct lock_request *request);
/* Grants the lock and responds to the request of entry request->answer_index. */
void lock_grant(struct lock *lock, const struct lock_request *request);
void lock_enqueue(struct lock *lock, const struct lock_request *request);
void lock_dequeue(struct lock *lock, const struct lock_request *waiter);
void lock_end_holder(struct lock *lock, const struct holder_row *holder, enum end_reason reason,
                     struct slice detail);
/* Returns how long the lock stays unavailable after the hold ends for this reason. */
uint64_t lock_delay_ms(const struct lock *lock, const struct holder_row *holder, enum end_reason reason);
void lock_advance(struct lock *lock);
/* Predicts the session that gets an offer if one hold of the lock is released. Returns 0 for none. */
uint64_t lock_successor(struct apply *apply, struct slice name);
void lock_lease_ended(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason);
void lock_wait_ended(struct apply *apply, uint64_t index, struct slice tag, enum end_reason reason);
/* Transfers one waiter's row to the current request. The lock's own row does not change. */
void lock_move_waiter(struct lock *lock, struct lock_request waiter, uint64_t wait_ms);
void lock_wait_moved(struct apply *apply, struct slice tag, uint64_t wait_ms);
void lock_deferred(struct apply *apply, struct slice tag);

/* --- lock_event.c ---
 *
 * Every change of a lock's holders or of their modes emits one event for "/locks/NAME". Changes of the
 * queue emit none. */
enum lock_event {
    LOCK_ACQUIRED = 1,
    LOCK_DOWNGRADED = 2, /* The hold keeps its token, with a weaker mode or fewer permits. */
    LOCK_COUNTED = 3,    /* A reentrant hold was acquired again or partly released. */
    LOCK_DELAY_OVER = 4, /* The lock delay has expired. */
    LOCK_YIELD = 5,      /* The holders were asked to yield the lock. */
    LOCK_ENDED = 16      /* The enum end_reason is added to this value. */
};
enum { LOCK_EVENTS = 12 };
extern const struct event_kind lock_events[LOCK_EVENTS];
/* `holder` is NULL for LOCK_DELAY_OVER. */
void lock_emit(struct lock *lock, enum lock_event kind, const struct holder_row *holder);
void lock_tell_acquired(struct lock *lock, const struct holder_row *holder, uint64_t waited_ms,
                        uint64_t replaces);
void lock_tell_yield(struct lock *lock);
void lock_tell_ended(struct lock *lock, const struct holder_row *holder, enum end_reason reason,
                     struct slice detail);

/* --- lock_many.c, lock_acquire_many.c --- */
extern const struct record lock_many_record, lock_many_grant_record, lock_release_many_args_record,
    lock_released_many_record;
void lock_acquire_many(struct apply *apply, const void *args);
void lock_release_many(struct apply *apply, const void *args);
bool lock_many_get(struct apply *apply, uint64_t arrived, struct lock_many *many);
/* Reports that the loaded lock is available to its first waiter, which is a multi-lock request. The grant
 * is deferred if the request can now proceed. The caller saves the lock afterwards. */
void lock_many_wake(struct lock *lock, const struct lock_request *waiter);
void lock_many_deferred(struct apply *apply, uint64_t arrived);
/* Deletes the row of a multi-lock request whose place was remembered. */
void lock_many_forget(struct apply *apply, uint64_t arrived);
/* These two functions end a multi-lock wait without a grant. None of its locks may be loaded during the
 * call. lock_many_end sends no response for OUTCOME_NOTHING (the client has disconnected) or
 * OUTCOME_DEADLOCK (the caller responds). */
void lock_many_end(struct apply *apply, uint64_t arrived, enum outcome outcome);
void lock_many_wait_ended(struct apply *apply, uint64_t arrived, uint64_t index, enum end_reason reason);
void lock_many_wait_moved(struct apply *apply, uint64_t arrived, struct slice tag, uint64_t wait_ms);
/* Checks the invariants of multi-lock requests, and returns the number of their waiter rows. */
uint64_t lock_many_check(struct apply *apply);

/* --- lock_deadlock.c --- */
struct lock_cycle_step {
    uint64_t lease;   /* It is 0 for a multi-lock request that named no lease. */
    uint64_t held_by; /* The lease of the next step in the cycle. */
    struct slice owner, waits_for;
    bool queued; /* The next step does not hold the lock, but is ahead of this one in the lock's queue. */
};
/* The locks that the caller has loaded and not yet saved. If `gets` is set, that request is about to be
 * granted the first of them ahead of the queue. Otherwise the request waits. */
struct loaded_locks {
    struct lock *locks;
    size_t count;
    const struct lock_request *gets;
};
/* Returns whether the request would wait for itself, and if so fills `cycle` with struct lock_cycle_step.
 * The request must already be in its queues or be about to be granted a lock. Only a request that names a
 * lease or several locks can be part of a cycle. */
bool lock_closes_cycle(struct apply *apply, const struct lock_request *request,
                       const struct loaded_locks *hand, struct list *cycle);

/* --- lock_extend.c --- */
extern const struct record lock_extend_record;
void lock_extend(struct apply *apply, const void *arguments);

/* --- lock_cooldown.c --- */
/* Whether this release may start a cooldown. If not, responds with an error. */
bool lock_cooldown_allowed(struct lock *lock, const struct holder_row *holder);
/* Sets the timer for the lock delay that has just begun. */
void lock_cooldown_start(struct lock *lock, uint64_t cooldown_ms);
/* Clears the timer of the current lock delay, if it has one. */
void lock_cooldown_cancel(struct lock *lock);
bool lock_cooldown_has_passed(struct lock *lock); /* Its timer is due, but has not run. */
/* Ends the cooldown if its time has passed, and then returns true. The caller must load the lock again. */
bool lock_cooldown_catch_up(struct lock *lock);
void lock_cooldown_due(struct apply *apply, struct slice lease_bytes);

/* --- lock_operator.c --- */
extern const struct record lock_transfer_record, lock_break_record, lock_broken_record, lock_yield_record,
    lock_yielding_record;
void lock_transfer(struct apply *apply, const void *args);
void lock_break(struct apply *apply, const void *args);
void lock_yield(struct apply *apply, const void *args);

/* --- lock_view.c --- */
struct lock_token_args {
    struct slice name;
    uint64_t token;
};
/* The arguments of operations that take only a name, or a name and a token. */
extern const struct record lock_name_record, lock_token_record;
extern const struct record lock_held_record, lock_grant_record, lock_view_record, lock_list_args_record,
    lock_list_record, lock_check_record;
/* These functions return the details of an error response, as a struct of lock_held_record. */
const void *lock_facts(struct lock *lock, uint64_t position);
/* The details include how the hold with this token ended. */
const void *lock_facts_of_token(struct lock *lock, uint64_t token);
const void *lock_facts_of_cycle(struct lock *lock, struct list cycle);
/* Hides the steps of the cycle that concern other locks which the reader may not read. Pass NULL if the
 * reader's rights are unknown. */
void lock_veil_cycle(const struct lock *lock, struct list cycle, const struct identity *reader);
/* Returns the response to a grant, as a struct of lock_grant_record. */
const void *lock_granted(struct lock *lock, const struct holder_row *holder, uint64_t waited_ms);
/* Returns the identity of the holder. */
struct slice lock_by(const struct lock *lock, const struct holder_row *holder);
/* Returns whether the caller owns the hold. If it does not, responds with an error. */
bool lock_is_own(const struct lock *lock, const struct holder_row *holder);
void lock_get(struct apply *apply, const void *args);
void lock_list(struct apply *apply, const void *args);
void lock_check_token(struct apply *apply, const void *args);
extern const struct record lock_item_record;
const void *lock_item(struct apply *apply, struct slice name); /* Returns the lock as lists show it. */
struct slice lock_path(struct apply *apply, struct slice tag);
uint64_t lock_waiters(struct apply *apply, struct slice tag);

/* --- lock_renew.c --- */
extern const struct record lock_renewed_record;
void lock_renews(struct apply *apply, const void *args);
void lock_renewed(struct apply *apply, const void *args, const struct renewal *renewals, size_t count);
const struct yield_request *lock_asked(struct apply *apply, struct slice tag);
/* Returns the pending request to yield the lock, or NULL. */
const struct yield_request *lock_yield_of(const struct lock *lock);

extern const struct operation *const operation_lock_acquire, *const operation_lock_acquire_many;
extern const struct primitive lock_primitive;

#endif
