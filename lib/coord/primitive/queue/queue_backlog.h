/* What operations must know about background work that has not reached a task yet (background/README.md).
 *
 *     KEY_QUEUE_PASS 'd' task  -> empty; the task is done, and not all of its dependents have been visited
 *     KEY_QUEUE_PASS 'n' queue -> order id of the last ready task to which new limits have been applied */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_BACKLOG_H
#define COORDD_COORD_PRIMITIVE_QUEUE_BACKLOG_H

#include "coord/background/due.h"
#include "coord/background/timer_line.h"
#include "coord/primitive/queue/queue.h"

/* --- queue_timers.c --- */

/* Whether the task or its claim has ended by its ttl, deadline, timeout or grace period. */
static inline bool task_is_overdue(struct apply *apply, const struct task *task)
{
    return task->timer_ms &&
           due_has_passed(apply, task->state == TASK_SCHEDULED ? task->deadline_ms : task->timer_ms);
}
/* Gives a copy of an overdue task the state that its timer will store. The copy must not be stored. */
void task_preview(struct apply *apply, struct task *task);
/* Does the work of the task's timer while it is overdue. Returns false if it was not. */
bool task_end_if_overdue(struct queue *queue, struct task *task);
/* The same for a task that need not exist. No queue may be loaded. */
void task_catch_up(struct apply *apply, struct slice queue_name, uint64_t id);

/* --- queue_state.c --- */

/* Returns the state for a task that may start now. If an older task of its group may be due to start, that is
 * TASK_SCHEDULED, and the task's start is set so that it follows the due timers. */
enum task_state task_start_in_order(struct queue *queue, struct task *task);

/* --- queue_finish.c --- */

/* The part of task_preview for a claim that has timed out. */
void task_preview_timeout(struct apply *apply, struct task *task);

/* --- queue_dependencies.c --- */

/* Whether the task is blocked, and will be cancelled because one of its parents has failed. */
bool task_is_doomed(struct apply *apply, const struct task *task);

/* --- queue_renew.c --- */

/* While row.renews is set, returns whether the new limits hold for this ready task and for all claimed ones. */
bool queue_limits_cover(const struct queue *queue, const struct task *task);

#endif
