#include "coord/primitive/lock/transitions/lock_advance.h"

#include "base/check.h"
#include "coord/background/work_turns.h"
#include "coord/legacy/legacy.h"
#include "coord/level.h"
#include "coord/thresholds.h"
#include "coord/primitive/lock/rows/lock_many_row.h"
#include "coord/primitive/lock/rows/lock_row.h"
#include "coord/primitive/lock/transitions/lock_admission.h"
#include "coord/primitive/lock/transitions/lock_hold.h"
#include "coord/primitive/lock/transitions/lock_queue.h"

static void defer_rest(struct lock *lock)
{
    if (lock->row.deferred) return;
    lock->row.deferred = lock->changed = true;
    work_defer_grant(lock->apply, LOCK_CODE, lock->name, WORK_SHARES_ENTRY);
}

/* The loaded lock is available to its first waiter, which is a multi-lock request. If the other locks are
 * available too, deferred work grants them, at a point where none of them is loaded. */
static void wake_many(struct lock *lock, const struct lock_request *waiter)
{
    struct apply *apply = lock->apply;
    struct lock_many many;
    CHECK(lock_many_get(apply, waiter->arrived, &many));
    if (many.deferred) return;
    bool leaves = lock_waiter_ended(apply, many.request); /* Its removal is deferred too. */
    for (size_t i = 0; i < many.names.count && !many.any && !leaves; i++) {
        struct lock other;
        if (slice_equal(lock_many_name(&many, i), lock->name)) continue;
        lock_load(&other, apply, lock_many_name(&many, i));
        if (!lock_is_ready(&other, many.request)) return;
    }
    many.deferred = true;
    lock_many_put(apply, &many);
    struct key what = {.size = 0};
    key_byte(&what, LOCK_WORK_MANY);
    key_number(&what, waiter->arrived);
    work_defer_grant(apply, LOCK_CODE, key_slice(&what), WORK_NEEDS_ENTRY);
}

/* Finds the first waiter that can still be granted the lock, and removes the ended waiters before it. */
static bool first_waiter(struct lock *lock, struct lock_request *first)
{
    for (uint32_t left = 0; lock->row.waiters; left++) {
        struct slice place = {0};
        CHECK(lock_next_waiter(lock, &place, first));
        enum outcome ended = first->many ? (enum outcome)0 : lock_waiter_ended(lock->apply, first);
        if (!ended) return true;
        if (left == thresholds.lock_leavers) break;
        lock_leave(lock, first, ended);
    }
    if (lock->row.waiters) defer_rest(lock);
    return false;
}

static bool first_grantable(struct lock *lock, struct lock_request *first)
{
    struct holder_row replaced;
    if (!first_waiter(lock, first)) return false;
    if (!rule_holds(lock->apply, RULE_WAITS_ATTENDED) && lock_waiter_is_leaving_below_2(lock, first))
        return false;
    if (first->upgrades) CHECK(lock_holder_row(lock, first->upgrades, &replaced));
    return lock_fits(lock, first, first->upgrades ? &replaced : NULL);
}

void lock_advance(struct lock *lock)
{
    struct lock_request first;
    if (!lock->row.waiters || !first_grantable(lock, &first)) return;
    if (!first.many && lock_may_grant(lock)) {
        lock_grant(lock, &first);
        lock_dequeue(lock, &first); /* The order matters; see lock_grant. */
        if (!first_grantable(lock, &first)) return;
    }
    if (first.many)
        wake_many(lock, &first);
    else
        defer_rest(lock);
}
