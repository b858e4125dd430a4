/* Run-once work (once.c). */
#ifndef COORDD_COORD_PRIMITIVE_ONCE_H
#define COORDD_COORD_PRIMITIVE_ONCE_H

#include "coord/apply.h"

extern const struct operation *const operation_once_begin;

/* Returns the lease whose end would let a waiting client begin the work, or 0. */
uint64_t once_awaited_lease(struct apply *apply, struct slice name);

#endif
