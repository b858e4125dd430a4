/* Executes the operations of a sandbox one at a time, between the turns of its node. */
#ifndef COORDD_SANDBOX_CONTROL_H
#define COORDD_SANDBOX_CONTROL_H

#include "coordd/node/time/skipping.h"
#include "coordd/sandbox/operations.h"
#include "coordd/sandbox/sandbox_node.h"

struct control {
    struct sandbox_node *sandbox;
    struct call_chain queue; /* The first call is being executed if `begun` is set. */
    bool begun;
    struct skip skip;    /* what remains of that call */
    uint64_t skipped_ms; /* since the last reset */
    uint64_t
        outage_end_ms; /* on the monotonic clock plus skipped_ms; it matters only while the node is stopped */
    char owner[SANDBOX_OWNER_MAX + 1]; /* of the last reset */
    uint64_t reserved_until_ms;
    uint64_t start_offset_ms;     /* the starting time minus the real time, modulo 2^64 */
    struct sandbox_result result; /* of the call that is being executed */
    struct skip drain;            /* It lasts through a series of drain calls. */
    uint64_t drained_ms;          /* when the last call of that series ended, or 0 */
};

/* Call this after each turn. Returns false if the node could not be started again. */
bool control_step(struct control *control);
/* Rejects the calls that have not finished. */
void control_shut_down(struct control *control);

#endif
