/* The behavior of locks at old cluster feature levels. See README.md before you change anything. */
#include "coord/legacy/legacy.h"

#include "coord/level.h"
#include "coord/primitive/lock/rows/lock_row.h"

bool lock_waiter_is_leaving_below_2(struct lock *lock, const struct lock_request *waiter)
{
    struct lease_row row;
    uint64_t lease = waiter->on_session ? waiter->origin : waiter->lease;
    return lease && !lease_get(lock->apply, lease, &row);
}

bool lock_fit_together_below_3(struct lock *lock, struct slice place, const struct lock_request *waiter,
                               size_t *pairs, size_t pairs_max)
{
    struct lock_request other;
    uint64_t permits = waiter->permits;
    if (!rule_holds(lock->apply, RULE_DEADLOCK_COMPATIBLE) || waiter->mode == LOCK_EXCLUSIVE) return false;
    for (struct slice at = {0}; lock_next_waiter(lock, &at, &other) && slice_compare(at, place) < 0;) {
        permits += other.permits;
        if (other.many || other.mode != waiter->mode || (*pairs)++ >= pairs_max) return false;
    }
    return waiter->mode == LOCK_SHARED || permits <= lock->row.limit;
}
