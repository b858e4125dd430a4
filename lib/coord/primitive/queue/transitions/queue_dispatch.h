/* Dispatches ready tasks to claims: task_pick.h selects a task, queue_shares.h selects its claim, and this module gives
 * the task to that claim. An entry does a bounded part of this work and defers the rest. The caller saves the queue. */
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
/* Dispatches tasks to the waiting claims and to `waiter`, which is a new claim or NULL. Sets *served if
 * the new claim got tasks and its response. */
enum share_end queue_share(struct queue *queue, const struct queue_waiter *waiter, bool *served);
/* Sets a timer or defers work, as `end` requires, so that the waiting claims are served later. */
void queue_share_later(struct queue *queue, enum share_end end);

#endif
