/* The hooks (struct primitive) through which the engine changes a lock without a request from a client. Each
 * finds the lock by a tag (lock.h) and runs a transition. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_HOOKS_H
#define COORDD_COORD_PRIMITIVE_LOCK_HOOKS_H

#include "coord/primitive/lock/lock.h"

/* Ends what was attached to the lease: a hold, a wait, a remembered place or the lock delay. */
void lock_lease_ended(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason);
/* The wait of entry `index` has timed out, or its client has disconnected. */
void lock_former_ended(struct apply *apply, const struct former *former, enum end_reason reason);
void lock_wait_ended(struct apply *apply, uint64_t index, struct slice tag, enum end_reason reason);
/* A retry of the request takes over its wait. */
void lock_wait_moved(struct apply *apply, struct slice tag, uint64_t wait_ms);
/* Makes a grant that lock_advance has deferred. */
void lock_deferred(struct apply *apply, struct slice tag);
/* Ends a cooldown, or forgets a remembered place. */
void lock_timer(struct apply *apply, uint64_t at_ms, struct slice tag);

#endif
