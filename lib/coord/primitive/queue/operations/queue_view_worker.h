/* queue.list_workers: derives the state of each worker from its statistics, its waiting claims and its tasks. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_VIEW_WORKER_H
#define COORDD_COORD_PRIMITIVE_QUEUE_VIEW_WORKER_H

#include "coord/footprint.h"
#include "coord/primitive/queue/queue.h"

void queue_workers_touches(struct footprint *footprint, const void *arguments);
void queue_list_workers(struct apply *apply, const void *args);

#endif
