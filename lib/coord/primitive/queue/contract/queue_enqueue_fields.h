/* The arguments and results of queue.enqueue and queue.enqueue_many. task_options.h has those of each task. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_ENQUEUE_FIELDS_H
#define COORDD_COORD_PRIMITIVE_QUEUE_ENQUEUE_FIELDS_H

#include "coord/primitive/queue/queue.h"

struct enqueued {
    struct slice id, queue;
    uint64_t state;
    bool deduplicated, replaced;
};

struct enqueued_many {
    struct list tasks; /* struct enqueued */
};

/* The details of an error response. `id` and `state` are those of the live task that owns the key. */
struct queue_refusal {
    struct slice queue, id;
    bool paused, draining;
    uint64_t len, max_len, state;
};

struct enqueue_many_args {
    struct slice queue;
    struct list tasks; /* struct enqueue_args */
    bool separable;    /* See txn/retry_items.h. */
};

extern const struct record queue_enqueued_record, queue_enqueued_many_record, queue_refused_record,
    queue_enqueue_record, queue_enqueue_many_record;

#endif
