/* Leases: what ends unless renewed, and all that is attached to it. */
#ifndef COORDD_COORD_PRIMITIVE_LEASE_H
#define COORDD_COORD_PRIMITIVE_LEASE_H

#include "coord/apply.h"
#include "coord/event.h"

enum {
    LEASE_TTL_MIN_MS = 500,
    LEASE_TTL_MAX_MS = 24 * 3600 * 1000,
    LEASE_TTL_DEFAULT_MS = 30 * 1000,
    LEASE_BATCH_MAX = 10000,
    LEASE_HOLDS_MAX = 10000, /* that clients may attach to one */
    LEASE_ENTRY_BITS = 20
};

#define LEASE_KEYS_TTL_MAX_MS (366ull * 24 * 3600 * 1000) /* of a lease that only keys are attached to */

enum lease_kind {
    LEASE_NAMED = 1, /* made by POST /v1/leases */
    LEASE_OWN,       /* made for one grant that named no lease: ends with it */
    LEASE_DELAY,     /* keeps a lock free of new holders after an expiry; nobody renews it */
    LEASE_SESSION,   /* a node process: waits whose client it holds are attached to it */
    LEASE_MEMBER,    /* a member of a group: its heartbeats renew it */
};

struct lease_row {
    uint64_t id; /* entry index << LEASE_ENTRY_BITS | number within the entry: never 0, never reused */
    uint64_t ttl_ms, generation, kind, created_ms;
    struct slice owner, meta;
    struct slice by;  /* the identity of who has it; empty: anybody's, access control was off */
    uint64_t left_ms; /* it was silent: what it had left then; 0: its full time */
};

/* Makes a lease in this entry, for who asks, and tells the lease clock. */
uint64_t lease_start(struct apply *apply, enum lease_kind kind, uint64_t ttl_ms, struct slice owner,
                     struct slice meta);
/* One of its own for what the request of that entry is granted (LEASE_OWN). */
uint64_t lease_start_for(struct apply *apply, uint64_t request, uint64_t ttl_ms, struct slice owner);
/* The identity of who has it; empty: not known. */
struct slice lease_by(struct apply *apply, uint64_t lease);
/* Who asks may change what is attached to it. */
bool lease_belongs(struct apply *apply, uint64_t lease);
bool lease_is_own(struct apply *apply, uint64_t lease); /* the same; else the request is answered */
bool lease_get(struct apply *apply, uint64_t lease,
               struct lease_row *row); /* false: it is over or never was */
/* It was made for one grant alone, and that was the request's: others know of it only from its client. */
bool lease_was_made_for(struct apply *apply, uint64_t lease, uint64_t request);
/* A logged command of the lease's owner: generation rises, the deadline starts anew. */
void lease_touch(struct apply *apply, uint64_t lease);
/* It was silent until it had so much left. */
void lease_silent(struct apply *apply, uint64_t lease, uint64_t left_ms);
/* A new cluster goes on with these leases, which may have been renewed since without its knowing: each has
 * its full time again. The arena is used for nothing else. */
void lease_begin_anew(struct apply *apply);
/* Ends it: everything attached is told (primitive.lease_ended), in the order of attachment keys. */
void lease_end(struct apply *apply, uint64_t lease, enum end_reason reason);
/* Several as one: none of them is there any more when the first thing that is attached to any of them is
 * told. */
void lease_end_all(struct apply *apply, const uint64_t *leases, size_t count, enum end_reason reason);

/* Hangs (primitive, tag) on the lease; `tag` is the primitive's own key for it, at most 490 bytes. */
void lease_attach(struct apply *apply, uint64_t lease, uint8_t primitive, struct slice tag);
/* May a client attach more to the lease that it named? Asked before lease_attach, by commands; else the
 * request is refused with OUTCOME_LEASE_FULL. */
bool lease_has_room(struct apply *apply, uint64_t lease);
/* Takes it off; a LEASE_OWN or LEASE_DELAY lease with nothing left on it ends silently. */
void lease_detach(struct apply *apply, uint64_t lease, uint8_t primitive, struct slice tag);

/* Every lease of the state, in order of id: what a new leader's clock starts from. `from` is the last id
 * seen, 0 at first; false at the end. */
