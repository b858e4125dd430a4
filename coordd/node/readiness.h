/* Decides what /readyz reports: whether a write that is sent to this node can be expected to complete. */
#ifndef COORDD_READINESS_H
#define COORDD_READINESS_H

#include <stdbool.h>
#include <stdint.h>

struct node;

struct readiness {
    /* The number of the oldest command in flight, and since when it has been the oldest; 0 if there is
     * none. */
    uint64_t oldest, oldest_since_ms;
    uint64_t following_since_ms; /* Since when a leader has been reachable; 0 if none is. */
    bool stalled;
};

/* Call once in each turn, after node->status was updated. */
bool readiness_check(struct node *node);

#endif
