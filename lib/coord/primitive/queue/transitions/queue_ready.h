/* The order in which tasks are dispatched: their ranks, and their entries in KEY_READY. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_READY_H
#define COORDD_COORD_PRIMITIVE_QUEUE_READY_H

#include "coord/primitive/queue/queue.h"

enum { RANK_STRICT_BITS = 48 };

/* Returns the rank that the task would have if it became ready at at_ms. */
static inline uint64_t task_rank(const struct queue *queue, const struct task *task, uint64_t at_ms)
{
    uint64_t aging_ms = task->priority <= QUEUE_PRIORITY_AGING_MAX ? queue->config.aging_ms : 0;
    return aging_ms ? at_ms + task->priority * aging_ms : task->priority << RANK_STRICT_BITS | at_ms;
}

/* Puts the task into KEY_READY by its rank. If its limits change, remove it and put it again. */
void task_put_ready(struct queue *queue, const struct task *task);
/* Returns false if the task was not in KEY_READY. */
bool task_remove_ready(struct queue *queue, const struct task *task);
/* Call this after replacing a task in KEY_READY, which may no longer be a suspect. Its group keeps its turn. */
void task_stay_ready(struct queue *queue, const struct task *task);
/* Recomputes the rank of a ready task from its current priority and the queue's current settings. */
void task_rank_again(struct queue *queue, struct task *task);

#endif
