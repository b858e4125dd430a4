/* Round-robin among task groups that have no limit, and therefore no lane. A lane would hold back urgent tasks
 * behind the others of their group. While a group has limits of its own, the other groups of its queue take part too.
 *
 * All of their ready tasks are in KEY_READY, which selects the priority to dispatch. The group that has waited
 * longest at that priority then supplies the task. Tasks that became ready before level 7 keep their order.
 *
 * Rows, where `line` is (queue 0 priority):
 *     KEY_GROUP_TURN 'l'                      -> the entry that raised the level past 7, if queues existed
 *     KEY_GROUP_TURN 'o' line turn            -> group: the order of the groups
 *     KEY_GROUP_TURN 'g' line group 0         -> turn
 *     KEY_GROUP_TURN 't' line group 0 rank id -> empty
 *     KEY_GROUP_TURN 'p' id                   -> the priority plus 1, because a replacement changes the task's */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_TURNS_H
#define COORDD_COORD_PRIMITIVE_QUEUE_TURNS_H

#include "coord/primitive/queue/queue.h"

/* The rows are kept with either order, so that a change also applies to the backlog. */
enum group_order turns_order(const struct queue *queue);
/* A queue that never ran at level 7 keeps `oldest` as its default, even when its program declares it again. */
void turns_level_raised(struct apply *apply, uint64_t old_level);
void turns_load(struct queue *queue);
/* Call these when a task with a group enters or leaves KEY_READY. */
void turns_add(struct queue *queue, const struct task *task);
void turns_remove(struct queue *queue, const struct task *task);
/* Returns the turn of a task's group at its priority, or 0 if the task takes no turns. */
uint64_t turns_get(struct queue *queue, const struct task *task);
/* Gives the `turn` that a task had `before` to its new group or priority, unless other tasks still use it. */
void turns_take_along(struct queue *queue, const struct task *task, const struct task *before, uint64_t turn);
/* Finds the task to dispatch instead of `first`. Returns false if there is none. */
bool turns_next(struct queue *queue, const struct task *first, struct task *next);
void turns_check(struct apply *apply);

#endif
