/* queue.get and queue.list, and the view of a queue that other operations return. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_VIEW_H
#define COORDD_COORD_PRIMITIVE_QUEUE_VIEW_H

#include "coord/primitive/queue/contract/queue_view_fields.h"

/* Returns a struct of queue_view_record. The queue must have been saved. */
struct queue_view *queue_shown(struct queue *queue);
const void *queue_item(struct apply *apply, struct slice name); /* Returns the queue as lists show it. */
/* Returns how long the queue's oldest task in this state has been in it, or 0 if there is none. */
uint64_t queue_oldest_ms(struct queue *queue, enum task_state state);
void queue_get(struct apply *apply, const void *args);
void queue_list(struct apply *apply, const void *args);

#endif
