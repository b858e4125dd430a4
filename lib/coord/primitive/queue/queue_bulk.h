/* What the operations on many tasks share. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_BULK_H
#define COORDD_COORD_PRIMITIVE_QUEUE_BULK_H

#include "coord/primitive/queue/queue.h"

struct many_args {
    struct slice queue, id, group, cursor;
    uint64_t state, limit;
    uint64_t which; /* The `state` of a redrive. */
    bool dry_run, force;
};

struct many_result {
    struct slice queue, cursor;
    uint64_t count, kept;
    bool more;
};

#endif
