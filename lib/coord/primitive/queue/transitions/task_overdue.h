/* Does the work of a task's timer. An operation does that itself if it finds an overdue task, because the timer
 * may be behind a backlog (background/README.md). */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_TASK_OVERDUE_H
#define COORDD_COORD_PRIMITIVE_QUEUE_TASK_OVERDUE_H

#include "coord/primitive/queue/queue.h"

/* Loads the task's queue, and cancels the task unless it is terminal. A claimed task gets the default grace period. */
void queue_cancel_task(struct apply *apply, uint64_t id, struct slice reason);
/* Does the work of the task's timer while it is overdue. Returns false if it was not. */
bool task_end_if_overdue(struct queue *queue, struct task *task);
/* The same for a task that need not exist. No queue may be loaded. */
void task_catch_up(struct apply *apply, struct slice queue_name, uint64_t id);
/* Does the work of the task's timer, which must be due. */
void task_run_timer(struct queue *queue, struct task *task);
/* Handles a worker's report on an attempt whose claim has ended, or is overdue. Returns true if the queue has changed. */
bool task_worker_stopped(struct queue *queue, uint64_t id, uint64_t token);

#endif
