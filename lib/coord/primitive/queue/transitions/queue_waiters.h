/* Adds and removes waiting claims, and sends the responses to all claims. The caller saves the queue. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_WAITERS_H
#define COORDD_COORD_PRIMITIVE_QUEUE_WAITERS_H

#include "coord/primitive/queue/contract/queue_claim_fields.h"
#include "coord/primitive/queue/rows/queue_waiter_row.h"

/* Ends the claims that wait in this queue alone with this outcome. */
void queue_waiters_end(struct queue *queue, enum outcome outcome);
/* Responds to the claim with `count` tasks, which must be in the arena. The grant to a claim that has
 * waited may be provisional (offer.h). */
void queue_waiter_answer(struct queue *queue, const struct queue_waiter *waiter, uint64_t lease,
                         struct claimed_task *tasks, size_t count);
/* Stores a claim on one queue, and attaches it to its lease and its node's session. */
void queue_waiter_enqueue(struct queue *queue, const struct queue_waiter *waiter);
/* Removes the claim from all of its queues. The caller responds to it. */
void queue_waiter_dequeue(struct queue *queue, const struct queue_waiter *waiter);
/* Removes the waiter and responds with this outcome. A queue.next request also learns what it had
 * finished. */
void queue_waiter_end(struct queue *queue, const struct queue_waiter *waiter, enum outcome outcome);
/* Returns the error for a waiter that has lost its rights, or 0. A queue.next that has finished tasks gets no
 * error, because its response must report them. Call this before the waiter is dequeued. */
enum outcome queue_waiter_refusal(struct apply *apply, const struct queue_waiter *waiter);

#endif
