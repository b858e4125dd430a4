/* Adds and removes the dependencies of a task (queue_edge.h). A parent is kept until its children can no
 * longer run, which for a dead child is when that is deleted. A dead child does not keep a dead parent, because a
 * chain of dead tasks would lose only its last task in each purge or retention period.
 * When a parent ends, its children change only in deferred work (queue_dependants.h), so nothing is recursive. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_DEPENDENCIES_H
#define COORDD_COORD_PRIMITIVE_QUEUE_DEPENDENCIES_H

#include "coord/primitive/queue/queue.h"

/* Makes the child depend on an existing parent, whose state is returned in *state. Call it once per
 * parent, when the child has its ID but is not stored yet. A parent that has already failed counts in
 * `needs`, unless the child is set to run regardless. */
void after_add(struct apply *apply, struct task *child, uint64_t parent, uint64_t *state);
/* Makes a child that needs nothing else wait for an ancestor that is running (task_ancestors.h). For an indirect one,
 * that adds an edge, which after_stop_awaiting removes. The caller stores the child. */
void after_await(struct apply *apply, struct task *child, uint64_t ancestor);
void after_stop_awaiting(struct apply *apply, struct task *child);
/* Returns whether the child is held for a dead parent whose work was done through its dead-letter copy. */
bool after_is_met_by_copy(const struct apply *apply, const struct task *child, const struct task *parent);
/* Lists the child's parents that still exist. Returns false if the failure of one cancels the child. */
bool after_known(struct apply *apply, const struct task *child, struct list *parents);
/* Returns what happens to the child when a parent has failed with this state. */
enum dep_fail after_failed(const struct apply *apply, const struct task *child, uint64_t state);
/* Returns the cancellation reason for a child whose parent is in this state. */
struct slice after_reason(struct apply *apply, uint64_t parent, uint64_t state);
/* Whether the dependents of a failed task must not run yet, because it waits for a former worker, or may still inherit
 * such a wait from a parent that it has not released. */
bool task_delays_dependants(const struct apply *apply, const struct task *task);
/* Defers notifying the tasks that depend on a task which has reached a terminal state. */
void dependants_emit(struct apply *apply, const struct task *task);
/* Releases the parents of a terminal task, so that they can be deleted. If there are few, this happens
 * immediately and stores the task. Otherwise it is deferred. */
void parents_let_go(struct apply *apply, struct task *task);
/* Releases all parents immediately, and stores the task. The caller must end the task if it is not terminal. */
void parents_let_all_go(struct apply *apply, struct task *task);
/* Removes a bounded number of the parent's first edges, while they lead to dead children. Returns that number,
 * and updates *parent. */
uint64_t dependants_let_dead_go(struct apply *apply, struct task *parent);
void parents_deferred(struct apply *apply, struct slice rest); /* Handles WORK_PARENTS. */
/* Whether the task is blocked, and will be cancelled because one of its parents has failed. */
bool task_is_doomed(struct apply *apply, const struct task *task);

#endif
