/* The arguments and results of the operations on one task: complete, fail, release, progress, extend and cancel. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_FINISH_FIELDS_H
#define COORDD_COORD_PRIMITIVE_QUEUE_FINISH_FIELDS_H

#include "coord/primitive/queue/queue.h"

struct failing {
    struct slice error;
    bool permanent;
    uint64_t retry_after_ms; /* 0 selects the queue's backoff, unless the request has set it. */
    bool explicit_retry_after;
};

/* A task after the operation. */
struct task_told {
    struct slice id, queue, cancel_reason;
    uint64_t state, attempts, failures, losses, releases, not_before_ms, dead_reason, former_wait;
    bool cancel_requested;
};

/* The details of an error response. */
struct claim_refused {
    struct slice queue, id, worker;
    uint64_t state, attempt, since_ms;
};

struct task_claim_args {
    struct slice queue, id;
    uint64_t token;
};

struct task_complete_args {
    struct task_claim_args claim;
    struct slice result;
    bool result_truncated;
};

struct task_fail_args {
    struct task_claim_args claim;
    struct failing failing;
};

struct task_release_args {
    struct task_claim_args claim;
    uint64_t delay_ms;
};

struct task_progress_args {
    struct task_claim_args claim;
    struct slice progress;
};

struct task_extend_args {
    struct task_claim_args claim;
};

struct task_extended {
    struct slice id, cancel_reason;
    uint64_t lease, ttl_ms, expires_in_ms, timeout_left_ms, ends_in_ms;
    bool cancel_requested;
};

struct task_cancel_args {
    struct slice queue, id, reason;
    uint64_t grace_ms, token, assume_dead;
    bool if_unclaimed;
};

extern const struct record queue_told_record, claim_refused_record, queue_complete_record, queue_fail_record,
    queue_release_record, queue_progress_record, queue_extend_record, queue_extended_record,
    queue_cancel_record;

#endif
