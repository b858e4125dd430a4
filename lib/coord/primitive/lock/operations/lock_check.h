/* The check of the invariants in lock.h and lock_many.h, which tests run after entries. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_CHECK_H
#define COORDD_COORD_PRIMITIVE_LOCK_CHECK_H

#include "coord/primitive/lock/lock.h"

/* Aborts if an invariant is violated. */
void lock_check(struct rows *rows, struct arena *arena);

#endif
