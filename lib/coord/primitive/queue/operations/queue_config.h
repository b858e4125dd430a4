/* queue.put, queue.patch, queue.pause, queue.resume and queue.drain. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_CONFIG_H
#define COORDD_COORD_PRIMITIVE_QUEUE_CONFIG_H

#include "coord/primitive/queue/queue.h"

void queue_put(struct apply *apply, const void *args);
void queue_patch(struct apply *apply, const void *args);
void queue_pause(struct apply *apply, const void *args);
void queue_resume(struct apply *apply, const void *args);
void queue_drain(struct apply *apply, const void *args);

#endif
