/* What the files that implement queue.redrive share.
 *
 * A dead task (the original) and its copy in a dead-letter queue are the same piece of work. From level 5 on,
 * they refer to each other, and a redrive of either one makes the original ready and cancels the copy in one
 * entry. The original's reference always names the copy of its latest death. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_REDRIVE_H
#define COORDD_COORD_PRIMITIVE_QUEUE_REDRIVE_H

#include "coord/primitive/queue/queue_bulk.h"

struct redrive {
    struct queue *queue; /* The queue that the request names. */
    struct queue other;  /* The source or dead-letter queue of the latest task, if `apply` is set. */
    uint64_t *looked;    /* Counts the inspected rows. */
    bool force;          /* Redrives tasks even if their work may have been completed already. */
};

/* --- queue_operator.c --- */

/* Makes a dead task ready, or blocked, with a new retry budget. Returns false if it must stay dead. */
bool task_revive(struct queue *queue, struct task *task, uint64_t *looked);
/* Redrives a dead or scheduled task within its own queue. */
void redrive_in_place(struct redrive *redrive, struct task *task, struct many_result *result);
void redrive_count(struct many_result *result, bool redriven);
/* Returns false after responding that the caller may not return copies to this queue. */
bool redrive_may_return_to(struct apply *apply, struct slice source);

/* --- queue_dead_letter.c --- */

/* Makes a task dead whose attempt, if it had one, has ended. If the queue has a dead-letter queue that is not
 * full, the task is copied there: in this entry or, above the entry's budget, by deferred work. */
void task_bury(struct queue *queue, struct task *task, enum dead_reason reason);
void dead_letter_deferred(struct apply *apply, struct slice rest); /* Handles WORK_LETTER. */
/* Notes in the original that its copy has been completed. The note outlives the copy. */
void dead_letter_completed(struct apply *apply, const struct task *copy);
/* Returns whether the queue has received copies, so that a redrive must inspect its waiting tasks. */
bool dead_letter_is_target(struct queue *queue);
/* Returns the name of the source queue if the task is a copy, and otherwise an empty slice. */
struct slice dead_letter_source(struct redrive *redrive, const struct task *task);
/* Revives a dead task of redrive->queue and cancels its copy. Returns false if nothing was changed. */
bool dead_letter_redrive_original(struct redrive *redrive, struct task *task);
/* Returns a copy in redrive->queue to its source queue. Returns false if nothing was changed. */
bool dead_letter_redrive_copy(struct redrive *redrive, struct task *copy);
/* Dispatches and saves redrive->other. Call it before saving redrive->queue. */
void dead_letter_redrive_end(struct redrive *redrive);

#endif
