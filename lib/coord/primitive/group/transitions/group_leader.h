/* The leader of a group. If the group is configured to have one, it is the member that has been alive
 * longest. A new leader is eligible if any member is, and is never a member that is still starting.
 *
 * A leader that leaves or whose lease ends has stopped. A leader that drains, or whose group no longer
 * wants a leader, learns this from the response to its next heartbeat. If that response is lost, it may
 * keep leading until its TTL expires. It is then the former leader, and no other member leads until it
 * acknowledges that it has stopped, its membership ends, or its TTL has passed on a dedicated lease
 * (LEASE_DELAY). A process that joins with the leader's ID is the same member after a restart. It leads
 * when the earlier process has stopped (group_former.h).
 *
 * A member that has lost its rights is skipped. No entry notifies the group when rights return, so a group
 * that is left without a leader repeats the search every GROUP_RECHECK_MS.
 *
 * Invariants:
 *
 * 1. A token belongs to one leader. It increases with each change, including a change to no leader.
 * 2. The former leader is a member whose lease has not ended. While there is one, no member leads. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_LEADER_H
#define COORDD_COORD_PRIMITIVE_GROUP_LEADER_H

#include "coord/primitive/group/group.h"

/* Lets the next leader start, because the former leader has acknowledged or its delay lease has ended. */
void group_former_stopped(struct group *group);
/* Updates the group's leader. Call it after every transition. */
void group_leader_refresh(struct group *group);
/* The same after a leader whose membership was taken away has stopped. A member with its ID is preferred. */
void group_leader_pass_on(struct group *group, struct slice id);
/* Handles GROUP_WORK_LEADER. It loads and saves the group. */
void group_leader_timer(struct apply *apply, struct slice name);

#endif
