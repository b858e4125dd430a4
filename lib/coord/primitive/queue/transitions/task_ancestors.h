/* Searches the direct and indirect dependencies of a task, nearest first. A search does not look beyond a task that
 * is done or deleted, and it inspects at most a few thousand tasks. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_TASK_ANCESTORS_H
#define COORDD_COORD_PRIMITIVE_QUEUE_TASK_ANCESTORS_H

#include "coord/primitive/queue/queue.h"

/* Returns whether a task with these parents depends on `ancestor`. If the search is cut short, it assumes so for an
 * ancestor that has dependents. */
bool ancestors_include(struct apply *apply, struct list parents, const struct task *ancestor);
/* Returns the ID of an unfinished parent, of another ancestor whose work has begun and not ended, or 0. */
uint64_t ancestors_find_running(struct apply *apply, const struct task *task);

#endif
