/* The bytes of tasks. A queue's `bytes` is the sum of the `bytes` of its tasks. A task from before level 6 has 0
 * until the migration has reached it. The caller stores the task and the queue.
 *
 * Done, cancelled and expired tasks are evictable. Dead tasks are not, because they can be redriven. An eviction
 * that finds a task with dependants pins it: the task counts like a live one until they have finished.
 * In a queue with an explicit retention, the same tasks are retained instead (storage_quota.h). */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_TASK_USAGE_H
#define COORDD_COORD_PRIMITIVE_QUEUE_TASK_USAGE_H

#include "coord/primitive/queue/queue.h"

static inline bool task_usage_retains(const struct queue *queue)
{
    return queue->row.retains_done || queue->row.retains_cancelled;
}

static inline void task_usage_mark_saved(struct queue *queue)
{
    queue->saved_bytes = queue->row.bytes;
    queue->saved_retained = task_usage_retains(queue) ? queue->row.evictable : 0;
    queue->saved_evictable = queue->row.evictable - queue->saved_retained;
    queue->saved_settings = queue->row.config || queue->row.paused || queue->row.draining;
}
/* Returns the size of the stored queue. From level 7, an empty queue with settings has a size too. */
uint64_t task_usage_saved_bytes(const struct queue *queue, bool level_6);

/* Returns false and sets `detail` if the task would exceed a quota. `replaced` is NULL for a new task. */
bool task_usage_admits(struct queue *queue, const struct task_spec *spec, const struct task *replaced,
                       struct slice *detail);
bool task_usage_exceeds_quota(struct queue *queue);
void task_usage_set_body(struct queue *queue, struct task *task, const struct task_body *body);
void task_usage_add_result(struct queue *queue, struct task *task, struct slice result);
void task_usage_set_errors(struct queue *queue, struct task *task, uint64_t bytes);
void task_usage_remove(struct queue *queue, struct task *task);
/* Counts the changes since the queue was loaded or saved against its quota. */
void task_usage_save(struct queue *queue);

/* Updates `evictable` after a change of state. */
void task_usage_classify(struct queue *queue, struct task *task);
/* Deletes a bounded number of the oldest finished tasks, to free about this many bytes. */
void task_usage_evict(struct queue *queue, uint64_t bytes);
/* Call this when a task has lost its last dependant. Its queue may be loaded, so the work is deferred. */
void task_usage_unpin(struct apply *apply, const struct task *task);
void task_usage_unpin_deferred(struct apply *apply, struct slice rest);

void task_usage_begin_migration(struct apply *apply);
/* Counts a bounded number of tasks, from the ID in `position` on. */
void task_usage_migrate(struct apply *apply, struct slice position);
bool task_usage_is_complete(struct rows *rows);
void task_usage_check(struct apply *apply);

#endif
