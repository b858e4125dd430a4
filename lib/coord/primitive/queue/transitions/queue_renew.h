/* Applies new settings to existing tasks. This is needed in three cases:
 * - Groups or keys had no limit before, so no task has a slot.
 * - A limit is lower, so too many unclaimed tasks have a slot.
 * - A failing task at the head of a group may no longer block its group.
 *
 * Each entry processes a slice of the tasks, the claimed ones before the ready ones, and only tasks that
 * have been processed are dispatched. The tag of the deferred work holds (queue 0), the index of the entry that
 * began the pass, the current state, and the scan cursor. The work is dropped if a newer pass has begun.
 *
 * A pass for the settings of one group visits only that group, whose lane is closed meanwhile. Its tag has (group 0)
 * after the queue. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_RENEW_H
#define COORDD_COORD_PRIMITIVE_QUEUE_RENEW_H

#include "coord/primitive/queue/rows/task_group.h"

/* Call this after the queue's settings have changed from `before`. */
void queue_apply_limits(struct queue *queue, const struct queue_config *before);
void queue_apply_limits_deferred(struct apply *apply, struct slice rest); /* Handles WORK_RENEW. */
/* The same for one group. These functions also admit the tasks that the new settings let start. */
void task_group_apply_limits(struct queue *queue, struct slice name, struct group_limits before);
void task_group_apply_limits_deferred(struct apply *apply, struct slice rest); /* Handles WORK_GROUP. */

#endif
