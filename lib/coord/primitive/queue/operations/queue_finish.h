/* The operations on one task: complete, fail, release, progress, extend and cancel. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_FINISH_H
#define COORDD_COORD_PRIMITIVE_QUEUE_FINISH_H

#include "coord/primitive/queue/queue.h"

void queue_complete(struct apply *apply, const void *args);
void queue_fail(struct apply *apply, const void *args);
void queue_release(struct apply *apply, const void *args);
void queue_progress(struct apply *apply, const void *args);
/* Names the claim's lease as the one to renew (OPERATION_RENEWAL). */
void queue_extends(struct apply *apply, const void *args);
void queue_extended(struct apply *apply, const void *args, const struct renewal *renewals, size_t count);
void queue_cancel(struct apply *apply, const void *args);

#endif
