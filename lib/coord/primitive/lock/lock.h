/* The rows, invariants and types that all layers of locks share. README.md explains the design.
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
 *    Former holders count like holders.
 * 3. Only a transfer or a takeover grants a lock out of queue order. The first waiter is incompatible with
 *    the holders, unless its grant is deferred.
 * 4. Leases do not wait for each other in a cycle, within the search limits of lock_deadlock.c.
 * 5. Every holder's lease exists and has the attachment. The same is true of the lease that a waiter named
 *    and of the session of the node that serves its client. A wait that began at level 1 is attached to
 *    only one of these two. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_H
#define COORDD_COORD_PRIMITIVE_LOCK_H

#include "coord/grant/former.h"
#include "coord/lease/lease.h"
#include "coord/primitive/lock/contract/lock_attributes.h"
#include "coord/object/object.h"
#include "coord/grant/waiters.h"
#include "coord/grant/grant_delivery.h"

enum {
    LOCK_CODE = 3,
    LOCK_ACQUIRE_CODE = 40, /* The codes of the operations that lower layers refer to. */
    LOCK_RELEASE_CODE = 41,
    LOCK_CHECK_CODE = 45,
    LOCK_ACQUIRE_MANY_CODE = 48,
    LOCK_RELEASE_MANY_CODE = 49,
    LOCK_HISTORY = 8,
    LOCK_FORMER_MAX = 16, /* The most earlier tokens that stay valid after upgrades. */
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
    /* The former holders (grant/former.h): their number, their permits and the mode that they share. */
    uint64_t formers, former_permits, former_mode;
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

    /* The next three fields let lock_roll_back undo a grant whose response was not delivered. */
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

/* Returns false for a hold that was granted at level 1, which has no record of deliveries. */
static inline bool lock_tracks_delivery(const struct holder_row *holder)
{
    return holder->delivery.steps.size || holder->delivery.before;
}

/* A lock that the current entry has loaded into memory. The entry changes it and then calls lock_save. Only
 * one copy of a lock may be changed at a time (../README.md). */
struct lock {
    struct apply *apply;
    struct slice name;
    struct lock_row row;
    bool exists;  /* The lock has a row. */
    bool changed; /* The row must be saved. */
};

static inline struct former_object lock_formers(const struct lock *lock)
{
    return (struct former_object){.primitive = LOCK_CODE, .name = lock->name};
}

extern const struct primitive lock_primitive;

#endif
