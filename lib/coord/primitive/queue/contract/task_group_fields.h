/* The arguments and results of queue.get_group, queue.list_groups, queue.patch_group and queue.cancel_many. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_CONTRACT_TASK_GROUP_FIELDS_H
#define COORDD_COORD_PRIMITIVE_QUEUE_CONTRACT_TASK_GROUP_FIELDS_H

#include "coord/object/page.h"
#include "coord/primitive/queue/queue.h"

struct task_group_args {
    struct slice queue, group;
    uint64_t paused, concurrency, rate, given;
    bool default_concurrency, default_rate;
};

struct task_group_config {
    uint64_t concurrency, rate;
};

struct task_group_view {
    struct slice queue, name;
    struct task_group row;
    const struct task_group_config *config;
    struct list overrides; /* struct slice */
    uint64_t length, revision;
    bool incomplete;
};

struct task_group_list_args {
    struct page_args page;
    struct slice queue;
    bool only_paused;
};

struct task_group_page {
    struct page page;
    bool incomplete;
};

struct cancel_many_args {
    struct slice queue, group, reason, cursor;
    uint64_t grace_ms, limit, assume_dead;
    bool dry_run;
};

struct cancel_many_result {
    struct slice queue, cursor;
    uint64_t cancelled, requested;
    bool more;
};

extern const struct record task_group_get_record, task_group_patch_record, task_group_view_record,
    task_group_list_args_record, task_group_list_record, queue_cancel_many_record,
    queue_cancelled_many_record;

#endif
