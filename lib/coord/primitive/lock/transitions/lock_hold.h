/* Begins and ends holds. Every grant goes through lock_grant, and every hold ends in lock_end_holder. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_HOLD_H
#define COORDD_COORD_PRIMITIVE_LOCK_HOLD_H

#include "coord/primitive/lock/lock.h"

/* Creates the hold, attaches it to its lease, emits the event and responds to the request of entry
 * request->answer_index. The caller has checked lock_fits and lock_may_grant. It dequeues a waiter only after
 * this call, because the wait may be the last attachment that keeps the lease alive. */
void lock_grant(struct lock *lock, const struct lock_request *request);
/* Deletes the hold, adds it to the history, emits the event, and starts a lock delay if the hold calls for
 * one. `detail` is the reason that an operator gave. The caller continues with lock_advance. */
void lock_end_holder(struct lock *lock, const struct holder_row *holder, enum end_reason reason,
                     struct slice detail);
/* Predicts the session that gets an offer if one hold of the lock is released. Returns 0 for none. */
uint64_t lock_successor(struct apply *apply, struct slice name);

#endif
