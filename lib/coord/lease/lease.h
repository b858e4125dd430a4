/* Leases. A lease ends unless it is renewed, and everything that is attached to it ends with it. README.md
 * describes the renewal protocol. */
#ifndef COORDD_COORD_PRIMITIVE_LEASE_H
#define COORDD_COORD_PRIMITIVE_LEASE_H

#include "coord/apply.h"
#include "coord/event.h"
#include "coord/store/key.h"

enum {
    LEASE_TTL_MIN_MS = 500,
    LEASE_TTL_MAX_MS = 24 * 3600 * 1000,
    LEASE_TTL_DEFAULT_MS = 30 * 1000,
    LEASE_BATCH_MAX = 10000,
    LEASE_HOLDS_MAX = 10000, /* The number of attachments that clients may add to one lease. */
    LEASE_ENTRY_BITS = 20,
    ATTACHMENT_HEAD =
        10 /* The bytes before the tag in an attachment's key: kind, lease and primitive code. */
};

/* The maximum TTL of a lease that only keys are attached to. */
#define LEASE_KEYS_TTL_MAX_MS (366ull * 24 * 3600 * 1000)

enum lease_kind {
    LEASE_NAMED = 1, /* Created by POST /v1/leases. */
    LEASE_OWN,       /* Created for one grant whose request named no lease; it ends with the grant. */
    LEASE_DELAY,     /* A timer that is never renewed, for a lock delay or for max_hold. */
    LEASE_SESSION,   /* Represents a node process. The waits of the node's clients are attached to it. */
    LEASE_MEMBER,    /* Represents a group member, whose heartbeats renew it. */
    LEASE_ZNODES,    /* Represents a ZooKeeper session. The operations on leases do not show it. */
};

enum { LEASE_AGING_LEVEL = 11 };

struct lease_row {
    /* Entry index << LEASE_ENTRY_BITS | sequence number within the entry. It is never 0 and never reused. */
    uint64_t id;
    uint64_t ttl_ms, generation, kind, created_ms;
    struct slice owner, meta;
    struct slice by;  /* The owning identity. If empty, access control was off and any caller may use it. */
    uint64_t left_ms; /* The remaining time at its last checkpoint (step 7); 0 means the full TTL. */
    uint64_t max_hold_timer; /* For a LEASE_OWN lease, the timer of its grant (max_hold.h), or 0. */
    uint64_t ending;         /* An enum end_reason if the lease has ended but still has attachments, or 0. */
    uint64_t divided; /* The code of the last primitive whose attachments an entry released only in part. */
    uint64_t alias;   /* See lease_alias.h; 0 if it has none. */
    uint64_t
        dormant_ms;    /* The lease time from which left_ms counts if the lease is dormant (step 10), or 0. */
    uint64_t taken;    /* An enum end_reason if the lease was taken away (lease_take_away.c), or 0. */
    uint64_t aging_ms; /* The lease time from which left_ms counts if the lease is aging (step 11), or 0. */
};
struct key lease_row_key(const struct lease_row *row);

/* Creates a lease that belongs to the current caller, and notifies the lease clock. */
uint64_t lease_start(struct apply *apply, enum lease_kind kind, uint64_t ttl_ms, struct slice owner,
                     struct slice meta);
/* Creates a LEASE_OWN lease for a grant to the request of entry `request`. It belongs to that request's
 * caller. */
uint64_t lease_start_for(struct apply *apply, uint64_t request, uint64_t ttl_ms, struct slice owner);
/* Returns the name of the identity that owns the lease, or an empty string if it is unknown. */
struct slice lease_by(struct apply *apply, uint64_t lease);
/* Whether the caller may change what is attached to the lease. */
bool lease_belongs(struct apply *apply, uint64_t lease);
/* Like lease_belongs, but responds with an error if the caller may not. */
bool lease_is_own(struct apply *apply, uint64_t lease);
bool lease_get(struct apply *apply, uint64_t lease,
               struct lease_row *row); /* Returns false if the lease has ended or never existed. */
/* Like lease_get, but also finds a lease that was taken away. The lease clock times exactly these leases. */
bool lease_get_running(struct apply *apply, uint64_t lease, struct lease_row *row);
/* Whether the lease was created only for the grant to that request. Other clients can then know of it only
 * through that request's client. */
bool lease_was_made_for(struct apply *apply, uint64_t lease, uint64_t request);
/* Records a logged command of the lease's owner: the generation increases and the TTL restarts. Returns false if the lease has ended. */
bool lease_touch(struct apply *apply, uint64_t lease);
/* The same for a renewal that is in flight, which may have begun before the lease was taken away. */
void lease_heard(struct apply *apply, uint64_t lease);
/* Stores the remaining time of a lease that has not been renewed for a while (step 7). */
void lease_silent(struct apply *apply, uint64_t lease, uint64_t left_ms, uint64_t aging_ms);
void lease_set_max_hold_timer(struct apply *apply, uint64_t lease, uint64_t timer);
/* Gives every lease its full TTL again when a new cluster starts from these rows, because the old cluster
 * may have confirmed renewals that the rows do not reflect. The caller must keep nothing else in the
 * arena. */
