/* Searches for a deadlock before a request waits or bypasses the queue. The search changes nothing. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_DEADLOCK_H
#define COORDD_COORD_PRIMITIVE_LOCK_DEADLOCK_H

#include "coord/primitive/lock/lock.h"

/* The locks that the caller has loaded and not yet saved. If `gets` is set, that request is about to be
 * granted the first of them ahead of the queue. Otherwise the request waits. */
struct loaded_locks {
    struct lock *locks;
    size_t count;
    const struct lock_request *gets;
};
/* Returns whether the request would wait for itself, and if so fills `cycle` with struct lock_cycle_step.
 * The request must already be in its queues or be about to be granted a lock. Only a request that names a
 * lease or several locks can be part of a cycle. */
bool lock_closes_cycle(struct apply *apply, const struct lock_request *request,
                       const struct loaded_locks *hand, struct list *cycle);

#endif
