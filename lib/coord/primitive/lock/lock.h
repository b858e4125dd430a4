/* Locks: what their files share. lock.c: release and the table; lock_acquire.c: acquire and hold;
 * lock_queue.c: grants, ends, waits; lock_operator.c: transfer and break; lock_row.c: rows; lock_view.c:
 * queries and facts; lock_event.c: what watches see; lock_many.c and lock_acquire_many.c: several at once;
 * lock_deadlock.c: waits in a circle; lock_renew.c: renewals; lock_place.c: places of those who left the
 * queue; lock_upgrade.c: holds that take the place of others, and what nobody was told of.
 *
 * Rows:
 *     KEY_LOCK name                 -> lock_row
 *     KEY_LOCK_HOLDER name 0 token  -> holder_row; also of a token that an upgrade replaced
 *     KEY_LOCK_WAITER name 0 place  -> waiter_row; also of a place that is only remembered
 *     KEY_LOCK_KEPT index name      -> nothing: every lock row once, for the forgetting of idle ones
 *     KEY_LOCK_KEPT                 -> how many there are
 *     KEY_LOCK_MANY arrival         -> lock_many: a wait for several locks at once
 *
 * A place is 10 bytes: 0 for an upgrade, 1 for others, 2 when it is only remembered; 255 - priority; index of
 * the entry that queued. Attached to leases are (name 0 'h' token), (name 0 'w' place),
 * (name 0 'p' place) of a remembered one, (name 0 'd') for the delay; waits are (name 0 'w' place).
 *
 * Invariants:
 *
 * 1. A holder's token is the index of the entry that granted; one entry grants a lock at most once, others
 *    are deferred.
 * 2. Holders fit each other: one exclusive, or shared ones, or permits whose sum `used` is at most `limit`.
 * 3. Nobody is granted out of the queue's order but by a transfer. The first waiter does not fit, unless its
 *    grant is deferred.
 * 4. No waits of leases in a circle (lock_deadlock.c, which says within which bounds).
 * 5. Every holder's lease exists and has the attachment; the lease that a waiter named and the session of the
 * node that has its client likewise. A wait that began at level 1 is attached to one of them. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_H
#define COORDD_COORD_PRIMITIVE_LOCK_H

#include "coord/primitive/lease/lease.h"
#include "coord/primitive/lock/lock_attributes.h"
#include "coord/primitive/object.h"
#include "coord/primitive/waiters.h"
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
    LOCK_TAG_HOLDER = 'h', /* a hold, followed by its token */
    LOCK_TAG_WAITER = 'w', /* a waiter, followed by its place in the queue */
    LOCK_TAG_PLACE = 'p',  /* the remembered place of a waiter that has left, followed by that place */
    LOCK_TAG_DELAY = 'd',  /* the lock delay */
    LOCK_TAG_PIN = 'g'     /* keeps a lease alive within one entry, while one wait replaces another */
};

enum lock_mode { LOCK_EXCLUSIVE = 1, LOCK_SHARED, LOCK_SEMAPHORE };
extern const char *const lock_mode_choices[];

struct lock_past {
    uint64_t token, mode, since_ms, ended_ms, reason;
    struct slice owner, detail;
    struct list former; /* uint64_t: tokens that upgrades replaced */
};

struct lock_row {
    uint64_t mode;  /* 0: no holder */
    uint64_t limit; /* of the semaphore in use; 0: none is */
    uint64_t used;  /* permits */
    uint64_t holders, waiters;
    uint64_t token;    /* the highest ever granted */
    uint64_t revision; /* index of the last change */
    uint64_t delay;    /* the lease that keeps it free of new holders; 0: none */
    bool deferred;     /* a grant is */
    uint64_t yield_ms; /* its holders were asked to give it up then; 0: they were not */
    struct slice yield_owner, yield_reason;
    struct slice history; /* the last holders, encoded: lock_history */
};

