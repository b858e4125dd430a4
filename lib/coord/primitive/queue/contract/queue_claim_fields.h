/* The arguments and results of queue.claim, queue.claim_any, queue.next and queue.unclaim. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_CLAIM_FIELDS_H
#define COORDD_COORD_PRIMITIVE_QUEUE_CLAIM_FIELDS_H

#include "coord/primitive/queue/queue.h"

enum {
    /* The longest worker name. It must fit into a key after an index and a queue's name. */
    QUEUE_WORKER_MAX = 240,
    QUEUE_LEASE_TASKS_MAX = 4096, /* The most tasks of one queue on one lease. */
};

struct claim_ask {
    struct slice queue, worker; /* Only queue.claim sets `queue`. */
    uint64_t max, wait_ms, ttl_ms, lease;
    struct list queues; /* struct slice: the queues of a claim on several. */
    uint64_t order;     /* enum claim_order */
};
enum claim_order { CLAIM_FAIR = 1, CLAIM_STRICT };

struct finished { /* What became of one task that queue.next was asked to finish. */
    struct slice id;
    struct slice code; /* The outcome's code, such as "done" or "claim_lost". */
    uint64_t state;
};

/* The response to queue.claim or queue.next. */
struct claimed {
    struct list finished; /* struct finished */
    struct slice queue;
    /* `expires` holds the lease's ID, which FIELD_REMAINING turns into a duration. */
    uint64_t token, lease, expires;
    struct list tasks; /* struct claimed_task */
};

/* The outcome of a parent task, as its child's worker receives it. */
struct task_input {
    struct slice id, queue, result;
    uint64_t state;
    bool result_omitted, result_truncated;
};

struct claimed_task {
    struct task_content content;
    struct slice id, queue, key, group, progress, origin, error;
    uint64_t token, attempts, failures, losses, priority, lease, expires;
    uint64_t enqueued_ms, timeout_ms, deadline_ms, dead_reason, ends_in_ms, nominal_ms;
    struct list inputs; /* struct task_input */
};

struct queue_next_item {
    struct slice id, result, error;
    uint64_t token, retry_after_ms;
    bool permanent, result_truncated, explicit_retry_after;
};

struct queue_next_args {
    struct slice queue;
    struct list done, failed; /* struct queue_next_item */
    const struct claim_ask *claim;
};

struct queue_unclaim_args {
    struct slice queue;
    uint64_t token, lease;
    uint64_t request; /* The undelivered request. Without it, claims on named leases are not undone. */
};

extern const struct record finished_record, queue_claim_record, queue_claim_any_record, queue_next_record,
    queue_unclaim_record, queue_claimed_record, queue_next_result_record;

#endif
