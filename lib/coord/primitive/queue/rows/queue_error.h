/* The errors of a task's attempts.
 *
 * Every change of a task rewrites its row, so the row holds only the beginning of a *long* error, which is one
 * above QUEUE_SHORT_ERROR_MAX. The long errors of a task are numbered from 1, and stored in a ring with one
 * slot for each attempt in the history:
 *
 *     KEY_TASK_ERROR  id (number % QUEUE_ATTEMPTS_KEPT) -> the whole error */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_ERROR_H
#define COORDD_COORD_PRIMITIVE_QUEUE_ERROR_H

#include "coord/primitive/queue/queue.h"

/* Replaces the task's current error. The caller stores the task and the queue. */
void task_set_error(struct queue *queue, struct task *task, struct slice error);
/* Gives a dead-letter copy the errors of its original. Call it before task_begin. */
void task_copy_errors(struct apply *apply, struct task *copy, const struct task *original);
void task_delete_errors(struct apply *apply, uint64_t id);
/* These return whole errors for a response or an event. Do not store their results in the task's row. */
struct slice task_error(struct apply *apply, const struct task *task);
struct slice task_attempt_error(struct apply *apply, const struct task *task, const struct attempt *attempt);
struct list task_history(struct apply *apply, const struct task *task);
/* Aborts if the task's rows disagree about its errors. Returns the number of its KEY_TASK_ERROR rows. */
uint64_t task_check_errors(struct apply *apply, const struct task *task);

#endif
