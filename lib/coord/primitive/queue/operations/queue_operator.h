/* queue.purge and queue.redrive. Each request processes one page of tasks (queue_bulk.h). */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_OPERATOR_H
#define COORDD_COORD_PRIMITIVE_QUEUE_OPERATOR_H

#include "coord/primitive/queue/queue.h"

void queue_purge(struct apply *apply, const void *args);
void queue_redrive(struct apply *apply, const void *args);

#endif
