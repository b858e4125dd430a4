/* Verifies the invariants of heartbeats_state.h. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_HEARTBEATS_CHECK_H
#define COORDD_COORD_PRIMITIVE_GROUP_HEARTBEATS_CHECK_H

#include "coord/primitive/group/group.h"

void heartbeats_check(const struct heartbeats *heartbeats);

#endif
