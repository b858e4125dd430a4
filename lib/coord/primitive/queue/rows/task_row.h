/* A task's own row, and the counter of task IDs. Only task_put stores a task, and it updates no index. To change
 * a task's state, use queue_state.h. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_TASK_ROW_H
#define COORDD_COORD_PRIMITIVE_QUEUE_TASK_ROW_H

#include "coord/primitive/queue/queue.h"

/* Returns false if the task does not exist. Its strings are in the arena. */
bool task_get(struct apply *apply, uint64_t id, struct task *task);
void task_put(struct apply *apply, const struct task *task);
uint64_t task_new_id(struct apply *apply);
/* A batch numbers its tasks itself, and so reads and writes the counter only once. */
uint64_t task_last_id(struct apply *apply);
void task_set_last_id(struct apply *apply, uint64_t id);
/* In a new cluster, skips the IDs that the old one could have issued in the `gap` entries that were lost. */
void task_skip_ids(struct apply *apply, uint64_t gap);
void task_delete(struct apply *apply, const struct task *task); /* Call task_delete_contents too. */

/* Builds the key of one of the rows of a task in *key, which avoids copying the large struct. */
static inline struct slice task_row_key(struct key *key, enum key_kind kind, uint64_t number)
{
    key->size = 0;
    key_byte(key, (uint8_t)kind);
    key_number(key, number);
    return key_slice(key);
}

/* Returns whether the task was granted to a waiting claim whose node has not accepted it yet (offer.h). */
bool task_claim_is_provisional(struct apply *apply, const struct task *task);

#endif
