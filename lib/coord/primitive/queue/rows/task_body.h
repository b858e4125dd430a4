/* The large rows of a task, which are its body and its result. Deleting them is deferred if the entry has
 * exceeded its budget (coord/budget.h). */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_TASK_BODY_H
#define COORDD_COORD_PRIMITIVE_QUEUE_TASK_BODY_H

#include "coord/primitive/queue/queue.h"

extern const struct record task_body_record;

void task_body(struct apply *apply, const struct task *task, struct task_body *body);
/* Returns the result in the arena, or an empty slice if there is none. */
struct slice task_result(struct apply *apply, uint64_t id);
static inline bool result_is_null(struct slice result)
{
    return !result.size || slice_is(result, "null");
}
/* Like task_body, but does not copy the content, which is valid only until the next put or delete. */
void task_body_peek(struct apply *apply, const struct task *task, struct task_body *body);
/* Returns the name of the schedule in the task's origin, or an empty slice. */
struct slice task_schedule_of(struct apply *apply, const struct task *task);
/* Deletes the body, the result and the long errors of a task that is being deleted, or defers that. */
void task_delete_contents(struct apply *apply, const struct task *task);
void task_contents_deferred(struct apply *apply, struct slice rest); /* Handles WORK_CONTENTS. */
/* Counts the rows of this kind that WORK_CONTENTS will delete. */
uint64_t task_contents_left(struct rows *rows, enum key_kind kind);
/* Overwrites the body. The caller stores the task. */
void task_put_body(struct apply *apply, struct task *task, const struct task_body *body);
/* The result must not be empty. */
void task_put_result(struct apply *apply, uint64_t id, struct slice result);

#endif
