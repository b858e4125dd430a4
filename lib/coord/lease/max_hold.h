/* The argument max_hold of locks and elections, which ends a grant however often it is renewed.
 *
 * The time is measured by a timer lease: a LEASE_DELAY lease that starts with the grant and that no client
 * can renew. The grant is attached to it as well as to the holder's lease, and ends with whichever expires
 * first. So max_hold has the guarantees of README.md across pauses, restarts and leader changes. A timer in
 * entry time would not, because entry time relies on wall clocks when the whole cluster restarts.
 *
 * A running timer is never restarted, shortened or added to an existing grant. Restarting would let a stuck
 * holder continue, and the other two would break a promise that an earlier response has made. */
#ifndef COORDD_COORD_PRIMITIVE_MAX_HOLD_H
#define COORDD_COORD_PRIMITIVE_MAX_HOLD_H

#include "coord/lease/lease.h"

/* The properties of the argument, for FIELD. */
#define MAX_HOLD_ARGUMENT                                                                                    \
    "max_hold", .level = 5, .min = 1000, .max = LEASE_KEYS_TTL_MAX_MS,                                       \
                .about = "Time after which the grant ends, however often it is renewed. It counts from the " \
                         "grant, not from the request. Without it, the grant can be renewed indefinitely."

/* The field of a response whose `member` is the timer lease. It must come after "expires_in_ms". */
#define MAX_HOLD_LEFT_FIELD(number, structure, member)                                                       \
    FIELD(number, REMAINING, structure, member, "max_hold_left_ms", .flags = FIELD_CAPS, .level = 5,         \
          .about = "Milliseconds until `max_hold` ends the grant, counted like `expires_in_ms`, which "      \
                   "never exceeds it. The field is absent if the grant has no `max_hold`.")

/* Starts a timer lease and returns it, or returns 0 if `max_hold_ms` is 0. The caller must attach the grant
 * to it. If `implicit_lease` is not 0, it is the lease that was created for the grant alone, and its renewals
 * then report the timer too. */
uint64_t max_hold_start(struct apply *apply, uint64_t max_hold_ms, uint64_t implicit_lease);
/* Returns the running timer that renewals of this lease report, or 0. */
uint64_t max_hold_timer_of(struct apply *apply, const struct lease_row *lease);
/* Checks the max_hold of a request by a lease that already has the grant. It must be 0 or equal that of the
 * grant. Otherwise this responds with an error and returns false. */
bool max_hold_agrees(struct apply *apply, uint64_t requested_ms, uint64_t granted_ms);

#endif
