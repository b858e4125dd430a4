/* Verifies the invariants of group.h, shard_row.h, broadcast_row.h and the transitions. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_CHECK_H
#define COORDD_COORD_PRIMITIVE_GROUP_CHECK_H

#include "coord/primitive/group/group.h"

void group_check(struct rows *rows, struct arena *arena);

#endif
