/* Loads and saves a queue, with the statistics of its recent minutes. Other functions that take a struct queue
 * change its row only in memory, so their caller must save it. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_ROW_H
#define COORDD_COORD_PRIMITIVE_QUEUE_ROW_H

#include "coord/primitive/queue/queue.h"

void queue_load(struct queue *queue, struct apply *apply, struct slice name);

/* Loads the queue. If it does not exist, responds with an error and returns false. */
static inline bool queue_require(struct queue *queue, struct apply *apply, struct slice name)
{
    queue_load(queue, apply, name);
    if (!queue->exists) apply_answer(apply, OUTCOME_QUEUE_NOT_FOUND, NULL, NULL);
    return queue->exists;
}

/* Saves the queue and the statistics of the current minute, if the queue has changed. */
void queue_save(struct queue *queue);
uint64_t queue_live(const struct queue_row *row);  /* Counts the tasks that are not in a terminal state. */
uint64_t queue_count(const struct queue_row *row); /* Counts all tasks. */
void queue_remove(struct queue *queue);            /* The queue must have no tasks and no `waiters`. */
uint64_t queue_waiting(const struct queue *queue); /* Counts all claims that wait for its tasks. */
/* Returns the current minute's statistics for the caller to update. queue_save stores them. */
struct queue_minute *queue_now(struct queue *queue);
/* Deletes the statistics of old minutes. Returns when the next minute will be too old, or 0 if none is
 * left. */
uint64_t queue_minutes_forget(struct queue *queue);
/* Lowers `formers`, without creating a queue that has been deleted. */
void queue_forget_former(struct queue *queue);
void queue_check_kept(struct rows *rows, uint64_t count);
bool queue_minute_get(struct apply *apply, struct slice queue, uint64_t minute, struct queue_minute *figures);

/* Counts the tasks that max_len limits. */
static inline uint64_t queue_length(const struct queue_row *row)
{
    return row->counts[TASK_SCHEDULED] + row->counts[TASK_BLOCKED] + row->counts[TASK_READY];
}

#endif
