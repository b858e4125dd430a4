/* Of tasks what changes, and how. */
#ifndef COORDD_TESTS_UNIT_QUEUE_TASK_STATES_H
#define COORDD_TESTS_UNIT_QUEUE_TASK_STATES_H

#include "base/crc32c.h"
#include "coord/primitive/queue/rows/task_body.h"

/* Which state it may have after another: 0 is that of none. */
static inline bool task_may_follow(uint64_t from, uint64_t to)
{
    /* A replacement or a new admission can lead from any of these states to any other. */
    bool is_waiting = to == TASK_SCHEDULED || to == TASK_BLOCKED || to == TASK_READY;
    switch (from) {
    case 0:
        return is_waiting;
    case TASK_SCHEDULED:
    case TASK_BLOCKED:
        return is_waiting || to == TASK_CANCELLED || to == TASK_DEAD;
    case TASK_READY:
        return to != TASK_DONE;
    case TASK_CLAIMED:
        return is_waiting || to == TASK_DONE || to == TASK_DEAD || to == TASK_CANCELLED;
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
