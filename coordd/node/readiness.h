/* Decides what this node may serve. New calls of all protocols, waiting calls, streams and the health endpoints
 * follow this one decision, so that a node that cannot do its job sends its clients to another node. */
#ifndef COORDD_READINESS_H
#define COORDD_READINESS_H

#include "api/call/call_parts.h"
#include "coord/outcome.h"
#include "coordd/node/outage.h"

#include <stdbool.h>
#include <stdint.h>

struct call;
struct node;

enum service {
    SERVICE_WRITES = 1 << 0,
    SERVICE_READS = 1 << 1, /* Linearizable reads, and renewals. */
    SERVICE_STALE_READS = 1 << 2,
    SERVICE_NEW_STREAMS = 1 << 3,
    SERVICE_WAITS = 1 << 4, /* Long polls, and commands that wait for a grant. Open streams end with them. */
    SERVICE_MEMBERSHIP = 1 << 5,
    SERVICE_RESCUE = 1 << 6, /* A stale backup, and the rest of a response that has begun. */
    SERVICE_STATUS = 1 << 7, /* What an operator needs to find the fault. */
    SERVICE_OPEN_STREAMS = 1 << 8,
};

struct verdict {
    enum outcome outcome; /* OUTCOME_OK if the node provides the service. */
    const char *detail;
    bool postpones; /* The call should wait instead of failing. */
};

/* A struct of zeroes is ready for use. */
struct readiness {
    /* The number of the oldest command in flight, and since when it has been the oldest; 0 if there is
     * none. */
    uint64_t oldest, oldest_since_ms;
    uint64_t began_ms, checked_ms; /* The first and the latest check. */
    uint64_t blocked_since_ms;     /* Since when the log has been unwritable; 0 if it is writable. */
    uint64_t lag_ms; /* The age of the state, without the time in which no leader was reachable. */
    bool stuck, lagging;
    bool stalled;    /* A node that has a session is stuck or lagging. */
    bool was_paused; /* A turn has taken long since the state was last current. */
    struct outage outage;
};

/* Call once in each turn, after node->status was updated. Returns whether a write through this node can be expected
 * to complete, which is what the health endpoints report. */
bool readiness_check(struct node *node);
struct verdict readiness_of_service(struct node *node, enum service service);
/* Whether open streams with this patience can stay. If so, more patient ones can too. */
struct verdict readiness_of_streams(struct node *node, enum patience patience);
struct verdict readiness_of_call(struct node *node, const struct call *call);

#endif
