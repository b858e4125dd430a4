/* Decides whether a task that has failed or was lost is retried or dead. README.md explains how poison tasks are
 * detected. The caller then calls queue_hand_out and saves the queue. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_TASK_FAILURE_H
#define COORDD_COORD_PRIMITIVE_QUEUE_TASK_FAILURE_H

#include "coord/primitive/queue/contract/queue_finish_fields.h"

/* Ends the attempt of a claimed task whose worker has reported a failure. */
void task_fail(struct queue *queue, struct task *task, const struct failing *failing);
/* Ends the attempt of a claimed task whose worker has reported nothing. `how` is ATTEMPT_LOST or ATTEMPT_TIMEOUT. */
void task_lose(struct queue *queue, struct task *task, enum attempt_end how);
/* Makes the task dead, and ends its attempt if it is claimed. */
void task_die(struct queue *queue, struct task *task, enum dead_reason reason);

#endif
