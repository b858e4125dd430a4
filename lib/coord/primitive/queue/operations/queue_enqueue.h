/* queue.enqueue and queue.enqueue_many. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_ENQUEUE_H
#define COORDD_COORD_PRIMITIVE_QUEUE_ENQUEUE_H

#include "coord/primitive/queue/queue.h"

void queue_enqueue_one(struct apply *apply, const void *args);
void queue_enqueue_many(struct apply *apply, const void *args); /* Enqueues all of the tasks or none. */

#endif
