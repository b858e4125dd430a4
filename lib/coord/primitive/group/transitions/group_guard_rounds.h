/* Fails the members that the mass-failure guard keeps suspect. After `guard_max`, a tenth of the group
 * fails every 10 seconds. The groups under GUARD_ALL take turns, so that a tenth of all their members fail
 * in that time. The caller saves the group. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_GUARD_ROUNDS_H
#define COORDD_COORD_PRIMITIVE_GROUP_GUARD_ROUNDS_H

#include "coord/primitive/group/group.h"

/* Handles GROUP_WORK_GUARD. It loads and saves the group. */
void group_guard_timer(struct apply *apply, struct slice name);
/* Marks the guarded members as failed, and returns how many failed in this entry. The rest follow in the
 * next entries. */
uint64_t group_force_guarded(struct group *group);
/* Adjusts an active guard to new settings. If they disable it, the guarded members fail immediately. A
 * different guard_max counts from when the guard started. */
void group_guard_set(struct group *group, const struct group_config *before);

#endif
