/* A lock delay keeps a lock unavailable after a hold has ended. It is a lease that is never renewed.
 *
 * A cooldown is a lock delay that begins with a release. A lease ends 1% late, and much later after a
 * restart, which would make a daily job miss its next run. A cooldown protects no running work, so a timer
 * in entry time ends it punctually. Only an exclusive hold can start one, so it never merges with the delay
 * of another holder. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_DELAY_H
#define COORDD_COORD_PRIMITIVE_LOCK_DELAY_H

#include "coord/primitive/lock/lock.h"

void lock_delay_start(struct lock *lock, uint64_t delay_ms, bool cooldown);
/* These two functions end the delay: because its lease has ended, or early for lock.break, which may also
 * find none. The caller then advances and saves the lock. */
void lock_delay_expired(struct lock *lock, uint64_t lease);
void lock_delay_break(struct lock *lock);

/* Returns whether the timer of a cooldown is due, but has not run. */
bool lock_cooldown_has_passed(struct lock *lock);
/* Ends the cooldown if its time has passed, and then returns true. The caller must load the lock again. */
bool lock_cooldown_catch_up(struct lock *lock);
/* Runs the timer, whose tag ends with `lease_bytes`. The lock must not be loaded. */
void lock_cooldown_due(struct apply *apply, struct slice lease_bytes);

#endif