/* What a request asks for; also what a waiter row keeps. */
struct lock_request {
    struct lock_attributes attributes;
    uint64_t mode, permits, limit, priority;
    uint64_t lease, ttl_ms; /* lease 0: its own, of that TTL, at the grant */
    uint64_t since_ms;      /* entry time of its arrival */
    uint64_t arrived;       /* index of its arrival: its place */
    uint64_t answer_index;  /* the entry whose request is answered; 0: nobody listens */
    uint64_t origin;        /* session of the node that has the client */
    uint64_t upgrades;      /* token of the hold that it would replace; 0: none */
    uint64_t many;          /* of a waiter: for so many locks at once (lock_many.c); 0: for this one */
    bool any;               /* and one of them is enough */
    bool on_session;        /* the hold is attached to `origin`, not to a lease of its own */
    bool reentrant;         /* an upgrade that takes it once more */
    uint64_t until_ms;      /* the wait expires then, by the time of entries; 0: it began at level 1 */
    bool left;              /* its client is gone, only its place is remembered: lock_place.c */
    bool takes_over;        /* from a dead holder of the same owner; of no waiter */
};
LOCK_ATTRIBUTES_COME_FIRST(lock_request);

static inline struct waiter lock_waiter(const struct lock_request *request)
{
    return (struct waiter){request->lease, request->origin, request->answer_index};
}

struct holder_row {
    struct lock_attributes attributes;
    uint64_t token, lease, mode, permits, since_ms, count;
    /* What undelivered answers leave to be taken back: lock_upgrade.c. */
    uint64_t request; /* entry of the request that was granted this token after a wait; 0: at once */
    uint64_t many;    /* granted together with so many others by that request, itself included; 0: alone */
    struct grant_delivery told; /* nobody: it was granted at level 1 */
    /* Upgrades. */
    struct list former; /* uint64_t: tokens that it replaced, oldest first; each has a row still */
    uint64_t now;       /* of such a row: the hold's present token */
    struct slice by;    /* identity of who holds it by a connection; of others their lease knows it */
};
LOCK_ATTRIBUTES_COME_FIRST(holder_row);

struct lock_many {
    struct list names; /* struct slice, as given */
    bool any;          /* one of them is enough */
    bool deferred;     /* a grant is */
    const struct lock_request *request;
};

/* A lock in the hands of one entry: loaded, changed, saved. */
struct lock {
    struct apply *apply;
    struct slice name;
    struct lock_row row;
    bool exists;  /* has a row */
    bool changed; /* and must be saved */
};

/* lock.c */
void lock_give_back(struct lock *lock, struct holder_row *holder, enum end_reason reason);

/* lock_acquire.c */
extern const struct record lock_acquire_record, lock_hold_record;
void lock_acquire(struct apply *apply, const void *args);
bool lock_acquire_queues(struct apply *apply, const void *args);
void lock_take(struct apply *apply, const void *args);
void lock_hold(struct arena *arena, const void *args, struct watch_request *request);
/* As the request says, else that of the lease that it names. */
struct slice lock_owner(struct apply *apply, struct slice given, uint64_t lease);
bool lock_mode_agrees(struct lock *lock, const struct lock_request *request); /* false: answered */
uint64_t lock_wait_until(const struct apply *apply, uint64_t wait_ms); /* of a request that comes now */
uint64_t lock_position(struct lock *lock, const struct lock_request *waiter);

/* lock_row.c */
extern const struct record lock_waiter_record;
void lock_load(struct lock *lock, struct apply *apply, struct slice name);
void lock_save(struct lock *lock); /* when it changed: the revision becomes the entry's index */
void lock_remember(struct lock *lock, const struct lock_past *past);
struct list lock_history(const struct lock *lock); /* struct lock_past, newest first */
/* The hold that had the token, or was upgraded from it; NULL: the history does not know it. */
const struct lock_past *lock_past_of(const struct lock *lock, uint64_t token);
/* By its token, or one that an upgrade replaced. */
bool lock_holder(struct lock *lock, uint64_t token, struct holder_row *holder);
bool lock_next_holder(struct lock *lock, uint64_t after_token, struct holder_row *holder);
bool lock_holder_row(struct lock *lock, uint64_t token, struct holder_row *row); /* replaced ones, too */
void lock_put_holder(struct lock *lock, const struct holder_row *holder);
void lock_note_holder(struct lock *lock, const struct holder_row *holder); /* nothing that others can see */
void lock_delete_holder(struct lock *lock, uint64_t token);
/* In order of the queue; `place` (10 bytes) is where to go on, empty at first, and becomes the found one's.
 */
bool lock_next_waiter(struct lock *lock, struct slice *place, struct lock_request *waiter);
bool lock_waiter_at(struct lock *lock, struct slice place, struct lock_request *waiter);
void lock_put_waiter(struct lock *lock, const struct lock_request *waiter);
void lock_delete_waiter(struct lock *lock, const struct lock_request *waiter);
struct slice lock_place(struct apply *apply, const struct lock_request *waiter);
struct slice lock_token_bytes(struct apply *apply, uint64_t token);
/* What this lease holds of the lock, and waits for. */
bool lock_held_by(struct lock *lock, uint64_t lease, struct holder_row *holder);
bool lock_awaited_by(struct lock *lock, uint64_t lease, struct lock_request *waiter);
void lock_check(struct rows *rows, struct arena *arena);

