/* The order of the tasks that share a deduplication key. A task is *outdated* once a newer one has been claimed.
 *
 *     KEY_QUEUE_PASS 'k' queue 0 key -> key_history
 *
 * A task gets its `key_order` when it first owns the key, and keeps it for as long as it may run, which includes
 * being dead. A dead-letter copy has the order of its original. The row exists while any task has an order in it. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_ROWS_KEY_HISTORY_H
#define COORDD_COORD_PRIMITIVE_QUEUE_ROWS_KEY_HISTORY_H

#include "coord/primitive/queue/queue.h"

/* The caller stores the task after each of these functions. */

/* Call this when a task with a key has entered a state. Returns true if it is claimed, and its key is exclusive. */
bool key_history_note_state(struct apply *apply, struct task *task);
/* Makes the task the newest one of its key. */
void key_history_renew(struct apply *apply, struct task *task);
/* Gives an order to a task that was claimed below RULE_NEWEST_OF_KEY. */
void key_history_adopt(struct apply *apply, struct task *task);
/* Lets an outdated task run again. */
void key_history_force(struct apply *apply, struct task *task);
void key_history_add_copy(struct apply *apply, const struct task *original, struct task *copy);
void key_history_leave(struct apply *apply, struct task *task);

struct key_position {
    bool is_outdated;
    uint64_t predecessor; /* The task with dedup=waiting that a claim of this one would outdate, or 0. */
};

/* For a dead-letter copy, these concern the key in its source queue. */
struct key_position key_history_position(struct apply *apply, const struct task *task);
bool task_is_outdated(struct apply *apply, const struct task *task);
/* Returns the task with this key that was claimed last, or 0. */
uint64_t key_history_last_claimed(struct apply *apply, struct slice queue, struct slice key);
/* Makes the task's key exclusive (task_debounce.h) for as long as the row exists. Returns false if nothing has changed. */
bool key_history_make_exclusive(struct apply *apply, const struct task *task);
/* `tasks` is the number of tasks that have a key_order. */
void key_history_check(struct apply *apply, uint64_t tasks);

#endif
