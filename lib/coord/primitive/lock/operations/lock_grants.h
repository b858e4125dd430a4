/* The kinds of grants that locks make: one hold, or the holds of a multi-lock request. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_OPERATIONS_LOCK_GRANTS_H
#define COORDD_COORD_PRIMITIVE_LOCK_OPERATIONS_LOCK_GRANTS_H

#include "coord/grant/grant.h"

extern const struct grant_kind lock_grant_kind, lock_many_grant_kind;

#endif
