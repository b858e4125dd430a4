/* Explains why the tasks of a queue are waiting. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_CAUSES_H
#define COORDD_COORD_PRIMITIVE_QUEUE_CAUSES_H

#include "coord/primitive/queue/queue.h"

/* Returns a list of struct queue_cause, most important first. It is not empty if a task is ready. The number
 * of rows that this reads does not depend on the size of the queue. */
struct list queue_causes(struct queue *queue);
bool queue_has_paused_tasks(struct queue *queue); /* Whether a paused group has a ready task. */
/* Returns how long the oldest ready task has waited. If its group is paused, the next task to dispatch counts instead. */
uint64_t queue_unpaused_wait_ms(struct queue *queue);
/* Whether the oldest ready task is a dead letter. Dead letters normally wait for a person. */
bool queue_backlog_is_dead_letters(struct queue *queue);

#endif
