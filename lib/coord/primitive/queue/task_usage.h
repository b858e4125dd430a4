/* The bytes of tasks. A queue's `bytes` is the sum of the `bytes` of its tasks. A task from before level 6 has 0
 * until the migration has reached it. The caller stores the task and the queue. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_TASK_USAGE_H
#define COORDD_COORD_PRIMITIVE_QUEUE_TASK_USAGE_H

#include "coord/primitive/queue/queue.h"

/* Returns false and sets `detail` if the task would exceed a quota. `replaced` is NULL for a new task. */
bool task_usage_admits(struct queue *queue, const struct task_spec *spec, const struct task *replaced,
                       struct slice *detail);
bool task_usage_has_quota(struct queue *queue);
bool task_usage_exceeds_quota(struct queue *queue);
void task_usage_set_body(struct queue *queue, struct task *task, const struct task_body *body);
void task_usage_add_result(struct queue *queue, struct task *task, struct slice result);
void task_usage_set_errors(struct queue *queue, struct task *task, uint64_t bytes);
void task_usage_remove(struct queue *queue, struct task *task);
/* Counts the changes since the queue was loaded or saved against its quota. */
void task_usage_save(struct queue *queue);

void task_usage_begin_migration(struct apply *apply);
/* Counts a bounded number of tasks, from the ID in `position` on. */
void task_usage_migrate(struct apply *apply, struct slice position);
bool task_usage_is_complete(struct rows *rows);
void task_usage_check(struct apply *apply);

#endif
