/* Builds the responses that several operations share, and those that a transition sends to a waiter. No
 * function here changes a lock. The results are allocated in the entry's arena. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_RESPONSE_H
#define COORDD_COORD_PRIMITIVE_LOCK_RESPONSE_H

#include "coord/primitive/lock/contract/lock_results.h"

/* These two functions describe a hold: to its holder for lock_grant_record, and to other clients. */
struct lock_hold_view *lock_granted(struct lock *lock, const struct holder_row *holder, uint64_t waited_ms);
struct lock_hold_view *lock_shown_hold(const struct lock *lock, const struct holder_row *row);
/* Returns a view that has only the lock's name and row. */
struct lock_view *lock_new_view(const struct lock *lock);
/* Returns the pending request to yield the lock, or NULL. */
static inline const struct yield_request *lock_yield_of(const struct lock *lock)
{
    if (!lock->row.yield_ms) return NULL;
    struct yield_request *asked = arena_alloc(lock->apply->arena, sizeof *asked);
    *asked = (struct yield_request){lock->row.yield_ms, lock->row.yield_owner, lock->row.yield_reason};
    return asked;
}

/* The "facts" are the details of an error response, for lock_held_record. `position` is that of the caller's
 * lease in the queue, or 0. */
const struct lock_view *lock_facts(struct lock *lock, uint64_t position);
/* The details include how the hold with this token ended. */
const struct lock_view *lock_facts_of_token(struct lock *lock, uint64_t token);
const struct lock_view *lock_facts_of_cycle(struct lock *lock, struct list cycle);
/* Hides the steps of the cycle that concern other locks which the reader may not read. Pass NULL if the
 * reader's rights are unknown. */
void lock_veil_cycle(const struct lock *lock, struct list cycle, const struct identity *reader);

/* Returns whether the caller owns the hold. If it does not, responds with an error. */
bool lock_is_own(const struct lock *lock, const struct holder_row *holder);
/* Responds with the error for a transaction that requests a second grant of the lock. */
void lock_refuse_second_grant(struct lock *lock);

#endif
