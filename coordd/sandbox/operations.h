/* The operations below /v1/sandbox. They never reach the node or its log, so they have no codes. */
#ifndef COORDD_SANDBOX_OPERATIONS_H
#define COORDD_SANDBOX_OPERATIONS_H

#include "coord/operation.h"

enum { SANDBOX_OWNER_MAX = 255 };
#define SANDBOX_SKIP_MAX_MS (36500ULL * 24 * 3600 * 1000) /* since the last reset */

/* Positions in the table of operations. */
enum sandbox_action { SANDBOX_RESET, SANDBOX_RESERVE, SANDBOX_ADVANCE, SANDBOX_OUTAGE, SANDBOX_DRAIN };

struct sandbox_args {
    struct slice owner;
    uint64_t duration_ms;
    uint64_t time_ms; /* 0 for the real time */
    struct list queues;
};

struct sandbox_result {
    uint64_t time_ms;
    bool empty, advanced; /* only for drain */
};

extern const struct primitive sandbox_primitive;

static inline enum sandbox_action sandbox_action_of(const struct operation *operation)
{
    return (enum sandbox_action)(operation - sandbox_primitive.operations);
}

#endif
