/* Deletes terminal tasks: after their retention period, above the queue's retain_max, or for a quota.
 * From level 11, only retain_dead deletes a dead task, and only an explicit retain_max deletes a result early. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_TASK_RETENTION_H
#define COORDD_COORD_PRIMITIVE_QUEUE_TASK_RETENTION_H

#include "coord/primitive/queue/queue.h"

/* Deletes a terminal task with all its rows. */
void task_forget(struct queue *queue, struct task *task);
/* Deletes the oldest tasks of a terminal state above its limit, after `added` tasks have entered it. */
void queue_forget_surplus(struct queue *queue, enum task_state state, uint64_t added);
/* Deletes a bounded number of the oldest finished tasks, to free about this many bytes. */
void task_usage_evict(struct queue *queue, uint64_t bytes);
/* Whether dead tasks stay until they are purged or redriven. */
bool queue_keeps_dead(const struct queue *queue);
/* Verifies the row's `results`. */
void queue_check_results(struct queue *queue);
/* Handles WORK_SWEEP: loads the queue, deletes its old tasks and statistics, and saves it. */
void queue_sweep(struct apply *apply, struct slice name);

#endif
