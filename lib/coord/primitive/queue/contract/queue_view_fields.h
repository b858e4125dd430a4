/* The arguments and results of queue.get and queue.list. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_VIEW_FIELDS_H
#define COORDD_COORD_PRIMITIVE_QUEUE_VIEW_FIELDS_H

#include "coord/primitive/queue/queue.h"

/* The statistics of the last few minutes, as responses show them. wait_ms and run_ms are averages. */
struct queue_window {
    uint64_t enqueued, claimed, done, failed, lost, wait_ms, wait_max_ms, run_ms, run_max_ms;
};

enum queue_cause_code {
    CAUSE_PAUSED = 1,
    CAUSE_CONCURRENCY,
    CAUSE_RATE,
    CAUSE_GROUP_OR_KEY_LIMIT,
    CAUSE_NO_WORKERS,
    CAUSE_WORKERS_BUSY,
    CAUSE_FAILING,
    CAUSE_DEPENDENCIES,
    CAUSE_GROUP_PAUSED
};

struct queue_cause {
    uint64_t code;
    struct slice detail;
};

struct queue_minute_view {
    struct queue_window window; /* It comes first, so that both records can share their fields. */
    uint64_t start_ms;
};

struct queue_rates {
    const struct queue_window *one, *five, *fifteen;
};

struct queue_view {
    struct slice name;
    struct queue_row row;
    struct queue_config config;
    uint64_t waiting, length, oldest_ready_ms, oldest_claimed_ms;
    const struct queue_row *totals;
    const struct queue_rates *rates;
    const struct queue_config *shown_config;
    struct list minutes;   /* struct queue_minute_view */
    struct list causes;    /* struct queue_cause */
    struct list overrides; /* struct slice */
    struct list rights;
};

struct queue_get_args {
    struct slice queue;
    bool minutes, causes, overrides;
};

extern const struct record queue_cause_record, queue_view_record, queue_get_record, queue_list_args_record,
    queue_item_record, queue_list_record;

#endif
