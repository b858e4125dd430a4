/* queue.cancel_many. It visits a group's tasks by descending ID, and the cursor is the last ID that it inspected.
 *
 * An ID never changes, so no task escapes between two requests, whatever its workers do. Dependents and the later tasks
 * of an ordered group are cancelled first, so a cancellation does not start them. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_OPERATIONS_QUEUE_CANCEL_MANY_H
#define COORDD_COORD_PRIMITIVE_QUEUE_OPERATIONS_QUEUE_CANCEL_MANY_H

#include "coord/primitive/queue/contract/task_group_fields.h"

void queue_cancel_many(struct apply *apply, const void *args);

#endif
