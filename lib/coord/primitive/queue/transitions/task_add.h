/* Creates a task, or deduplicates it against the task that owns its key. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_TASK_ADD_H
#define COORDD_COORD_PRIMITIVE_QUEUE_TASK_ADD_H

#include "coord/primitive/queue/contract/queue_enqueue_fields.h"

/* Creates the task in a loaded queue. Returns OUTCOME_CREATED, OUTCOME_OK for a duplicate, or an error
 * that *detail explains. The caller then dispatches and saves the queue. */
enum outcome queue_add(struct queue *queue, const struct task_spec *spec, struct enqueued *made,
                       struct slice *detail);
/* Loads the named queue, calls queue_add, dispatches and saves. Schedules and dead letters use this. */
enum outcome queue_enqueue(struct apply *apply, struct slice name, const struct task_spec *spec,
                           struct enqueued *made, struct slice *detail);

static inline bool enqueue_succeeded(enum outcome outcome)
{
    return outcome == OUTCOME_CREATED || outcome == OUTCOME_OK;
}

#endif
