/* Waits, deferred work and timers: the three ways in which a primitive leaves work to a later entry. The
 * functions that primitives call are declared in apply.h. */
#ifndef COORDD_COORD_WAIT_H
#define COORDD_COORD_WAIT_H

#include "coord/apply.h"

/* The last byte of the keys of the optional rows that accompany a wait. The letters are stored. */
enum { WAIT_ROW_CALLER = 'b', WAIT_ROW_FENCE = 'f', WAIT_ROW_RIGHTS = 'r' };

extern const struct primitive wait_primitive;

/* The client's node proposes this command to accept a provisional grant (offer.h). */
struct wait_take_args {
    uint64_t index; /* The entry of the waiting request. */
};
extern const struct operation *const operation_wait_take;

#endif
