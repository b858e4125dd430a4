/* Deletes a queue with its tasks.
 *
 * A small queue without dependencies is deleted atomically. Any other deletion takes steps, and the last step
 * responds. The steps first check that no task of another queue depends on this one, and then delete the tasks.
 * Meanwhile the queue is closed: it is paused, accepts no tasks and keeps its settings. The tag of the deferred
 * work holds the whole deletion, so it needs neither its client nor a particular leader. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_DELETION_H
#define COORDD_COORD_PRIMITIVE_QUEUE_DELETION_H

#include "coord/primitive/queue/queue.h"

/* Responds with an error and returns true if the queue is being deleted. */
bool queue_rejects_while_deleting(const struct queue *queue);
void queue_deletion_deferred(struct apply *apply, struct slice rest); /* Handles WORK_DELETE. */
void queue_delete(struct apply *apply, const void *args);

#endif
