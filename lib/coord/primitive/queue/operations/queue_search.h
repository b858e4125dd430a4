/* Searching tasks and grouping them by error, for queue.list_tasks. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_SEARCH_H
#define COORDD_COORD_PRIMITIVE_QUEUE_SEARCH_H

#include "coord/primitive/queue/queue.h"

/* Returns whether the task's error, worker, key, group or payload contains the text, ignoring ASCII case. The
 * searched bytes count against the budget (coord/budget.h). */
bool task_contains(struct apply *apply, const struct task *task, struct slice text);
/* Counts the task's error, if it has one, in a list that starts empty and has fewer than `limit` groups.
 * Returns whether the error is new. */
bool error_groups_add(struct apply *apply, struct list *groups, size_t limit, const struct task *task);
/* Puts the most frequent error first. Nothing can be added afterwards. */
void error_groups_rank(struct list groups);

#endif
