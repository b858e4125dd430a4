/* A lane limits the concurrency and the rate of one task group, or of the tasks with one key.
 *
 * A task that becomes ready takes a slot of its group and then one of its key, and can then be dispatched. It
 * keeps them until its claim ends. The fixed order prevents deadlocks. A lane's rate is charged when a task is
 * dispatched (below level 3, when it gets its slot), and at most one burst of unclaimed tasks has slots. A failed
 * task that has kept its slot waits for the rate before it becomes ready again.
 *
 * Invariants:
 *
 * 1. While tasks wait in a lane, none can get a slot, unless deferred work or a timer will check the lane.
 * 2. A lane without tasks, former workers, deferred work and timer has no row. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_LANE_H
#define COORDD_COORD_PRIMITIVE_QUEUE_LANE_H

#include "coord/primitive/queue/rows/queue_lane_row.h"

/* Puts a ready task into a lane or into KEY_READY, and sets its stage and slots. The caller stores the
 * task. */
void lane_enter(struct queue *queue, struct task *task);
/* Charges a dispatched task to the rates of its lanes, which may then admit another task. */
void lane_claimed(struct queue *queue, struct task *task);
/* Removes a task from its lane or from KEY_READY when it leaves the ready state. */
void lane_leave(struct queue *queue, struct task *task);
/* Releases the task's slots, so that other tasks can proceed. With keep_group, a failing task at the head
 * of its group keeps the group's slot and so continues to block the group. */
void lane_give_back(struct queue *queue, struct task *task, bool keep_group);
/* Releases the slots of a task whose attempt has ended, except for those that keep its retry in order. */
void lane_keep_for_retry(struct queue *queue, struct task *task);
/* Passes the slot of an ordered group from a task in KEY_READY to an older one that waits for it. Returns false if
 * there is none. Otherwise the task is stored, and the caller's copy is stale. */
bool lane_give_way(struct queue *queue, struct task *task);
/* Returns how long the lane's rate delays a task that has kept its slot and is about to become ready
 * again. */
uint64_t lane_rate_wait_ms(struct queue *queue, const struct task *task, enum lane_kind kind);
/* Gives an existing task the slots that new settings require, or releases those that it no longer needs.
 * The task is stored, and the caller's copy is stale afterwards. */
void lane_renew(struct queue *queue, struct task *task);
/* Returns whether the task keeps the slot of its group while it waits for a retry. */
bool task_blocks_group(struct queue *queue, const struct task *task);
/* Moves a task from KEY_READY back to its lane if the settings of its group do not let it start. Returns true if it
 * did. The task is then stored, and the caller's copy is stale. */
bool lane_hold_back(struct queue *queue, struct task *task);
/* Returns the number of tasks that wait in the lane of a group. */
uint64_t lane_waiting(struct queue *queue, struct slice group);
/* Admits waiting tasks to a lane whose limits or rate allowance may have changed. */
void lane_look(struct queue *queue, enum lane_kind kind, struct slice name);
/* Lets a returning task keep its slots, as far as the current limits allow. */
void lane_keep(struct queue *queue, struct task *task);
/* Gives a claimed task the slots of its lanes even if they have no limit, because they may get one. */
void lane_occupy_all(struct queue *queue, struct task *task);
/* A task that owns its deduplication key is the only one that runs with it. If it loses the key while its worker may
 * still be working, it blocks the key's lane instead. The caller stores the task. */
void lane_block_key(struct queue *queue, struct task *task);
bool lane_key_is_blocked(struct queue *queue, struct slice key);
void lane_unblock_key(struct queue *queue, struct task *task);
/* Admits waiting tasks to the lanes after `after`, whose limits may have changed. It defers all but a few lanes. */
void queue_look_at_lanes(struct queue *queue, struct slice after);
/* Admits waiting tasks to the lane, because its deferred work or its timer is due. */
void lane_wake(struct queue *queue, enum lane_kind kind, struct slice name, bool deferred);

#endif
