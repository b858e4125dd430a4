/* Finds the tasks of one group or key (RULE_TASK_GROUPS). A task with neither has no entry.
 *
 *     KEY_QUEUE_PASS 'I' queue 0 group 0 id             -> see queue_index.h
 *     KEY_QUEUE_PASS 'K' queue 0 key 0 id               -> the same
 *     KEY_QUEUE_PASS 'O' queue 0 group 0 state order id -> the same; the group's part of KEY_TASK_STATE
 *     KEY_QUEUE_PASS 'U'                                -> the first and the last ID that are not indexed yet
 *
 * After the upgrade, deferred work indexes the existing tasks in the order of their IDs. Until it reaches a task,
 * changes of that task update neither an index nor the counts of its group. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_ROWS_TASK_LOOKUP_H
#define COORDD_COORD_PRIMITIVE_QUEUE_ROWS_TASK_LOOKUP_H

#include "coord/primitive/queue/queue.h"

enum lookup_kind { LOOKUP_GROUP = 'I', LOOKUP_KEY = 'K', LOOKUP_STATE = 'O' };

struct id_range {
    uint64_t first, last;
};

/* Returns the IDs that are not indexed yet, or zeros. */
struct id_range lookup_pending(struct rows *rows);
void lookup_set_pending(struct rows *rows, struct id_range pending);
/* Returns whether the indexes and the counts of groups cover all tasks. */
bool lookup_is_complete(struct apply *apply);
bool lookup_covers(struct apply *apply, const struct task *task);

/* Returns the prefix of the entries of one group or key. */
struct key lookup_key(enum lookup_kind kind, struct slice queue, struct slice name);
/* Returns the prefix of entries (state order id) that include all tasks of the group. They include the queue's other
 * tasks too if `group` is empty or the index is incomplete. Positions are valid in both cases. */
struct key lookup_states(struct apply *apply, struct slice queue, struct slice group);

/* Call these when a task is created or deleted, and around a change of its group. */
void lookup_add(struct queue *queue, const struct task *task);
void lookup_remove(struct queue *queue, const struct task *task);
/* Call these when a task with a group gets or loses its entry in KEY_TASK_STATE. They also count it. */
void lookup_add_state(struct queue *queue, const struct task *task);
void lookup_remove_state(struct queue *queue, const struct task *task);
/* Returns whether the task has all of its entries. */
bool lookup_has(struct apply *apply, const struct task *task);

#endif
