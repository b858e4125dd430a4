/* Former holders: the one implementation of the rule in README.md.
 *
 * A grant that is taken away ends for its holder immediately. The holder may not know that yet, so the primitive
 * records it here, and grants nothing that conflicts until the record is gone. The record goes when the holder reports
 * that it has stopped, when a caller declares it dead, or with the first of these leases:
 *
 * - The holder's lease, which outlasts every time that was reported for the grant.
 * - A timer with the TTL of that lease, unless the lease is taken away too and so cannot be renewed.
 * - The timer of max_hold.
 *
 * The wait therefore has the guarantees of leases across pauses, restarts and leader changes.
 *
 * Rows:
 *     KEY_FORMER primitive, name 0, part, token -> struct former. The key without its kind is the tag of the attachments.
 *     KEY_FORMER FORMER_CODE, primitive, name 0, ~until_ms, part, token -> its `wait`; the latest end comes first.
 *
 * Invariant: a former holder is attached to each of its leases, and one of them cannot be renewed. */
#ifndef COORDD_COORD_GRANT_FORMER_H
#define COORDD_COORD_GRANT_FORMER_H

#include "coord/apply.h"
#include "coord/level.h"
#include "coord/store/key.h"

/* This is the highest code of a primitive, so a lease's former holders are its last attachments. */
enum { FORMER_CODE = 254 };

/* The values of the argument `assume_dead`, which is 0 if the request omits it. */
enum assume_dead { ASSUME_ALIVE = 1, ASSUME_DEAD };
#define ASSUME_DEAD_FIELD(number, structure, description)                                                    \
    ASSUME_DEAD_FIELD_IF(NULL, number, structure, description)
#define ASSUME_DEAD_FIELD_IF(companions, number, structure, description)                                     \
    FIELD(number, CHOICE, structure, assume_dead, "assume_dead", .choices = false_or_true,                   \
          .level = FORMER_LEVEL, .needs = (companions),                                                      \
          .about = description                                                                               \
          " Set it only if you know that, because two programs can otherwise work concurrently.")
/* The field of a response whose `member` is the `wait` of a former holder, or 0. */
#define NEXT_GRANT_FIELD(number, structure, member)                                                          \
    FIELD(number, REMAINING, structure, member, "next_grant_in_ms", .flags = FIELD_NULL,                     \
          .level = FORMER_LEVEL,                                                                             \
          .about = "Milliseconds for which the next grant waits unless the former holder reports that it "   \
                   "has stopped. "                                                                           \
                   "It is null if no grant that was taken away may still be in use.")

/* What `assume_dead` means if a request omits it. Only `coordd sandbox`, which has no replicas, changes this. */
extern enum assume_dead former_default;

/* Names one object or, with a shorter `part`, all that begin with it. */
struct former_object {
    uint8_t primitive;
    struct slice name, part;
};

struct former {
    struct former_object object;
    uint64_t token;
    uint64_t lease, max_hold_timer; /* The holder's lease, and the timer of max_hold or 0. */
    struct slice owner, by;         /* The holder's label and its identity. */
    struct slice note;              /* What the primitive must remember; see former_note. */
    /* A reentrant holder sends several reports. Those that are retried cannot be counted, so none ends the wait. */
    bool is_nested;
    /* former_add sets the rest. `wait` is the lease whose remaining time responses show, and `until_ms` estimates its end. */
    uint64_t timer, wait, until_ms;
};

/* Whether a grant that a request with this `assume_dead` takes away must wait for its holder. */
bool former_must_wait(const struct apply *apply, uint64_t assume_dead);
/* Whether such a request also ends the waits that have begun. */
bool former_is_declared_dead(const struct apply *apply, uint64_t assume_dead);

/* Records the former holder and detaches the grant, whose tag is `grant_tag`, from its lease. Call it before anything
 * else detaches from that lease. Returns false, and does nothing, if the lease has ended. */
bool former_add(struct apply *apply, struct former *former, struct slice grant_tag);
/* Stores a former holder whose note has changed. */
void former_store(struct apply *apply, const struct former *former);
struct slice former_note(struct apply *apply, const struct record *record, const void *data);
void former_read_note(struct apply *apply, const struct former *former, const struct record *record,
                      void *data);

/* The first key of the object's former holders, at which former_next can resume a wider scan. */
struct key former_prefix(struct former_object object);
bool former_get(struct apply *apply, struct former_object object, uint64_t token, struct former *former);
/* Iterates over the former holders of an object. Set from->size to 0 first. */
bool former_next(struct apply *apply, struct former_object object, struct key *from, struct former *former);
/* Loads the former holder that an attachment of FORMER_CODE stands for. */
void former_of_tag(struct apply *apply, struct slice tag, struct former *former);
bool former_first(struct apply *apply, struct former_object object, struct former *former);
bool former_exists(struct apply *apply, struct former_object object);
/* Returns the `wait` with the latest `until_ms`, or 0 if the object has no former holder. With a `part`, it compares only
 * the first few. */
uint64_t former_wait(struct apply *apply, struct former_object object);
/* Whether the caller may speak for the former holder. */
bool former_is_own(struct apply *apply, const struct former *former);

/* Call this when a request ends a grant with a token that is no longer current. Returns true if that was the
 * report of a former holder, which has then been removed. After this function and the next, the primitive continues
 * as in its former_ended hook. */
bool former_reports_stop(struct apply *apply, struct former_object object, uint64_t token,
                         struct former *former);
void former_remove(struct apply *apply, const struct former *former);

/* Responds with 204 if `wait` is 0, and otherwise with 200 and former_wait_record. */
void former_answer(struct apply *apply, uint64_t wait, struct slice detail);
extern const struct record former_wait_record;

extern const struct primitive former_primitive;

#endif