void lease_reset_all(struct apply *apply);
/* Ends the lease and calls the lease_ended hook for each attachment, in key order. If the entry exceeds its budget, deferred work releases the remaining attachments (lease_end.c). */
void lease_end(struct apply *apply, uint64_t lease, enum end_reason reason);
/* Ends several leases together. All of them are deleted before the first lease_ended hook is called. */
void lease_end_all(struct apply *apply, const uint64_t *leases, size_t count, enum end_reason reason);

/* Attaches (primitive, tag) to the lease. `tag` has at most 490 bytes. */
void lease_attach(struct apply *apply, uint64_t lease, uint8_t primitive, struct slice tag);
/* Whether a client may attach more to a lease that it named. A command calls this before lease_attach, and
 * fails with OUTCOME_LEASE_FULL if it returns false. */
bool lease_has_capacity(struct apply *apply, uint64_t lease);
/* Removes the attachment. A LEASE_OWN or LEASE_DELAY lease ends silently with its last attachment. */
void lease_detach(struct apply *apply, uint64_t lease, uint8_t primitive, struct slice tag);
/* Ends such a lease, or one that was taken away, if it has neither an attachment nor a pin (lease_pin.h), and returns
 * whether it did. A LEASE_OWN lease that has only former holders left is taken away. */
bool lease_end_if_unused(struct apply *apply, uint64_t lease);

bool lease_has_attachments(struct apply *apply, uint64_t lease);

/* Iterates over the running leases in ID order. `from` is the previous ID, or 0 at first. Returns false at the end. */
bool lease_next(struct rows *rows, struct arena *arena, uint64_t from, struct lease_row *row);
/* The same without the dormant leases. */
bool lease_next_awake(struct rows *rows, struct arena *arena, uint64_t from, struct lease_row *row);

/* Returns the session lease of a node's process, or 0 if it has none. */
uint64_t lease_session_of(struct rows *rows, uint64_t node);

/* The arguments of the commands that the nodes propose. */
struct lease_expire_item {
    uint64_t lease, generation;
};
struct lease_expire_args {
    uint64_t term;
    struct list items; /* struct lease_expire_item, at most 1,024 */
};
struct lease_session_args { /* Opens the session of a node process and ends the node's previous session. */
    uint64_t node, nonce, ttl_ms;
};
struct lease_session_result {
    uint64_t node, nonce, lease;
};
/* lease.silent checkpoints the remaining time of leases that have not been renewed for a while, so that a
 * leader change does not restore their full TTL. Like an expiry, it has no effect in a different term or
 * on a different generation. */
struct lease_silent_item {
    uint64_t lease, generation, left_ms;
};
struct lease_silent_args {
    uint64_t term;
    struct list items; /* struct lease_silent_item, at most 1,024 */
    uint64_t time_ms;  /* The lease time at which the leases had that much left, or 0 below level 11. */
};
/* lease.heard lists checkpointed leases that were renewed after all. It must be applied before those
 * renewals get their responses. */
struct lease_heard_args {
    struct list leases; /* uint64_t, at most 1,024 */
};
extern const struct operation *const operation_lease_silent, *const operation_lease_heard;
extern const struct operation *const operation_lease_expire, *const operation_lease_session;
extern const struct primitive lease_primitive;

/* The events of the path "/leases/L..". Only leases that clients created explicitly emit them. */
enum lease_event { LEASE_GRANTED = 1, LEASE_ENDED, LEASE_ON_EXPIRE, LEASE_EVENTS = 3 };
extern const struct event_kind lease_events[LEASE_EVENTS];

/* --- lease_end.c --- */
extern const struct record *const lease_row_record;
/* Like lease_get, but also finds a lease that is ending. */
bool lease_get_stored(struct apply *apply, uint64_t lease, struct lease_row *row);
/* Whether the lease has ended for its clients but still has a row, also because it was taken away. */
bool lease_is_ending(struct apply *apply, uint64_t lease);
/* Calls the hooks for the attachments of leases whose rows have just been deleted. */
void lease_release_attachments(struct apply *apply, struct lease_row *leases, size_t count,
                               enum end_reason reason);
void lease_end_deferred(struct apply *apply, struct slice tag);
void lease_check_ending(struct apply *apply);

/* Finds the lease's first attachment whose primitive has this code or a higher one. */
bool lease_attachment_from(struct apply *apply, uint64_t lease, uint8_t code, struct slice *key);
/* Whether the entry should leave further attachments to deferred work. */
bool lease_budget_is_spent(const struct apply *apply);
/* Calls the leases_ended hooks. */
void lease_end_batch(struct apply *apply);
/* Emits LEASE_ENDED if the lease has events (lease.c). */
void lease_emit_ended(struct apply *apply, const struct lease_row *row, enum end_reason reason);

