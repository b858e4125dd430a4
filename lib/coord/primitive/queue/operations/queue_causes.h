/* Explains why the tasks of a queue are waiting. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_CAUSES_H
#define COORDD_COORD_PRIMITIVE_QUEUE_CAUSES_H

#include "coord/primitive/queue/queue.h"

/* Returns a list of struct queue_cause, most important first. It is not empty if a task is ready. The number
 * of rows that this reads does not depend on the size of the queue. */
struct list queue_causes(struct queue *queue);
/* Whether the oldest ready task is a dead letter. Dead letters normally wait for a person. */
bool queue_backlog_is_dead_letters(struct queue *queue);

#endif
