/* Delays a call with `at_time` or `since_time` until the revision of that time is final.
 *
 * An entry gets its timestamp before it is committed, so a clock cannot show that no further entry will have
 * a given time. Only an applied entry with a later timestamp shows that. If the cluster is idle, this node
 * proposes an entry that does nothing. A stale read waits only for the clock. */
#ifndef COORDD_NODE_REQUEST_READS_TIME_BARRIER_H
#define COORDD_NODE_REQUEST_READS_TIME_BARRIER_H

#include "api/call/mailbox.h"

struct node;

/* A struct of zeroes is ready for use. */
struct time_barrier {
    uint64_t proposed_ms; /* When this node last proposed an entry. */
    uint64_t retry_ms;    /* When the delayed calls need another turn; in the past if there are none. */
};

/* Returns the latest wall-clock time that the call names, or 0. */
uint64_t time_barrier_ms(const struct call *call);
/* Returns true if the call was postponed or rejected. Otherwise it converts `since_time` to `since`. */
bool time_barrier_holds(struct node *node, struct call *call);

#endif
