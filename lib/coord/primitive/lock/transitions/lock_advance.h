/* Passes a lock to the next waiter. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_ADVANCE_H
#define COORDD_COORD_PRIMITIVE_LOCK_ADVANCE_H

#include "coord/primitive/lock/lock.h"

/* The tag of deferred work is the name of a lock to advance, or this byte and the arrival of a multi-lock
 * request to grant. No name begins with this byte. */
enum { LOCK_WORK_MANY = 0 };

/* Grants the lock to the first waiter if that waiter fits, and defers any further grant to a later entry.
 * Call it after every change that may free the lock or change the head of its queue, and then save the lock. */
void lock_advance(struct lock *lock);

#endif
