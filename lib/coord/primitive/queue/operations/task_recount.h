/* Recounts the bytes of stored tasks (task_usage.h) for the usage primitive: after an upgrade, after a pinned task
 * has lost its dependants, and to check them. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_TASK_RECOUNT_H
#define COORDD_COORD_PRIMITIVE_QUEUE_TASK_RECOUNT_H

#include "coord/primitive/queue/queue.h"

void task_usage_unpin_deferred(struct apply *apply, struct slice rest);
void task_usage_begin_migration(struct apply *apply);
/* Counts a bounded number of tasks, from the ID in `position` on. */
void task_usage_migrate(struct apply *apply, struct slice position);
/* Returns false while a migration is in progress. */
bool task_usage_is_complete(struct rows *rows);
void task_usage_check(struct apply *apply);

#endif
