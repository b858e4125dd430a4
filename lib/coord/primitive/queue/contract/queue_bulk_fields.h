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

struct many_result {
    struct slice queue, cursor;
    uint64_t count, kept, former_wait;
    bool more;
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
