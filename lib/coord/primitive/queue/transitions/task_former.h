/* Claims that are taken away (grant/former.h). The former worker keeps the slots of its group, its key and its queue,
 * also if the task or the queue is deleted. These tasks wait for that worker: the task itself if it becomes ready again,
 * its dependents, its heirs (task_heirs.h) with their dependents, and the next owner of its deduplication key. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_TRANSITIONS_TASK_FORMER_H
#define COORDD_COORD_PRIMITIVE_QUEUE_TRANSITIONS_TASK_FORMER_H

#include "coord/primitive/queue/queue.h"

/* What a former worker occupies. */
struct former_claim {
    struct slice group, key;
    bool holds_group, holds_key, blocks_key;
};
struct former_claim task_former_claim(struct apply *apply, const struct former *former);
/* Names the former workers of a queue. */
struct former_object queue_formers(struct slice queue);
/* Returns the lease whose remaining time is the queue's `next_grant_in_ms`, or 0. */
uint64_t queue_former_wait(const struct queue *queue);

/* Call this before a claim ends without its worker's consent. It respects queue->assume_dead. */
void task_take_away(struct queue *queue, struct task *task);

/* After each of these functions, loaded tasks are stale, and the caller dispatches and saves the queue. */

/* Clears the former_wait of a task, lets it and its dependents proceed, and stores it. */
void task_end_former_wait(struct queue *queue, struct task *task);
/* Frees the slots of a former worker that has been removed. */
void task_former_gone(struct queue *queue, const struct former *former);
/* Handles the end of an attempt with a token that is not current. Returns true if that has removed a former worker. */
bool task_former_finishes(struct queue *queue, uint64_t id, uint64_t token);
/* Removes the task's former worker, which a caller has declared dead. Returns whether there was one. */
bool task_former_remove(struct queue *queue, uint64_t id);
/* The same for all former workers of the queue, or of `group` unless that is empty. WORK_FORMERS continues if there
 * are many, and calls the second function with what follows the queue's name in its tag. */
void queue_formers_remove(struct queue *queue, struct slice group);
void queue_formers_remove_rest(struct queue *queue, struct slice rest);

#endif
