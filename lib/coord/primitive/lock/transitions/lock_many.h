/* Queues, grants and ends requests for several locks: all of them, or the first that is available.
 *
 * A request that waits has one lock_many row, and a waiter at the same place in the queue of each lock. It
 * holds nothing while it waits, but later waiters stay behind it, so it does not starve. All queues order
 * their places alike, so such requests cannot block each other in a cycle.
 *
 * Invariants:
 * 1. A lock_many row and its waiters exist together.
 * 2. If the request could be granted, that grant has been deferred.
 * 3. Its lease holds none of its locks. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_MANY_H
#define COORDD_COORD_PRIMITIVE_LOCK_MANY_H

#include "coord/primitive/lock/contract/lock_results.h"
#include "coord/primitive/lock/rows/lock_many_row.h"
#include "coord/primitive/lock/transitions/lock_admission.h"

/* Grants the chosen locks with one token and one lease, and responds. The caller saves `locks`. */
void lock_many_grant(struct apply *apply, struct lock *locks, const struct lock_many *many,
                     struct lock_chosen chosen);
/* Responds with a grant, if a client is listening. */
void lock_many_answer(struct apply *apply, const struct lock_many *many, uint64_t lease,
                      uint64_t max_hold_timer, struct lock_granted_item *items, size_t count);

/* The remaining functions load the locks themselves. Save before the call, and load again after it. */

/* Adds the request to the queue of each lock. If its row and waiters already exist, they are overwritten. */
void lock_many_wait(struct apply *apply, const struct lock_many *many);
/* Lets each of the locks serve its next waiter. */
void lock_many_advance(struct apply *apply, const struct lock_many *many);
/* Returns the error details (lock_facts) of the first lock that blocks the request. */
const void *lock_many_in_the_way(struct apply *apply, const struct lock_many *many, uint64_t position);
/* Ends the wait without a grant. It sends no response for OUTCOME_NOTHING (the client has disconnected) or
 * OUTCOME_DEADLOCK (the caller responds). */
void lock_many_end(struct apply *apply, uint64_t arrived, enum outcome outcome);
/* These do the work of the hooks with the same names (operations/lock_hooks.h) for a multi-lock request. */
void lock_many_deferred(struct apply *apply, uint64_t arrived);
void lock_many_wait_ended(struct apply *apply, uint64_t arrived, uint64_t index, enum end_reason reason);
void lock_many_wait_moved(struct apply *apply, uint64_t arrived, struct slice tag, uint64_t wait_ms);

#endif
