/* queue.get_group, queue.list_groups and queue.patch_group. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_OPERATIONS_QUEUE_GROUP_H
#define COORDD_COORD_PRIMITIVE_QUEUE_OPERATIONS_QUEUE_GROUP_H

#include "coord/primitive/queue/contract/task_group_fields.h"

void queue_get_group(struct apply *apply, const void *args);
bool queue_group_has_finished(const void *view); /* Ends a wait without `since`. */
void queue_list_groups(struct apply *apply, const void *args);
void queue_patch_group(struct apply *apply, const void *args);

#endif
