/* Shows what an overdue task will be once its timer has run (background/README.md). These functions store
 * nothing, so queries can use them. task_overdue.h makes the same changes permanent. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_TASK_PREVIEW_H
#define COORDD_COORD_PRIMITIVE_QUEUE_TASK_PREVIEW_H

#include "coord/primitive/queue/queue.h"

/* Returns the task's state as task_preview shows it, or 0 if the task does not exist. */
enum task_state queue_task_state(struct apply *apply, uint64_t id);
/* Gives a copy of an overdue task the state that its timer will store. The copy must not be stored. */
void task_preview(struct apply *apply, struct task *task);

#endif
