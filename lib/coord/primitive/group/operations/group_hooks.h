/* The hooks through which the engine reports that a timer has fired or a lease has ended (struct
 * primitive). */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_HOOKS_H
#define COORDD_COORD_PRIMITIVE_GROUP_HOOKS_H

#include "coord/primitive/group/group.h"
#include "coord/txn/fence.h"

void group_timer(struct apply *apply, uint64_t at_ms, struct slice tag);
/* Saves the group that group_lease_ended has left loaded. */
void group_leases_ended(struct apply *apply);
/* Handles the end of a member's lease or a former leader's delay lease. The group stays loaded, because
 * many leases of one group often end in the same entry. */
void group_lease_ended(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason);
/* Returns the path of the member that an attachment names. */
struct slice group_tag_path(struct apply *apply, struct slice tag);
void group_former_ended(struct apply *apply, const struct former *former, enum end_reason reason);
extern const struct fence_kind group_fences[];

#endif
