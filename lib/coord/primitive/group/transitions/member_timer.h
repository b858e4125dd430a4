/* A member's timer, which ends its probation, changes its circuit breaker, or deletes it after it has
 * departed. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_MEMBER_TIMER_H
#define COORDD_COORD_PRIMITIVE_GROUP_MEMBER_TIMER_H

#include "coord/primitive/group/group.h"

/* Handles GROUP_WORK_MEMBER. It loads and saves the group. */
void member_timer(struct apply *apply, struct slice name, struct slice id, uint64_t at_ms);

#endif