/* --- lease_take_away.c --- */
/* Ends a lease for its clients, and leaves its attachments in place. It has no effect on a lease that has ended. */
void lease_mark_taken(struct apply *apply, uint64_t lease, enum end_reason reason);
/* Calls the lease_ended hooks for a lease that is marked. Returns whether anything still waits for its expiry. */
bool lease_release_taken(struct apply *apply, uint64_t lease);
bool lease_is_taken(struct apply *apply, uint64_t lease);
void lease_take_away_deferred(struct apply *apply, struct slice tag);

/* --- lease_expiry_actions.c --- */
struct lease_done { /* The data of a LEASE_ON_EXPIRE event. */
    uint64_t lease;
    struct slice owner, refused; /* `refused` is why the actions did not run, or empty if they did. */
};
/* Whether the caller may store these operations. If not, the request has received its error response. */
bool lease_on_expire_accepts(struct apply *apply, struct list operations);
/* Lists the stored commands by name and path, without their values. Adds the size of the row to *bytes. */
struct list lease_on_expire_view(struct apply *apply, uint64_t lease, size_t *bytes);
extern const struct record lease_action_record;
void lease_on_expire(struct apply *apply, uint64_t lease, struct slice owner, struct list operations);
void lease_on_expire_ended(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason);
/* Runs the pending actions. Call it after all leases that expire in this entry have ended. */
void lease_expiry_actions_run(struct apply *apply);

/* --- lease_operations.c --- */
extern const struct operation *const operation_lease_create, *const operation_lease_renew;
extern const struct operation *const operation_lease_get, *const operation_lease_list;
extern const struct operation *const operation_lease_revoke;
struct lease_create_args {
    uint64_t ttl_ms;
    struct slice owner, meta;
    struct list on_expire; /* struct operation_item */
    uint64_t alias;
};
struct lease_tag {
    struct slice tag;
};
struct lease_view { /* The result of lease.get. */
    uint64_t lease, ttl_ms, expires_in_ms, created_ms, kind, alias;
    struct slice owner, meta, by;
    struct list holds, on_expire;
    struct list tags; /* struct lease_tag; empty unless `tags_of` was set */
};
enum { LEASE_PAGE_MAX = 1000 };
struct lease_list_args {
    struct slice prefix;
    uint64_t limit, cursor;
};
struct lease_list_result {
    struct list leases; /* struct lease_view */
    uint64_t cursor, revision;
};
bool lease_emits_events(const void *view); /* Whether the lease in a result of lease.get emits events. */
struct lease_id_args {
    uint64_t id;
    /* For lease.get: the code of a primitive whose attachments are all returned in `tags`, or 0. Only the
     * etcd API sets it. */
    uint64_t tags_of;
    bool by_alias;        /* See lease_alias.h. */
    uint64_t assume_dead; /* For lease.revoke. */
};
/* Loads a lease that a client named. If clients cannot use it, responds with an error and returns false. */
bool lease_named(struct apply *apply, uint64_t lease, struct lease_row *row);

/* --- lease_renew.c --- */
struct lease_result {
    uint64_t lease, ttl_ms, expires_in_ms, waiters, max_hold_timer;
    struct slice owner, meta;
    struct list yield; /* struct asked_hold */
};
struct lease_result *lease_result_of(struct apply *apply, const struct lease_row *row);
extern const struct record lease_renewed_record, lease_renew_many_record, lease_renewed_many_record;
extern const struct record lease_yield_record; /* A struct yield_request in responses to holders. */
void lease_renews(struct apply *apply, const void *args);
void lease_renewed(struct apply *apply, const void *args, const struct renewal *renewals, size_t count);
void lease_renews_many(struct apply *apply, const void *args);
void lease_renewed_many(struct apply *apply, const void *args, const struct renewal *renewals, size_t count);

extern const char *const lease_kind_choices[];
void lease_check(struct rows *rows, struct arena *arena);

/* Returns the error for a lease that does not exist: OUTCOME_LEASE_OVER if the ID may once have existed,
 * and otherwise OUTCOME_LEASE_NOT_FOUND. */
enum outcome lease_missing(const struct apply *apply, uint64_t lease);
/* Whether clients may name the lease. They cannot name a timer or a node's session. */
bool lease_is_client_visible(const struct lease_row *row);
/* Calls `each` for at most `max` attachments of the lease, in key order. A tag is in the arena, except that
 * a KV key, which can be long, is valid only during that call. */
void lease_each_attachment(struct apply *apply, uint64_t lease, size_t max,
                           void (*each)(struct apply *apply, uint8_t primitive, struct slice tag,
                                        void *context),
                           void *context);

#endif
