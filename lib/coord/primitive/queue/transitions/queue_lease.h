/* The rules for a lease that has several claims, possibly in different queues. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_LEASE_H
#define COORDD_COORD_PRIMITIVE_QUEUE_LEASE_H

#include "coord/primitive/queue/queue.h"

/* Returns how many tasks a claim may add to the lease, in a queue that has `claimed` claimed tasks. */
uint64_t queue_lease_room(struct apply *apply, uint64_t lease, uint64_t claimed);
/* Call this before an attempt ends. If the task is a suspect, claims on the same lease that wait in other
 * queues may now take a suspect, so those queues dispatch again. */
void queue_suspect_ends(struct queue *queue, const struct task *task);

#endif
