/* Searching tasks by text or time, and grouping them by error, for queue.list_tasks. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_SEARCH_H
#define COORDD_COORD_PRIMITIVE_QUEUE_SEARCH_H

#include "coord/primitive/queue/rows/task_lookup.h"

/* Returns the IDs of the tasks that were enqueued from after_ms on and before before_ms. These are wall-clock times, and 0
 * means no bound. IDs increase with the time of the enqueue, so this is a binary search. */
struct id_range task_ids_enqueued(struct apply *apply, uint64_t after_ms, uint64_t before_ms);

/* Returns whether the task's error, worker, key, group or payload contains the text, ignoring ASCII case. The
 * searched bytes count against the budget (coord/budget.h). */
bool task_contains(struct apply *apply, const struct task *task, struct slice text);
/* Counts the task's error, if it has one, in a list that starts empty and has fewer than `limit` groups.
 * Returns whether the error is new. */
bool error_groups_add(struct apply *apply, struct list *groups, size_t limit, const struct task *task);
/* Puts the most frequent error first. Nothing can be added afterwards. */
void error_groups_rank(struct list groups);

#endif