bool lease_next(struct rows *rows, struct arena *arena, uint64_t from, struct lease_row *row);

/* The session of a node's process, 0: none. */
uint64_t lease_session_of(struct rows *rows, uint64_t node);

/* Commands that nodes propose. */
struct lease_expire_item {
    uint64_t lease, generation;
};
struct lease_expire_args {
    uint64_t term;
    struct list items; /* struct lease_expire_item, at most 1,024 */
};
struct lease_session_args { /* opens the session of a node process; ends the one it had before */
    uint64_t node, nonce, ttl_ms;
};
struct lease_session_result {
    uint64_t node, nonce, lease;
};
/* Leases that were not renewed for a while: written down with what they have left, so that no change of
 * leader gives it back to them. Void as an expiry is. */
struct lease_silent_item {
    uint64_t lease, generation, left_ms;
};
struct lease_silent_args {
    uint64_t term;
    struct list items; /* struct lease_silent_item, at most 1,024 */
};
/* Those that were renewed all the same: before that is answered. */
struct lease_heard_args {
    struct list leases; /* uint64_t, at most 1,024 */
};
extern const struct operation *const operation_lease_silent, *const operation_lease_heard;
extern const struct operation *const operation_lease_expire, *const operation_lease_session;
extern const struct primitive lease_primitive;

/* Events of "/leases/L..": of leases that clients made by themselves. */
enum lease_event { LEASE_GRANTED = 1, LEASE_ENDED, LEASE_ON_EXPIRE, LEASE_EVENTS = 3 };
extern const struct event_kind lease_events[LEASE_EVENTS];

/* lease_on_expire.c */
struct lease_done { /* the data of LEASE_ON_EXPIRE */
    uint64_t lease;
    struct slice owner, refused; /* refused: why nothing was done; empty: it was */
};
/* Whether the caller may store these operations. If not, the request has received its error response. */
bool lease_on_expire_accepts(struct apply *apply, struct list operations);
/* Lists the stored commands by name and path, without their values. Adds the size of the row to *bytes. */
struct list lease_on_expire_view(struct apply *apply, uint64_t lease, size_t *bytes);
extern const struct record lease_action_record;
void lease_on_expire(struct apply *apply, uint64_t lease, struct slice owner, struct list operations);
void lease_on_expire_ended(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason);
/* Once all that expire in this entry have ended. */
void lease_expiry_actions_run(struct apply *apply);

/* lease_operations.c */
extern const struct operation *const operation_lease_create, *const operation_lease_get;
bool lease_tells(const void *view); /* a result of lease.get: do events tell of that lease? */
struct lease_id_args {
    uint64_t id;
};
extern const struct record lease_id_record;
bool lease_named(struct apply *apply, uint64_t lease, struct lease_row *row); /* false: answered why not */

/* lease_renew.c */
struct lease_result {
    uint64_t lease, ttl_ms, expires_in_ms, waiters;
    struct slice owner, meta;
    struct list yield; /* struct asked_hold */
};
struct lease_result *lease_result_of(struct apply *apply, const struct lease_row *row);
extern const struct record lease_renewed_record, lease_renew_many_record, lease_renewed_many_record;
extern const struct record lease_yield_record; /* struct yield_request, in what holders are told */
void lease_renews(struct apply *apply, const void *args);
void lease_renewed(struct apply *apply, const void *args, const struct renewal *renewals, size_t count);
void lease_renews_many(struct apply *apply, const void *args);
void lease_renewed_many(struct apply *apply, const void *args, const struct renewal *renewals, size_t count);

extern const char *const lease_kind_choices[];
void lease_check(struct rows *rows, struct arena *arena);

/* Why a lease cannot be used: OUTCOME_LEASE_OVER when its id may have existed, OUTCOME_LEASE_NOT_FOUND when
 * it cannot have. */
enum outcome lease_missing(const struct apply *apply, uint64_t lease);
/* A lease that clients may name: not a lock's delay, not a node's session. */
bool lease_is_clients(const struct lease_row *row);
/* Calls `each` for what is attached to the lease, in order of their keys, at most `max`. */
void lease_each_attachment(struct apply *apply, uint64_t lease, size_t max,
                           void (*each)(struct apply *apply, uint8_t primitive, struct slice tag,
                                        void *context),
                           void *context);

#endif
