/* The counts and settings of task groups (RULE_TASK_GROUPS).
 *
 *     KEY_QUEUE_PASS 'G' queue 0 group -> task_group; it exists while the group has a task or a setting
 *     KEY_QUEUE_PASS 'P' queue 0 group -> empty; the group is paused
 *
 * The counts cover the tasks that task_lookup.h has indexed. A loaded queue holds the group that it used last, so the
 * tasks of a batch share the row. queue_save stores it. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_ROWS_TASK_GROUP_H
#define COORDD_COORD_PRIMITIVE_QUEUE_ROWS_TASK_GROUP_H

#include "coord/primitive/queue/queue.h"

/* The settings that apply to a group: its own, or those of its queue. */
struct group_limits {
    uint64_t concurrency, rate;
    bool is_closed; /* No task may start, because the group is paused or its new limits are being applied. */
};

/* A group without a row is all zeros. `name` must live as long as the loaded queue. */
struct task_group task_group_get(struct queue *queue, struct slice name);
void task_group_put(struct queue *queue, struct slice name, const struct task_group *group);
void task_group_flush(struct queue *queue);
struct group_limits task_group_limits(struct queue *queue, struct slice name);
bool task_group_is_paused(struct queue *queue, struct slice name);
/* Returns the prefix of the rows of all groups or of the paused ones. The group's name follows it. */
struct key task_groups_key(struct slice queue, bool only_paused);
/* Deletes the settings of at most `most` groups of a queue that has no tasks. */
void task_groups_forget(struct queue *queue, uint64_t most);

static inline bool task_group_has_settings(const struct task_group *group)
{
    return group->paused || group->has_concurrency || group->has_rate || group->renews;
}

/* Counts the tasks that are not in a terminal state. */
static inline uint64_t task_group_live(const struct task_group *group)
{
    const uint64_t *counts = group->counts;
    return counts[TASK_SCHEDULED] + counts[TASK_BLOCKED] + counts[TASK_READY] + counts[TASK_CLAIMED];
}

#endif
