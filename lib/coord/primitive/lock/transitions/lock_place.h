/* The remembered places of waiters that have left the queue.
 *
 * When a waiting client disconnects or its node fails, the wait ends: it is granted nothing and blocks no
 * other waiter. If the request named a lease, the client may repeat the request with that lease, perhaps
 * at another node, and then gets its old place back. The place is remembered until the wait would have
 * expired or the lease ends.
 *
 * Row: KEY_LOCK_WAITER name 0 place -> lock_request with `left` set. The row is attached to the lease and
 * has a timer for its expiry. A multi-lock request keeps this row only at its first lock, and also keeps
 * its KEY_LOCK_MANY row. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_PLACE_H
#define COORDD_COORD_PRIMITIVE_LOCK_PLACE_H

#include "coord/primitive/lock/lock.h"

/* Remembers the place of a waiter that is leaving the queue. Call it while the waiter is still attached to
 * its lease. Returns false if the waiter is an upgrade, has no live lease, or its wait has expired. */
bool lock_remember_place(struct lock *lock, const struct lock_request *waiter);
bool lock_remembered_place(struct lock *lock, uint64_t lease, struct lock_request *left);
void lock_forget_place(struct lock *lock, const struct lock_request *left);

#endif
