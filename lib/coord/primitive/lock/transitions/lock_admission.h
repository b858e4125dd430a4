/* Decides whether a request can be granted now. No function here changes a lock. A request needs three things:
 * it fits beside the holders, it is first in the queue, and the entry may still grant the lock. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_ADMISSION_H
#define COORDD_COORD_PRIMITIVE_LOCK_ADMISSION_H

#include "coord/level.h"
#include "coord/thresholds.h"
#include "coord/primitive/lock/rows/lock_many_row.h"

/* Returns whether the request is compatible with the holders and former holders, and no lock delay blocks it. `without` is a hold
 * that the request would replace, or NULL. */
static inline bool lock_fits(const struct lock *lock, const struct lock_request *request,
                             const struct holder_row *without)
{
    uint64_t others = lock->row.holders - (without ? 1 : 0);
    uint64_t used = lock->row.used + lock->row.former_permits - (without ? without->permits : 0);
    if (lock->row.delay) return false;
    if (others == 0 && !lock->row.formers) return true;
    if (lock->row.formers && request->mode != lock->row.former_mode) return false;
    if (request->mode == LOCK_SEMAPHORE) return used + request->permits <= request->limit;
    return request->mode == LOCK_SHARED && (others == 0 || lock->row.mode == LOCK_SHARED);
}

/* An entry grants a lock at most once, and starts a limited number of leases. */
static inline bool lock_may_grant(const struct lock *lock)
{
    return lock->row.token < lock->apply->index && lock->apply->lease_count < thresholds.lock_grants;
}

/* Returns whether no waiter has a place before that of the request, which need not be in the queue. */
bool lock_is_first(struct lock *lock, const struct lock_request *request);
/* Returns whether the request fits and is first. */
bool lock_is_ready(struct lock *lock, const struct lock_request *request);
/* Returns why the waiter can no longer be granted anything, or 0. See waiter_ended in waiters.h. */
static inline enum outcome lock_waiter_ended(struct apply *apply, const struct lock_request *waiter)
{
    if (!rule_holds(apply, RULE_WAITS_ATTENDED)) return (enum outcome)0;
    return waiter_ended(apply, lock_waiter(waiter));
}

/* The range of locks that lock_many_choose selects for a grant: all of them, or with `any` the first that
 * is ready. lock_many_choose returns false if the request has to wait. */
struct lock_chosen {
    size_t from, to;
};
bool lock_many_choose(struct lock *locks, const struct lock_many *many, struct lock_chosen *chosen);

#endif
