/* Deduplication keys. At most one live task of a queue owns each key. The caller stores the task that it passes. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_TASK_KEY_H
#define COORDD_COORD_PRIMITIVE_QUEUE_TASK_KEY_H

#include "coord/primitive/queue/queue.h"

/* Finds the live task that owns this deduplication key. */
bool task_key_owner(struct queue *queue, struct slice name, struct task *owner);
/* Returns whether the owner is about to end, and so gives up its key to a new task that requests the key. */
bool task_gives_key_up(struct apply *apply, const struct task *owner);
/* Makes the task the owner of its key, in place of any current owner. */
void task_take_key(struct queue *queue, struct task *task);
/* Releases the task's deduplication key, if it owns one. */
void task_free_key(struct task *task, struct apply *apply);

#endif
