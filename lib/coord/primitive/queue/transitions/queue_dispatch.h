/* Dispatches ready tasks to claims. Each task goes to the claim whose worker holds the fewest tasks of this queue,
 * and among those to the oldest claim. The caller saves the queue.
 *
 * Waiting claims are read in order of arrival, a few at a time, and the next ones only when all of those are
 * full. An entry does a bounded part of this work and defers the rest.
 *
 * Read queue_share first, and then share_round. A "share" is one claim with the tasks that it has received so far.
 * An "offer" is the next task to dispatch, and not a provisional grant as in offer.h. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_DISPATCH_H
#define COORDD_COORD_PRIMITIVE_QUEUE_DISPATCH_H

#include "coord/primitive/queue/rows/queue_waiter_row.h"

enum share_end {
    SHARE_DONE,  /* No task can be dispatched, or no claim is waiting. */
    SHARE_RATE,  /* The queue's rate limit allows no more for now. */
    SHARE_LATER, /* More can be dispatched, but only by a later entry. */
};

/* Dispatches the available tasks to the waiting claims. Call it just before queue_save whenever a task may
 * have become ready. */
void queue_hand_out(struct queue *queue);
/* Returns how many tasks a claim may add to the lease, in a queue that has `claimed` claimed tasks. */
uint64_t queue_lease_room(struct apply *apply, uint64_t lease, uint64_t claimed);
/* Dispatches tasks to the waiting claims and to `waiter`, which is a new claim or NULL. Sets *served if
 * the new claim got tasks and its response. */
enum share_end queue_share(struct queue *queue, const struct queue_waiter *waiter, bool *served);
/* Sets a timer or defers work, as `end` requires, so that the waiting claims are served later. */
void queue_share_later(struct queue *queue, enum share_end end);
/* Call this before an attempt ends. If the task is a suspect, claims on the same lease that wait in other
 * queues may now take a suspect, so those queues dispatch again. */
void queue_suspect_ends(struct queue *queue, const struct task *task);

#endif