/* lock_place.c */
/* Of one that leaves the queue, while it is attached to its lease. False: it named none, or has expired. */
bool lock_remember_place(struct lock *lock, const struct lock_request *waiter);
bool lock_remembered_place(struct lock *lock, uint64_t lease, struct lock_request *left);
void lock_forget_place(struct lock *lock, const struct lock_request *left);
void lock_timer(struct apply *apply, uint64_t at_ms, struct slice tag);

/* False: it was granted at level 1. */
static inline bool lock_knows_told(const struct holder_row *holder)
{
    return holder->told.steps.size || holder->told.before;
}

/* lock_upgrade.c */
enum { LOCK_FORMER_MAX = 16 /* tokens of a hold that stay good when it is upgraded */ };
/* The hold that the request upgrades goes into the new one, which is not in the rows yet. */
void lock_replace(struct lock *lock, const struct lock_request *request, const struct holder_row *old,
                  struct holder_row *holder);
/* Out of the rows, with the tokens that it replaced. */
void lock_delete_hold(struct lock *lock, const struct holder_row *holder);
/* Another request of its lease is told of the hold; `again`: it takes it once more. True: nobody had been
 * told of it yet, and the caller settles the offer (once all that it grants are told so). */
bool lock_tell_holder(struct lock *lock, struct holder_row *holder, bool again);
/* The client of the request of that entry was never told what it was granted under that token: the hold, an
 * upgrade, or to have it once more. Others of its lease who were told keep it. The lease, when it holds
 * nothing here any more: once all that the request was granted is taken back, lock_leave_circle is asked. */
uint64_t lock_take_back(struct lock *lock, uint64_t token, uint64_t request);
/* A wait to upgrade a hold that is gone is one for those before it in the queue as well: perhaps they wait
 * for it. */
void lock_leave_circle(struct lock *lock, uint64_t lease);

/* lock_queue.c */
enum outcome lock_waiter_ended(struct apply *apply, const struct lock_request *waiter); /* waiters.h */
bool lock_fits(const struct lock *lock, const struct lock_request *request, const struct holder_row *without);
/* Once an entry; more than that only a transaction asks for. */
bool lock_may_grant(const struct lock *lock);
void lock_refuse_second_grant(struct lock *lock);
bool lock_is_first(struct lock *lock, const struct lock_request *request);
void lock_attach_holder(struct lock *lock, const struct holder_row *holder);
void lock_detach_holder(struct lock *lock, const struct holder_row *holder);
void lock_grant(struct lock *lock, const struct lock_request *request); /* answers request->answer_index */
void lock_enqueue(struct lock *lock, const struct lock_request *request);
void lock_dequeue(struct lock *lock, const struct lock_request *waiter);
void lock_end_holder(struct lock *lock, const struct holder_row *holder, enum end_reason reason,
                     struct slice detail);
/* For how long nobody gets the lock after that end of a hold. */
uint64_t lock_delay_ms(const struct lock *lock, const struct holder_row *holder, enum end_reason reason);
void lock_advance(struct lock *lock);
void lock_lease_ended(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason);
void lock_wait_ended(struct apply *apply, uint64_t index, struct slice tag, enum end_reason reason);
void lock_deferred(struct apply *apply, struct slice tag);

/* lock_event.c: every change of who holds a lock, and how, is one event of "/locks/NAME". The queue tells
 * none. */
enum lock_event {
    LOCK_ACQUIRED = 1,
    LOCK_DOWNGRADED = 2, /* in place: the same token, with less */
    LOCK_COUNTED = 3,    /* taken again, or given back in part (reentrant) */
    LOCK_DELAY_OVER = 4, /* the lock-delay */
    LOCK_YIELD = 5,      /* its holders are asked to give it up */
    LOCK_ENDED = 16      /* + enum end_reason */
};
enum { LOCK_EVENTS = 11 };
extern const struct event_kind lock_events[LOCK_EVENTS];
void lock_emit(struct lock *lock, enum lock_event kind,
               const struct holder_row *holder); /* DELAY_OVER: NULL */
