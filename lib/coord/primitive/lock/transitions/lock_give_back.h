/* Releases a hold, or rolls back a grant whose response was not delivered (grant_delivery.h). These functions
 * also advance the lock, and the caller saves it. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_GIVE_BACK_H
#define COORDD_COORD_PRIMITIVE_LOCK_GIVE_BACK_H

#include "coord/primitive/lock/lock.h"

/* Releases one acquisition. The hold ends when its count reaches 0. */
void lock_give_back(struct lock *lock, struct holder_row *holder, enum end_reason reason);
/* Rolls back what the request of entry `request` was granted under `token`, because its client never
 * received the response. That may be the hold, an upgrade or a reentrant acquisition. Other requests of
 * the lease that were notified keep the hold.
 *
 * Returns the lease if it no longer holds this lock, otherwise 0. The caller passes that lease to
 * lock_fail_if_deadlocked after it has rolled back all the locks of the request. */
uint64_t lock_roll_back(struct lock *lock, uint64_t token, uint64_t request);
/* Fails the lease's wait with a deadlock error if it now closes a cycle. When a hold is rolled back, a
 * wait to upgrade it becomes an ordinary wait behind other waiters, which may in turn be waiting for this
 * lease. */
void lock_fail_if_deadlocked(struct lock *lock, uint64_t lease);

#endif
