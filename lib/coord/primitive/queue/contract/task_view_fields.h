/* The arguments and results of queue.get_task and queue.list_tasks. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_TASK_VIEW_FIELDS_H
#define COORDD_COORD_PRIMITIVE_QUEUE_TASK_VIEW_FIELDS_H

#include "coord/object/page.h"
#include "coord/primitive/queue/queue.h"

enum { QUEUE_SEARCH_MAX = 256 };

struct error_group {
    struct slice error, id;
    uint64_t count;
};

struct task_view {
    struct task task;
    struct task_content content;
    struct slice id, result, origin, by;
    struct list after; /* struct slice */
    uint64_t max_attempts, max_losses, not_before, token, lease, expires_in_ms, revision, nominal_ms;
    bool cancel_requested, result_truncated;
};

struct task_get_args {
    struct slice queue, id;
    uint64_t wait_ms;
};

enum { ORDER_OLDEST = 1, ORDER_NEWEST };

struct task_list_args {
    struct page_args page;
    struct slice queue, group, key, search, error;
    uint64_t state, order;
    uint64_t enqueued_after_ms, enqueued_before_ms; /* Wall-clock times, or 0. */
    bool payload, by_error;
};

struct task_page {
    struct page page;
    struct list errors;
};

extern const struct record error_group_record, task_view_record, task_get_record, task_list_args_record,
    task_list_record;

#endif
