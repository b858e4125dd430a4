/* queue.claim, queue.claim_any, queue.next and queue.unclaim. queue_dispatch.h decides which claim gets which task. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_CLAIM_H
#define COORDD_COORD_PRIMITIVE_QUEUE_CLAIM_H

#include "coord/primitive/queue/queue.h"

void queue_claim(struct apply *apply, const void *args);
void queue_claim_any(struct apply *apply, const void *args);
extern const struct grant_kind queue_grant_kind;
void queue_next(struct apply *apply, const void *args);
/* Returns the tasks of an undelivered claim, which {queue, token, lease} identifies, to the queue. */
void queue_unclaim(struct apply *apply, const void *args);

#endif
