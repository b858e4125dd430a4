/* Visits a fixed set of a queue's tasks over several requests, for a purge, a redrive or a deletion. The cursor
 * holds the whole position, so a client that stops early leaves no state behind.
 *
 * A walk makes one pass over the index of each state of its plan. It skips tasks that were created after its
 * start, and each pass ends at the revision at which it began. Blocked tasks are visited newest first, so that a
 * dependent is handled before its parents. The other states are visited oldest first.
 *
 * A worker can move a task back to a state that the walk has passed. The first states of a plan are therefore
 * repeated in rounds, for the tasks that have changed since the start, until a round removes no task. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_BULK_H
#define COORDD_COORD_PRIMITIVE_QUEUE_BULK_H

#include "coord/primitive/queue/contract/queue_bulk_fields.h"

struct bulk_plan {
    uint8_t states[TASK_STATES]; /* The states in the order of their passes, followed by 0. */
    /* The last state of a round. With 0, the walk skips all tasks that have changed state since its start. */
    uint8_t round_ends;
};

struct bulk_position {
    uint64_t state, order, id;         /* The index entry that was inspected last. */
    uint64_t until;                    /* The highest `order` of this pass. */
    uint64_t start, start_ms, last_id; /* The revision, the time and the highest task ID at the start. */
    uint64_t repeated;                 /* 1 after the first round. */
    uint64_t again; /* 1 if this round needs another. The caller sets it when a task leaves the set. */
};

struct bulk_walk {
    struct apply *apply;
    const struct many_args *args;
    struct many_result *result;
    struct bulk_plan plan;
    struct key prefix; /* Of the index that the walk reads. */
    struct bulk_position at;
    uint64_t looked; /* The rows that this request has inspected. */
};

/* Starts the walk, or resumes it at args->cursor. Returns false if that is not a cursor of this plan. */
bool bulk_begin(struct bulk_walk *walk, struct apply *apply, struct bulk_plan plan,
                const struct many_args *args, struct many_result *result);
/* Finds the next task of args->group. The caller counts it in the result. Returns false at the end of the walk,
 * or after setting `more` and `cursor` because the request has reached a limit. */
bool bulk_next(struct bulk_walk *walk, struct task *task);
/* Cancels the task unless it is terminal, and deletes it unless it is needed. Returns whether it was deleted. */
bool bulk_remove(struct bulk_walk *walk, struct queue *queue, struct task *task, struct slice reason);

#endif
