/* Returns what the Raft leader should propose as group.observe: the members whose deadlines have passed,
 * and those that a heartbeat or a report has marked. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_HEARTBEATS_DUE_H
#define COORDD_COORD_PRIMITIVE_GROUP_HEARTBEATS_DUE_H

#include "coord/primitive/group/contract/group_arguments.h"

/* Returns when there may be something to propose: 0 for immediately, UINT64_MAX if nothing is pending. This and
 * heartbeats_due inspect a limited number of members, so repeat them until the time is in the future. */
uint64_t heartbeats_next_ms(struct heartbeats *heartbeats);
/* Returns at most `max` observations to propose, for deadlines up to by_ms. Each is returned once. */
size_t heartbeats_due(struct heartbeats *heartbeats, uint64_t by_ms, struct observe_item *items, size_t max);
/* Makes the items due again after proposing them failed, as it does during a leadership transfer. */
void heartbeats_not_proposed(struct heartbeats *heartbeats, const struct observe_item *items, size_t count);

#endif
