/* Claims on several queues.
 *
 * Such a claim gets the tasks of only one queue, so its grant is that of an ordinary claim. While it waits, it
 * has an ordinary KEY_QUEUE_WAITER row in each queue, and an attachment for each on the lease that it named. Its
 * wait and its node's session use the tag of the first queue.
 *
 * The queue that serves the claim removes it from all of them. Another of these queues may be loaded at that
 * moment, as when its dead task enters a dead-letter queue, so the claim is not counted in their own rows:
 *
 *     KEY_CLAIM_ANY  'n' queue -> the number of such claims that wait in the queue
 *     KEY_CLAIM_ANY  'q' place -> the queues of a waiting claim */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_CLAIM_ANY_ROW_H
#define COORDD_COORD_PRIMITIVE_QUEUE_CLAIM_ANY_ROW_H

#include "coord/primitive/queue/rows/queue_waiter_row.h"

enum { CLAIM_ANY_MOVED_QUEUE = 1024 }; /* The bytes that each queue of a claim counts as (coord/budget.h). */

/* Removes a waiting claim from all of its queues, without loading them. */
void claim_any_dequeue(struct apply *apply, const struct queue_waiter *waiter);
/* Returns the names (struct slice) of the queues in which the claim waits. */
struct list claim_any_queues(struct apply *apply, const struct queue_waiter *waiter);
uint64_t claim_any_count(struct apply *apply, struct slice queue);
/* Stores the queues of a claim that begins to wait. The caller adds the claim to each queue. */
void claim_any_store(struct apply *apply, const struct queue_waiter *waiter, struct list queues);
/* Aborts if the rows above disagree with each other or with the waiters' rows. */
void claim_any_check(struct apply *apply);
void claim_any_set_count(struct apply *apply, struct slice queue, uint64_t count);

#endif
