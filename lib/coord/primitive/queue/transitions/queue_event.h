/* Emits the events of tasks and queues, and completes stored events for their readers. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_EVENT_H
#define COORDD_COORD_PRIMITIVE_QUEUE_EVENT_H

#include "coord/primitive/queue/contract/queue_events.h"

/* Call it after the change. queue_state.h emits the events of the states itself. */
void task_emit(struct queue *queue, const struct task *task, enum queue_event event);
void task_group_emit(struct queue *queue, struct slice name); /* Emits QUEUE_GROUP_CHANGED. */
void queue_emit(struct queue *queue, enum queue_event event); /* `event` is QUEUE_SET or QUEUE_REMOVED. */
void queue_event_read(struct rows *rows, struct arena *arena, struct event *event);

#endif
