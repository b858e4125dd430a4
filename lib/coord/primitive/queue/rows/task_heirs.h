/* Which tasks wait for a former worker (transitions/task_former.h). A task waits for its own former worker, or has
 * inherited the waits of other tasks. Such an *heir* is a dead-letter copy, or a task that ended while it was blocked by a
 * waiting task. An heir is always newer than its sources, so no waits form a cycle.
 *
 *     KEY_QUEUE_PASS 'w' task        -> its number of waits: its former worker, and the next rows that name it as heir
 *     KEY_QUEUE_PASS 'f' source heir -> empty
 *
 * These rows outlive their tasks. A task has a `former_wait` exactly while it has the first row. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_ROWS_TASK_HEIRS_H
#define COORDD_COORD_PRIMITIVE_QUEUE_ROWS_TASK_HEIRS_H

#include "coord/primitive/queue/queue.h"

/* The task need not exist any longer. */
bool task_waits_for_former(struct apply *apply, uint64_t id);
void task_wait_add(struct apply *apply, uint64_t id);
/* Returns true if that was the task's last wait. WORK_HEIRS then follows if the task has heirs. */
bool task_wait_remove(struct apply *apply, uint64_t id);

/* Passes on the wait of `source`, if it has one. The caller stores the heir. */
void heir_add(struct apply *apply, const struct task *source, struct task *heir);
bool heir_exists(struct apply *apply, uint64_t source, uint64_t heir);
/* Deletes the row of one heir and returns its ID, or 0 if there is none. The caller calls task_wait_remove. */
uint64_t heir_take(struct apply *apply, uint64_t source);
/* Defers WORK_HEIRS if the task has heirs. */
void heirs_defer(struct apply *apply, uint64_t source);

/* `formers` is the number of former workers of all queues. */
void heirs_check(struct rows *rows, uint64_t formers);

#endif
