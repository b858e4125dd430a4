/* queue.get_task and queue.list_tasks. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_VIEW_TASK_H
#define COORDD_COORD_PRIMITIVE_QUEUE_VIEW_TASK_H

#include "coord/primitive/queue/queue.h"
#include "coord/watch/watch.h"

/* With `wait`, responds with OUTCOME_UNCHANGED until the task is terminal. */
void queue_get_task(struct apply *apply, const void *args);
void queue_watch_task(struct arena *arena, const void *args, struct watch_request *request);
void queue_list_tasks(struct apply *apply, const void *args);

#endif