void lock_tell_acquired(struct lock *lock, const struct holder_row *holder, uint64_t waited_ms,
                        uint64_t replaces);
void lock_tell_yield(struct lock *lock);
void lock_tell_ended(struct lock *lock, const struct holder_row *holder, enum end_reason reason,
                     struct slice detail);

/* lock_many.c */
extern const struct record lock_many_record, lock_many_grant_record, lock_release_many_args_record,
    lock_released_many_record;
void lock_acquire_many(struct apply *apply, const void *args);
void lock_release_many(struct apply *apply, const void *args);
bool lock_many_get(struct apply *apply, uint64_t arrived, struct lock_many *many);
/* The lock in hand, which is to be saved after this, is free for its first waiter, one of those. */
void lock_many_wake(struct lock *lock, const struct lock_request *waiter);
void lock_many_deferred(struct apply *apply, uint64_t arrived);
void lock_many_forget(struct apply *apply, uint64_t arrived); /* whose place was remembered */
/* These must be called with none of its locks in hand. An end without a grant; nobody is answered when it is
 * NOTHING (its client has gone) or DEADLOCK (the caller says it). */
void lock_many_end(struct apply *apply, uint64_t arrived, enum outcome outcome);
void lock_many_wait_ended(struct apply *apply, uint64_t arrived, uint64_t index, enum end_reason reason);
uint64_t lock_many_check(struct apply *apply); /* returns how many waiters such requests have */

/* lock_deadlock.c */
struct lock_cycle_step {
    uint64_t lease;   /* 0: of a request for several locks that named none */
    uint64_t held_by; /* the next one's */
    struct slice owner, waits_for;
    bool queued; /* the next one does not hold it, but is before this one in its queue */
};
/* Locks that are not saved yet; with `gets`, it is granted the first of them past the queue, else it waits.
 */
struct lock_hand {
    struct lock *locks;
    size_t count;
    const struct lock_request *gets;
};
/* The request (with a lease, or for several locks) stands in its queues or is to be granted a lock; would it
 * wait for itself? Then `cycle` is a list of struct lock_cycle_step. */
bool lock_closes_cycle(struct apply *apply, const struct lock_request *request, const struct lock_hand *hand,
                       struct list *cycle);

/* lock_operator.c */
extern const struct record lock_transfer_record, lock_break_record, lock_broken_record, lock_yield_record,
    lock_yielding_record;
void lock_transfer(struct apply *apply, const void *args);
void lock_break(struct apply *apply, const void *args);
void lock_yield(struct apply *apply, const void *args);

/* lock_view.c */
struct lock_token_args {
    struct slice name;
    uint64_t token;
};
extern const struct record lock_name_record,
    lock_token_record; /* arguments: the name; the name and a token */
extern const struct record lock_held_record, lock_grant_record, lock_view_record, lock_list_args_record,
    lock_list_record, lock_check_record;
const void *lock_facts(struct lock *lock, uint64_t position);       /* a struct of lock_held_record */
const void *lock_facts_of_token(struct lock *lock, uint64_t token); /* with how its hold ended */
const void *lock_facts_of_cycle(struct lock *lock, struct list cycle);
/* Of other locks that the reader may not read nothing is named; NULL: nobody knows what it may. */
void lock_veil_cycle(const struct lock *lock, struct list cycle, const struct identity *reader);
const void *lock_granted(struct lock *lock, const struct holder_row *holder,
                         uint64_t waited_ms); /* of lock_grant_record */
struct slice lock_by(const struct lock *lock,
                     const struct holder_row *holder);                      /* the identity of who has it */
bool lock_is_own(const struct lock *lock, const struct holder_row *holder); /* else the request is answered */
void lock_get(struct apply *apply, const void *args);
void lock_list(struct apply *apply, const void *args);
void lock_check_token(struct apply *apply, const void *args);
struct slice lock_path(struct apply *apply, struct slice tag);
uint64_t lock_waiters(struct apply *apply, struct slice tag);

/* lock_renew.c */
extern const struct record lock_renewed_record;
void lock_renews(struct apply *apply, const void *args);
void lock_renewed(struct apply *apply, const void *args, const struct renewal *renewals, size_t count);
const struct yield_request *lock_asked(struct apply *apply, struct slice tag);
const struct yield_request *lock_yield_of(const struct lock *lock); /* NULL: none */

extern const struct operation *const operation_lock_acquire, *const operation_lock_acquire_many;
extern const struct primitive lock_primitive;

#endif
