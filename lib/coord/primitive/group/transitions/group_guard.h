/* Starts and ends the mass-failure guard, which keeps members suspect although their leases have expired.
 * It does not hold back the locks and claims that are attached to those leases. The caller saves the
 * group.
 *
 * A group's own guard starts if more than `guard` percent of its members, and more than `guard_min`, would
 * fail within one TTL. It lets the first few fail, so many small groups would all fail if the Raft leader
 * were partitioned from them. The guard therefore also starts if more than half of the members of all
 * groups with a guard are unresponsive (GUARD_ALL).
 *
 * The guard ends when it keeps no member and at least 70% of the members that are up are alive.
 * group_guard_rounds.h makes sure that it always ends. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_GUARD_H
#define COORDD_COORD_PRIMITIVE_GROUP_GUARD_H

#include "coord/primitive/group/group.h"

/* Call this when the member's lease has expired. Returns true if the member must stay suspect, and starts
 * the guard if necessary. Otherwise it counts the member's failure. */
bool group_guards(struct group *group, const struct member *member);
/* Deactivates the guard, which must keep no member. */
void group_guard_end(struct group *group);
/* Deactivates the guard if the group has recovered. Call it after every transition. */
void group_guard_look(struct group *group);

#endif
