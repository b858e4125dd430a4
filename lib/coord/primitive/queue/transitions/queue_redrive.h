/* Redrives one task. A redrive of either a dead task or its dead-letter copy makes the original ready and cancels
 * the copy, in one entry. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_REDRIVE_H
#define COORDD_COORD_PRIMITIVE_QUEUE_REDRIVE_H

#include "coord/primitive/queue/contract/queue_bulk_fields.h"

struct redrive {
    struct queue *queue; /* The queue that the request names. */
    struct queue other;  /* The source or dead-letter queue of the latest task, if `apply` is set. */
    uint64_t *looked;    /* Counts the inspected rows. */
    bool force;          /* Redrives tasks even if their work may be done, outdated or too late. */
    bool by_id;          /* The operator has chosen the task, and so overrides its deadline. */
    struct many_result *result;
    enum kept_reason reason; /* Why the latest task was kept. */
};

/* Redrives a dead or scheduled task within its own queue. */
void redrive_in_place(struct redrive *redrive, struct task *task);
/* Ends the delay or the backoff of a scheduled task. */
void redrive_start_now(struct redrive *redrive, struct task *task);
void redrive_count(struct redrive *redrive, const struct task *task, bool redriven);
/* Returns false after responding that the caller may not return copies to this queue. */
bool redrive_may_return_to(struct apply *apply, struct slice source);
/* Returns whether the queue has received copies, so that a redrive must inspect its waiting tasks. */
bool dead_letter_is_target(struct queue *queue);
/* Returns the name of the source queue if the task is a copy, and otherwise an empty slice. */
struct slice dead_letter_source(struct redrive *redrive, const struct task *task);
/* Returns a copy in redrive->queue to its source queue. Returns false if nothing was changed. */
bool dead_letter_redrive_copy(struct redrive *redrive, struct task *copy);
/* Dispatches and saves redrive->other. Call it before saving redrive->queue. */
void dead_letter_redrive_end(struct redrive *redrive);

#endif
