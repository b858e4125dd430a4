/* Decides whether a task may run. Every task that is about to become ready passes through task_admit. A condition can
 * also fail while the task is ready, for example after the redrive of a dependency, so a dispatch calls it again.
 *
 * A passed deadline needs no check here: no overdue task is dispatched, and its timer ends it (task_overdue.h). */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_TASK_ADMIT_H
#define COORDD_COORD_PRIMITIVE_QUEUE_TASK_ADMIT_H

#include "coord/primitive/queue/queue.h"

/* Returns TASK_READY, or the state that the task must enter instead, and prepares it for that state. */
enum task_state task_admit(struct apply *apply, struct task *task);

/* Returns whether a ready task can lose its admission. */
static inline bool task_has_conditions(const struct task *task)
{
    return task->key_order || task->slot || task->on_dep_fail == DEP_FAIL_RUN;
}

#endif
