/* Decides what /readyz reports: whether a client that sends a write to this node can expect it to complete.
 */
#ifndef COORDD_READINESS_H
#define COORDD_READINESS_H

#include <stdbool.h>
#include <stdint.h>

struct node;

struct readiness {
    uint64_t oldest,
        oldest_since_ms;         /* the oldest command in flight, and since when; time 0: there is none */
    uint64_t following_since_ms; /* since when a leader has been reachable; 0: none is */
    bool stalled;
};

/* Call once in each turn, after node->status was updated. */
bool readiness_check(struct node *node);

#endif
