/* Adds the tasks from before RULE_TASK_GROUPS to the indexes of task_lookup.h, and verifies those indexes. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_OPERATIONS_TASK_INDEXING_H
#define COORDD_COORD_PRIMITIVE_QUEUE_OPERATIONS_TASK_INDEXING_H

#include "coord/primitive/queue/queue.h"

void task_indexing_begin(struct apply *apply, uint64_t old_level);
void task_indexing_continue(struct apply *apply); /* Handles WORK_INDEX. */
/* Verifies the indexes, the counts of the groups and the sums in the rows of their queues. It resets the arena. */
void task_indexing_check(struct apply *apply);

#endif
