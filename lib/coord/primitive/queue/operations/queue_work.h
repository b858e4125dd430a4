/* The engine's hooks for timers and deferred work. Each tag begins with an enum queue_work. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_WORK_H
#define COORDD_COORD_PRIMITIVE_QUEUE_WORK_H

#include "coord/primitive/queue/queue.h"

void queue_deferred(struct apply *apply, struct slice tag);
void queue_timer(struct apply *apply, uint64_t at_ms, struct slice tag);

#endif
