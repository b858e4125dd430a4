/* Waits, deferred work and timers: what a primitive leaves to later entries. */
#ifndef COORDD_COORD_WAIT_H
#define COORDD_COORD_WAIT_H

#include "coord/apply.h"

/* The last byte of the keys of the optional rows that accompany a wait. The letters are stored. */
enum { WAIT_ROW_CALLER = 'b', WAIT_ROW_FENCE = 'f', WAIT_ROW_RIGHTS = 'r' };

extern const struct primitive wait_primitive;

/* Proposed by the node that has the client: what its request was offered (offer.h) is taken. */
struct wait_take_args {
    uint64_t index; /* of the request's entry */
};
extern const struct operation *const operation_wait_take;

#endif
