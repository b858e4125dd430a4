/* Adds waiters to a lock's queue and removes them. No function here grants the lock, so the caller continues
 * with lock_advance. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_QUEUE_H
#define COORDD_COORD_PRIMITIVE_LOCK_QUEUE_H

#include "coord/primitive/lock/transitions/lock_admission.h"

/* These two functions also attach or detach the waiter (waiters.h). They send no response. */
void lock_enqueue(struct lock *lock, const struct lock_request *request);
void lock_dequeue(struct lock *lock, const struct lock_request *waiter);
/* Ends a wait without a grant, and responds with `outcome`. OUTCOME_NOTHING means that no client is listening.
 * If the client or its node has disconnected, the waiter's place is remembered (lock_place.h). */
void lock_leave(struct lock *lock, const struct lock_request *waiter, enum outcome outcome);
/* The hold with this token has ended. A request that waits to upgrade it fails, or becomes an ordinary waiter
 * if the hold was rolled back. */
void lock_end_upgrade(struct lock *lock, uint64_t token, enum end_reason reason);
/* Transfers one waiter's row to the current request, which is a retry. The lock's own row does not change. */
void lock_move_waiter(struct lock *lock, struct lock_request waiter, uint64_t wait_ms);
/* Returns the entry time at which a wait that begins now expires, or 0 if there is no wait or at level 1. */
uint64_t lock_wait_until(const struct apply *apply, uint64_t wait_ms);

#endif
