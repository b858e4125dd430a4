/* Keeps the commands of two leaders from overlapping after `coordd elect --preempt`. The cluster replaces the
 * old leader immediately, but the old leader learns of that only at its next renewal. */
#ifndef COORDD_CLIENT_PREEMPTION_H
#define COORDD_CLIENT_PREEMPTION_H

#include "coordd/client/waiting.h"

/* The leader that a campaign may displace. It is all zeros if there is none or it could not be read. */
struct predecessor {
    char lease[24];
    uint64_t token, expires_in_ms;
};

/* Reads the current leader of the election at waiting->path. Call it before the campaign. */
void preemption_prepare(struct waiting *waiting, struct predecessor *predecessor);
/* Call this after the grant. If the campaign has displaced a leader, it waits until that leader has given up
 * its lease, or for one TTL of that lease. Returns true if it had to wait. */
bool preemption_wait(struct waiting *waiting, const struct predecessor *predecessor);

#endif
