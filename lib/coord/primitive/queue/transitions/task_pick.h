/* Selects the task that a queue dispatches next. */
#ifndef COORDD_COORD_PRIMITIVE_TASK_PICK_H
#define COORDD_COORD_PRIMITIVE_TASK_PICK_H

#include "coord/primitive/queue/queue.h"

struct task_pick {
    struct task task;
    bool suspect; /* The result of task_is_suspect. */
};

/* Finds the first ready task that this entry may dispatch, or the task of the group whose turn it is. It inspects a bounded
 * number of tasks, and skips these:
 *
 * - suspects, if `without_suspects` is set. The queue's row records them, so the caller must save it.
 * - a task that this entry has already dispatched, because the entry's index is the task's token.
 * - an overdue task. Its timer dispatches again.
 *
 * It stops at a task that does not have the queue's new limits yet, because applying them dispatches again.
 * If it returns false, *later says whether the caller must defer another search. */
bool task_pick_next(struct queue *queue, bool without_suspects, struct task_pick *pick, bool *later);

#endif
