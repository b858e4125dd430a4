/* The changes of a member's state. Every change goes through these functions. They maintain the counts,
 * state rows, lease, history and timer, and the group's version, guard, leader and shards, and they emit
 * the event. The caller saves the group. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_STATE_H
#define COORDD_COORD_PRIMITIVE_GROUP_STATE_H

#include "coord/primitive/group/group.h"

/* Updates the guard, the leader and the shards after a member has changed. */
void group_refresh(struct group *group);
/* Begins a membership, for a new member or one that rejoins. `resumes` means that the process of the
 * previous membership has kept running. */
void member_begin(struct group *group, struct member *member, enum member_reason reason,
                  enum member_health health, bool resumes);
/* Moves an existing member to `state`. MEMBER_FAILED and MEMBER_LEFT end its lease and free its shards.
 * MEMBER_SUSPECT with the reason MEMBER_EXPIRED means that the guard keeps the member. */
void member_enter(struct group *group, struct member *member, enum member_state state,
                  enum member_reason reason);
/* Stores a member that has changed within its state. */
void member_store(struct group *group, struct member *member, enum group_event event);
/* Starts, changes or ends the drain of a member in any state. `sticky` is an enum sticky, or 0. */
void member_set_drain(struct group *group, struct member *member, bool draining, uint64_t sticky);
/* Stores the health that the Raft leader has observed, if it is valid and differs from the current one. */
void member_set_health(struct group *group, struct member *member, uint64_t health);

#endif
