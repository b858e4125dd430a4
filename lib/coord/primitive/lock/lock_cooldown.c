/* A cooldown is a lock delay that begins with a release.
 *
 * The lease of a lock delay ends 1% late, and much later after a restart, which would make a daily job miss
 * its next run. A cooldown protects no running work, so a timer in entry time ends it punctually. Only an
 * exclusive hold can start one, so it never merges with the delay of another holder. */
#include "coord/primitive/lock/lock.h"

#include "base/check.h"
#include "coord/background/due.h"
#include "coord/level.h"

static struct slice timer_tag(struct lock *lock)
{
    return object_tag(lock->apply, lock->name, LOCK_TAG_DELAY,
                      lock_token_bytes(lock->apply, lock->row.delay));
}

bool lock_cooldown_allowed(struct lock *lock, const struct holder_row *holder)
{
    if (holder->mode == LOCK_EXCLUSIVE && holder->count == 1) return true;
    return apply_invalid(lock->apply,
                         SLICE("cooldown applies only to the final release of an exclusive hold; omit it"));
}

void lock_cooldown_start(struct lock *lock, uint64_t cooldown_ms)
{
    CHECK(lock->row.delay && !lock->row.holders);
    timer_set(lock->apply, lock->apply->time_ms + cooldown_ms, LOCK_CODE, timer_tag(lock));
}

void lock_cooldown_cancel(struct lock *lock)
{
    struct lease_row delay;
    if (lease_get(lock->apply, lock->row.delay, &delay))
        timer_clear(lock->apply, delay.created_ms + delay.ttl_ms, LOCK_CODE, timer_tag(lock));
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
    lock_cooldown_cancel(lock);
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
