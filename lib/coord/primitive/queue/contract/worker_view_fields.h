/* The arguments and the result of queue.list_workers. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_WORKER_VIEW_FIELDS_H
#define COORDD_COORD_PRIMITIVE_QUEUE_WORKER_VIEW_FIELDS_H

#include "coord/object/page.h"
#include "coord/primitive/queue/queue.h"

enum worker_state { WORKER_WAITING = 1, WORKER_WORKING, WORKER_GONE };

struct worker_list_args {
    struct page_args page;
    struct slice queue;
    uint64_t state;
};

struct worker_view {
    struct slice worker;
    struct worker_row row;
    uint64_t state, since_ms; /* Both are 0 until they are known. */
};

extern const struct record worker_list_args_record, worker_list_record;

#endif
