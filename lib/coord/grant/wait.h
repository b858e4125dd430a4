/* Waits, deferred work and timers: the three ways in which a primitive leaves work to a later entry. The
 * functions that primitives call are declared in apply.h. */
#ifndef COORDD_COORD_WAIT_H
#define COORDD_COORD_WAIT_H

#include "coord/apply.h"

/* The last byte of the keys of the optional rows that accompany a wait. The letters are stored. */
enum { WAIT_ROW_CALLER = 'b', WAIT_ROW_FENCE = 'f', WAIT_ROW_RIGHTS = 'r' };

extern const struct primitive wait_primitive;

/* Lets the current request wait in place of the request of entry `index`, which must not have an
 * offer. That request fails with OUTCOME_RETRY_IN_FLIGHT. No row refers to it afterwards, so its cancellation and the
 * end of its session have no effect. Responds with an error and returns false if the current request cannot wait. */
bool wait_move(struct apply *apply, uint64_t index, uint64_t wait_ms);

/* The client's node proposes this command to accept a provisional grant (offer.h). */
struct wait_take_args {
    uint64_t index; /* The entry of the waiting request. */
};
extern const struct operation *const operation_wait_take;

#endif
