/* Scratch state that primitives keep while one log entry is applied.
 *
 * Each struct belongs to one primitive, and no other code uses its fields. `struct apply` embeds the structs
 * by value, so they are zero when an entry begins and need no allocation. That is why they are declared here
 * and not in the headers of their primitives, which the engine must not include. */
#ifndef COORDD_COORD_PRIMITIVE_SCRATCH_H
#define COORDD_COORD_PRIMITIVE_SCRATCH_H

#include "base/slice.h"

struct kv_scratch {
    uint64_t deleted_by_prefix; /* the number of keys deleted by prefix; only level 1 reads it */
};

struct queue_scratch {
    uint64_t tasks_shared;    /* the number of tasks dispatched to claims */
    uint64_t bytes_shared;    /* the size of those tasks in the responses */
    uint64_t overdue_skipped; /* the number of overdue tasks that dispatch has skipped */
    uint64_t lost_lease;      /* the last lease whose end caused the loss of a task */
    /* These two fields keep queue_suspect_ends from repeating its work. They are the last lease on which the
     * attempt of a suspect task ended, and the queue of that task. An empty name stands for all queues. */
    uint64_t checked_lease;
    struct slice checked_queue;
};

struct group_scratch {
    struct group *loaded; /* the group that stays in memory while several leases end together, or NULL */
};

struct quota_scratch {
    struct quota_trial *trial; /* the transaction whose writes are judged together at its end, or NULL */
    bool exempt;               /* No client could repeat the current writes. */
    bool none;                 /* The cluster is known to have no quota. */
};

#endif
