/* The `touches` hooks of queues (coord/footprint.h). */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_FOOTPRINT_H
#define COORDD_COORD_PRIMITIVE_QUEUE_FOOTPRINT_H

#include "coord/footprint.h"
#include "coord/primitive/queue/queue.h"

/* For an operation that can visit many tasks of the queue that its first argument names. */
void queue_touches_tasks(struct footprint *footprint, const void *arguments);
void queue_claim_touches(struct footprint *footprint, const void *arguments);
void queue_next_touches(struct footprint *footprint, const void *arguments);

#endif
