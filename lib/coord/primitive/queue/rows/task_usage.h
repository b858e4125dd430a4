/* The bytes of tasks. A queue's `bytes` is the sum of the `bytes` of its tasks. A task from before level 6 has 0
 * until the migration has reached it. The caller stores the task and the queue.
 *
 * Done, cancelled and expired tasks are evictable. Dead tasks are not, because they can be redriven. An eviction
 * that finds a task with dependants pins it: the task counts like a live one until they have finished.
 * Those with a result, and all in a queue with an explicit retention, are retained instead (storage_quota.h). */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_TASK_USAGE_H
#define COORDD_COORD_PRIMITIVE_QUEUE_TASK_USAGE_H

#include "coord/primitive/queue/queue.h"

enum { TASK_BASE_BYTES = 128, GROUP_SETTINGS_BYTES = 256 };

/* Returns what a quota counts for the queue's tasks and for the settings of its groups. */
static inline uint64_t task_usage_bytes(const struct queue *queue)
{
    return queue->row.bytes + queue->row.set_groups * GROUP_SETTINGS_BYTES;
}

static inline bool task_usage_retains(const struct queue *queue)
{
    return queue->row.retains_done || queue->row.retains_cancelled;
}

static inline void task_usage_mark_saved(struct queue *queue)
{
    queue->saved_bytes = task_usage_bytes(queue);
    queue->saved_retained = task_usage_retains(queue) ? queue->row.evictable : queue->row.result_bytes;
    queue->saved_evictable = queue->row.evictable - queue->saved_retained;
    queue->saved_settings = queue->row.config || queue->row.paused || queue->row.draining;
}

/* Returns the size of the stored queue. From level 7, an empty queue with settings has a size too. */
uint64_t task_usage_saved_bytes(const struct queue *queue, bool level_6);
/* Returns false and sets `detail` if the task would exceed a quota. `replaced` is NULL for a new task. */
bool task_usage_admits(struct queue *queue, const struct task_spec *spec, const struct task *replaced,
                       struct slice *detail);
/* The same for the first setting of a task group. */
bool task_usage_admits_group(struct queue *queue, struct slice *detail);
bool task_usage_exceeds_quota(struct queue *queue);
void task_usage_set_body(struct queue *queue, struct task *task, const struct task_body *body);
void task_usage_add_result(struct queue *queue, struct task *task, struct slice result);
void task_usage_set_errors(struct queue *queue, struct task *task, uint64_t bytes);
void task_usage_remove(struct queue *queue, struct task *task);
/* Counts the changes since the queue was loaded or saved against its quota. */
void task_usage_save(struct queue *queue);
/* Updates `evictable` after a change of state. */
void task_usage_classify(struct queue *queue, struct task *task);
/* Call this when a task has lost its last dependant. Its queue may be loaded, so the work is deferred. */
void task_usage_unpin(struct apply *apply, const struct task *task);
/* These are for the code that evicts and recounts tasks (task_retention.h, task_recount.h). */
void task_usage_resize(struct queue *queue, struct task *task, uint64_t bytes);
/* Below level 8, only its value shows that a retention was set. */
void task_usage_infer_retention(struct queue *queue);
bool task_may_be_evicted(const struct apply *apply, const struct task *task);
void task_usage_set_evictable(struct queue *queue, struct task *task, bool evictable);
/* Sets the `result_kind` of a task that was completed with a result below level 11. */
void task_usage_mark_result(struct queue *queue, struct task *task);

#endif
