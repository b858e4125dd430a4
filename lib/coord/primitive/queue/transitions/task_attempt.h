/* The ends of an attempt that cannot make the task dead: completion, release and cancellation. task_failure.h has
 * the others. The caller then calls queue_hand_out and saves the queue. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_TASK_ATTEMPT_H
#define COORDD_COORD_PRIMITIVE_QUEUE_TASK_ATTEMPT_H

#include "coord/primitive/queue/queue.h"

/* Finds the task with this ID in the queue, if it is claimed with this token. Otherwise returns false and
 * sets *refused to OUTCOME_TASK_NOT_FOUND, OUTCOME_CLAIM_LOST, OUTCOME_FORBIDDEN (the lease is not the
 * caller's) or OUTCOME_OK (the task was already completed with this token). */
bool claim_of(struct queue *queue, struct slice id, uint64_t token, struct task *task, enum outcome *refused);
/* Marks a claimed task as done, and stores its result. */
void task_complete(struct queue *queue, struct task *task, struct slice result, bool truncated);
/* Returns a claimed task to the queue without counting a failure. */
void task_release(struct queue *queue, struct task *task, uint64_t delay_ms);
/* Rolls back a claim whose response was never delivered. Only the task's history records the attempt. */
void task_put_back(struct queue *queue, struct task *task);
/* Cancels the task immediately, with its attempt if it is claimed. */
void task_cancel(struct queue *queue, struct task *task, struct slice reason);
/* Asks the task's worker to stop within grace_ms. If the task is not claimed or grace_ms is 0, cancels the
 * task and its attempt immediately. */
void task_ask_to_cancel(struct queue *queue, struct task *task, struct slice reason, uint64_t grace_ms);
/* Records the end of a claimed task's attempt. The caller must then change the task's state. */
void task_end_attempt(struct queue *queue, struct task *task, enum attempt_end end, struct slice error);
/* Makes a task ready or scheduled after task_end_attempt. The rate of its group can lengthen the delay. */
void task_retry_after(struct queue *queue, struct task *task, uint64_t delay_ms);
/* Releases a task whose lease was revoked. It keeps its position, unless the rate of a lane delays it. */
void task_leave(struct queue *queue, struct task *task);

#endif
