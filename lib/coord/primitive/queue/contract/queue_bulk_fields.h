/* The arguments and results of queue.purge, queue.redrive and queue.delete. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_BULK_FIELDS_H
#define COORDD_COORD_PRIMITIVE_QUEUE_BULK_FIELDS_H

#include "coord/primitive/queue/queue.h"

struct many_args {
    struct slice queue, id, group, cursor;
    uint64_t state, limit, assume_dead;
    uint64_t which; /* The `state` of a redrive. */
    bool dry_run, force;
};

/* Why a redrive has kept a task. The numbers are stored. */
enum kept_reason {
    KEPT_COPY_CLAIMED = 1,
    KEPT_COPY_COMPLETED,
    KEPT_KEY_HELD,
    KEPT_SUPERSEDED,
    KEPT_DEPENDENCY_FAILED,
    KEPT_DEPENDENCY_DELETED,
    KEPT_DEADLINE,
    KEPT_CANCELLED,
    KEPT_UNKNOWN_HISTORY,
    KEPT_QUEUE_CLOSED
};

struct kept_task {
    struct slice id;
    uint64_t reason;
};

struct many_result {
    struct slice queue, cursor;
    uint64_t count, kept, former_wait;
    bool more;
    struct list kept_tasks; /* struct kept_task */
    struct list cancelled;  /* struct slice: task IDs */
};

enum redriven { REDRIVE_DEAD = 1, REDRIVE_SCHEDULED };

struct queue_delete_args {
    struct slice queue;
    bool force;
    uint64_t assume_dead;
};

struct queue_deleted {
    struct slice queue;
    uint64_t tasks, former_wait;
};

extern const struct record queue_purge_record, queue_redrive_record, queue_purged_record,
    queue_redriven_record, queue_delete_record, queue_deleted_record;

#endif
