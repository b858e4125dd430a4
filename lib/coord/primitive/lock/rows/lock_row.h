/* Reads and writes the rows of one lock. Holders and waiters are written immediately, but the lock's own row
 * only by lock_save. These functions leave the counters in that row to the transitions. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_ROW_H
#define COORDD_COORD_PRIMITIVE_LOCK_ROW_H

#include "coord/primitive/lock/lock.h"

extern const struct record lock_waiter_record;
extern const struct object_kind lock_kind; /* For the eviction of idle locks. */

/* A lock without a row is loaded as a free one. After a call that may save another copy, load it again. */
void lock_load(struct lock *lock, struct apply *apply, struct slice name);
/* Saves the lock if it has changed, and sets its revision to the index of the entry. */
void lock_save(struct lock *lock);
/* Adds a hold that has ended to the lock's history. */
void lock_remember(struct lock *lock, const struct lock_past *past);
struct list lock_history(const struct lock *lock); /* struct lock_past, newest first. */
/* Returns the past hold that had this token or was upgraded from it, or NULL if the history has none. */
const struct lock_past *lock_past_of(const struct lock *lock, uint64_t token);

/* --- holders --- */

/* Finds a hold by its current token or by a token that an upgrade replaced. */
bool lock_holder(struct lock *lock, uint64_t token, struct holder_row *holder);
/* Like lock_holder, for renewals: it neither loads the lock nor decodes the rest of the holder. */
struct hold_leases {
    uint64_t lease, max_hold_timer;
};
bool lock_hold_leases(struct apply *apply, struct slice name, uint64_t token, struct hold_leases *leases);
/* Iterates over the current holds in the order of their tokens. Start with 0. */
bool lock_next_holder(struct lock *lock, uint64_t after_token, struct holder_row *holder);
/* Reads the row of exactly this token, even if an upgrade has replaced the token. */
bool lock_holder_row(struct lock *lock, uint64_t token, struct holder_row *row);
void lock_put_holder(struct lock *lock, const struct holder_row *holder);
/* Stores a change that clients cannot see, so the lock's revision stays the same. */
void lock_note_holder(struct lock *lock, const struct holder_row *holder);
void lock_delete_holder(struct lock *lock, uint64_t token);
/* Returns the identity of the holder. */
struct slice lock_by(const struct lock *lock, const struct holder_row *holder);

/* --- waiters --- */

/* Iterates over the waiters in queue order. `place` is the cursor: it starts empty, and each call sets it
 * to the place of the waiter that was found. */
bool lock_next_waiter(struct lock *lock, struct slice *place, struct lock_request *waiter);
bool lock_waiter_at(struct lock *lock, struct slice place, struct lock_request *waiter);
void lock_put_waiter(struct lock *lock, const struct lock_request *waiter);
void lock_delete_waiter(struct lock *lock, const struct lock_request *waiter);
struct slice lock_place(struct apply *apply, const struct lock_request *waiter);
/* Returns the waiter's position in the queue, starting at 1, or 0 if it is not in the queue. */
uint64_t lock_position(struct lock *lock, const struct lock_request *waiter);

/* --- attachments --- */

struct slice lock_token_bytes(struct apply *apply, uint64_t token);
/* These two functions find the lease's hold of the lock and the lease's waiting request. */
bool lock_held_by(struct lock *lock, uint64_t lease, struct holder_row *holder);
bool lock_awaited_by(struct lock *lock, uint64_t lease, struct lock_request *waiter);

/* Returns the lease whose remaining time is the lock's `next_grant_in_ms`, or 0. */
uint64_t lock_former_wait(const struct lock *lock);

#endif
