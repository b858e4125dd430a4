/* Of tasks what changes, and how. */
#ifndef COORDD_TESTS_UNIT_QUEUE_TASK_STATES_H
#define COORDD_TESTS_UNIT_QUEUE_TASK_STATES_H

#include "base/crc32c.h"
#include "coord/primitive/queue/rows/task_body.h"

/* Which state it may have after another: 0 is that of none. */
static inline bool task_may_follow(uint64_t from, uint64_t to)
{
    switch (from) {
    case 0:
        return to == TASK_SCHEDULED || to == TASK_BLOCKED || to == TASK_READY;
    case TASK_SCHEDULED:
    case TASK_BLOCKED:
        return to == TASK_READY || to == TASK_CANCELLED || to == TASK_DEAD ||
               (from == TASK_BLOCKED && to == TASK_SCHEDULED);
    case TASK_READY:
        return to == TASK_CLAIMED || to == TASK_CANCELLED || to == TASK_EXPIRED || to == TASK_DEAD ||
               to == TASK_SCHEDULED; /* it is replaced by one that waits */
    case TASK_CLAIMED:
        return to == TASK_DONE || to == TASK_READY || to == TASK_SCHEDULED || to == TASK_DEAD ||
               to == TASK_CANCELLED;
    default:
        /* A redrive cancels a dead-letter copy, even a dead one. */
        return from == TASK_DEAD && (to == TASK_READY || to == TASK_BLOCKED || to == TASK_CANCELLED);
    }
}

/* What is to be done, and how: it changes with an event only, for those who poll or watch. */
static inline uint32_t task_looks(struct apply *apply, const struct task *task)
{
    const uint64_t numbers[] = {task->priority, task->deadline_ms, task->timeout_ms};
    struct task_body body;
    task_body(apply, task, &body);
    return crc32c(crc32c(0, numbers, sizeof numbers), body.content.payload.data, body.content.payload.size);
}

#endif
