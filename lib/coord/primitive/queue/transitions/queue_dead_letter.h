/* Creates dead-letter copies. A dead task (the original) and its copy are the same piece of work. From level 5 on,
 * they refer to each other. The original's reference always names the copy of its latest death. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_DEAD_LETTER_H
#define COORDD_COORD_PRIMITIVE_QUEUE_DEAD_LETTER_H

#include "coord/primitive/queue/queue.h"

/* Makes a task dead whose attempt, if it had one, has ended. If the queue has a dead-letter queue that is not
 * full, the task is copied there: in this entry or, above the entry's budget, by deferred work. */
void task_bury(struct queue *queue, struct task *task, enum dead_reason reason);
void dead_letter_deferred(struct apply *apply, struct slice rest); /* Handles WORK_LETTER. */
/* Returns the options that pass from a task to its copy, and back. Times and limits apply to only one queue. */
struct task_options dead_letter_options(const struct task *task, const struct task_body *body);

#endif
