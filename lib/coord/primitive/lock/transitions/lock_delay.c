#include "coord/primitive/lock/transitions/lock_delay.h"

#include "base/check.h"
#include "coord/background/due.h"
#include "coord/level.h"
#include "coord/primitive/lock/contract/lock_events.h"
#include "coord/primitive/lock/rows/lock_row.h"
#include "coord/primitive/lock/transitions/lock_emit.h"

static struct slice timer_tag(struct lock *lock)
{
    return object_tag(lock->apply, lock->name, LOCK_TAG_DELAY,
                      lock_token_bytes(lock->apply, lock->row.delay));
}

static void cancel_cooldown(struct lock *lock)
{
    struct lease_row delay;
    if (lease_get(lock->apply, lock->row.delay, &delay))
        timer_clear(lock->apply, delay.created_ms + delay.ttl_ms, LOCK_CODE, timer_tag(lock));
}

/* If a delay is already running, the longer of the two starts again from now. */
static void start_lease(struct lock *lock, uint64_t delay_ms)
{
    struct apply *apply = lock->apply;
    struct slice what = object_tag(apply, lock->name, LOCK_TAG_DELAY, slice_of(NULL, 0));
    struct lease_row running;
    uint64_t before = lock->row.delay;
    if (before && lease_get(apply, before, &running) && running.ttl_ms > delay_ms) delay_ms = running.ttl_ms;
    lock->row.delay = lease_start(apply, LEASE_DELAY, delay_ms, SLICE("lock-delay"), slice_of(NULL, 0));
    lease_attach(apply, lock->row.delay, LOCK_CODE, what);
    if (before) lease_detach(apply, before, LOCK_CODE, what);
}

void lock_delay_start(struct lock *lock, uint64_t delay_ms, bool cooldown)
{
    start_lease(lock, delay_ms);
    if (!cooldown) return;
    CHECK(!lock->row.holders);
    timer_set(lock->apply, lock->apply->time_ms + delay_ms, LOCK_CODE, timer_tag(lock));
}

void lock_delay_expired(struct lock *lock, uint64_t lease)
{
    CHECK(lock->row.delay == lease);
    lock->row.delay = 0;
    lock->changed = true;
    lock_emit(lock, LOCK_DELAY_OVER, NULL);
}

void lock_delay_break(struct lock *lock)
{
    uint64_t delay = lock->row.delay;
    if (delay) cancel_cooldown(lock);
    lock->row.delay = 0;
    lock->changed = true;
    if (!delay) return;
    lease_detach(lock->apply, delay, LOCK_CODE,
                 object_tag(lock->apply, lock->name, LOCK_TAG_DELAY, slice_of(NULL, 0)));
    lock_emit(lock, LOCK_DELAY_OVER, NULL);
}

bool lock_cooldown_has_passed(struct lock *lock)
{
    struct apply *apply = lock->apply;
    struct lease_row delay;
    if (!lock->row.delay || !rule_holds(apply, RULE_DUE_SETTLED) ||
        !lease_get(apply, lock->row.delay, &delay))
        return false;
    uint64_t end_ms = delay.created_ms + delay.ttl_ms;
    struct key timer = key_tagged(KEY_TIMER, end_ms, LOCK_CODE, timer_tag(lock));
    /* Any other lock delay has no timer, and ends only with its lease. */
    return due_has_passed(apply, end_ms) && rows_has(apply->rows, key_slice(&timer));
}

bool lock_cooldown_catch_up(struct lock *lock)
{
    if (!lock_cooldown_has_passed(lock)) return false;
    cancel_cooldown(lock);
    lease_end(lock->apply, lock->row.delay, END_EXPIRED);
    return true;
}

void lock_cooldown_due(struct apply *apply, struct slice lease_bytes)
{
    uint64_t lease;
    struct lease_row delay;
    CHECK(take_u64be(&lease_bytes, &lease));
    if (lease_get(apply, lease, &delay)) lease_end(apply, lease, END_EXPIRED);
}
