/* A task's retry budget and backoff. These functions change nothing. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_TASK_RETRY_H
#define COORDD_COORD_PRIMITIVE_QUEUE_TASK_RETRY_H

#include "coord/primitive/queue/queue.h"

/* Returns the delay before the task's next attempt. The jitter is the same on every node. */
uint64_t task_backoff_ms(const struct queue *queue, const struct task *task);
/* Returns whether one more loss could make the task dead. Such a suspected poison task is dispatched
 * alone, so that a worker's crash is not attributed to the wrong task. */
bool task_is_suspect(const struct queue *queue, const struct task *task);

static inline uint64_t task_attempts_max(const struct queue *queue, const struct task *task)
{
    return task->max_attempts ? task->max_attempts : queue->config.max_attempts;
}

static inline uint64_t task_losses_max(const struct queue *queue, const struct task *task)
{
    return task->max_losses ? task->max_losses : queue->config.max_losses;
}

static inline bool task_used_all_attempts(const struct queue *queue, const struct task *task)
{
    return task->failures + task->losses >= task_attempts_max(queue, task);
}

static inline bool task_used_all_losses(const struct queue *queue, const struct task *task)
{
    return task->losses >= task_losses_max(queue, task);
}

#endif
