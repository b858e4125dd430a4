/* Every change of a task's state goes through these functions. They maintain the indexes, counts, slots
 * and timer, store the task and emit the event. They also count enqueued, claimed, done and dead tasks,
 * with wait and run times. The caller counts anything else and saves the queue.
 *
 * Before a task enters TASK_SCHEDULED, the caller sets not_before_ms. Before TASK_CLAIMED, it sets token,
 * lease, worker, claimed_ms and attempts. Other changes need no preparation. A task that leaves
 * TASK_CLAIMED is detached from its lease. Instead of TASK_READY, a task enters the state that task_admit chooses. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_STATE_H
#define COORDD_COORD_PRIMITIVE_QUEUE_STATE_H

#include "coord/primitive/queue/queue.h"

/* Stores a new task, which must have its ID. */
void task_begin(struct queue *queue, struct task *task, const struct task_body *body, enum task_state state);
/* Moves an existing task to another state. */
void task_enter(struct queue *queue, struct task *task, enum task_state state);
/* Moves an unclaimed task that was replaced to another state and group. It keeps no slot of a lane. */
void task_begin_again(struct queue *queue, struct task *task, struct slice group, enum task_state state);
/* Returns true if a task that is about to be dispatched must not run now. It has then left KEY_READY. */
bool task_hold_back(struct queue *queue, struct task *task);
/* Returns a claimed task to its old position among the ready tasks. It keeps its rank, slots and age. */
void task_return(struct queue *queue, struct task *task);
/* Updates the row and the timer of a task that has changed within its state. */
void task_store(struct queue *queue, struct task *task);
/* Returns the state for a task that may start now. If an older task of its group may be due to start, that is
 * TASK_SCHEDULED, and the task's start is set so that it follows the due timers. */
enum task_state task_start_in_order(struct queue *queue, struct task *task);

#endif
