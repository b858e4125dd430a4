/* The events of tasks and queues. Their codes are permanent. Every change of a task emits an event, so the stored
 * form omits the ID and the queue, which are in the path, and the state, which is the kind. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_EVENTS_H
#define COORDD_COORD_PRIMITIVE_QUEUE_EVENTS_H

#include "coord/primitive/queue/queue.h"

enum queue_event {
    QUEUE_TASK_SCHEDULED = 1,
    QUEUE_TASK_BLOCKED,
    QUEUE_TASK_READY,
    QUEUE_TASK_CLAIMED,
    QUEUE_TASK_DONE,
    QUEUE_TASK_DEAD,
    QUEUE_TASK_CANCELLED,
    QUEUE_TASK_EXPIRED, /* The values up to here equal those of enum task_state. */
    QUEUE_TASK_PROGRESS,
    QUEUE_TASK_CANCEL_REQUESTED,
    QUEUE_TASK_FORGOTTEN,
    QUEUE_SET,
    QUEUE_REMOVED,       /* QUEUE_SET and QUEUE_REMOVED concern the queue itself. */
    QUEUE_TASK_REPLACED, /* A task was replaced without changing state (from level 4). */
    QUEUE_GROUP_CHANGED, /* A task group has new settings, or has lost a task to another group. */
    QUEUE_EVENTS = QUEUE_GROUP_CHANGED
};

struct task_event {
    struct slice id, queue, worker, group, key, reason, error, progress;
    uint64_t state, outcome, dead_reason, attempts, token, wait_ms, run_ms, failures, losses, releases;
    uint64_t not_before;
};

struct queue_set_event {
    bool paused, draining;
};

struct task_group_event {
    struct slice queue, group;
    uint64_t concurrency, rate;
    bool paused;
};

extern const struct event_kind queue_events[QUEUE_EVENTS];

#endif
