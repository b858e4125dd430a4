/* Acquires one lock. Read lock_acquire first, and then acquire_new. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_ACQUIRE_H
#define COORDD_COORD_PRIMITIVE_LOCK_ACQUIRE_H

#include "coord/primitive/lock/lock.h"

void lock_acquire(struct apply *apply, const void *arguments);
/* Predicts whether the request would only join the queue. This is the hook `queues` (operation.h). */
bool lock_acquire_queues(struct apply *apply, const void *arguments);
/* lock.hold is a stream. Its node sends lock.take, which attaches the hold to the node's session. */
void lock_hold(struct arena *arena, const void *arguments, struct watch_request *request);
void lock_take(struct apply *apply, const void *arguments);

/* lock.acquire_many shares the next two functions. */

/* Returns the owner that the request gave. If it gave none, returns the owner of the lease that it named. */
struct slice lock_owner(struct apply *apply, struct slice given, uint64_t lease);
/* Checks that the request's mode suits the lock's current use. Otherwise responds with an error and
 * returns false. */
bool lock_mode_agrees(struct lock *lock, const struct lock_request *request);

#endif
