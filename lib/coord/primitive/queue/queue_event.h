/* The data of a task's event. The metrics read it directly, because they see every event. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_EVENT_H
#define COORDD_COORD_PRIMITIVE_QUEUE_EVENT_H

#include "base/slice.h"

struct task_event {
    struct slice id, queue, worker, group, key, reason, error, progress;
    uint64_t state, outcome, dead_reason, attempts, token, wait_ms, run_ms, failures, losses, releases;
    uint64_t not_before;
};

#endif
