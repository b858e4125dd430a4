/* The deletion of members that have failed or left. Such a member is kept for its history. Its own timer
 * deletes it after the retention period that was configured when it departed.
 *
 * If the retention is shortened or the group is deleted, a timer of the group (GROUP_WORK_FORGET) deletes
 * the members sooner, oldest first and a limited number per entry. The rows of a deleted group's members
 * thus remain briefly, but clients do not see them: member_is_forgotten hides every member that departed
 * up to the entry that deleted the group. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_FORGET_H
#define COORDD_COORD_PRIMITIVE_GROUP_FORGET_H

#include "coord/primitive/group/group.h"

/* Deletes a member that has failed or left. The caller saves the group. */
void member_forget(struct group *group, struct member *member);
/* `state` is MEMBER_FAILED or MEMBER_LEFT. Returns false if it has no member without a sticky drain. */
bool member_forget_oldest(struct group *group, enum member_state state);
/* Updates the group's deletion timer. Call it after the settings change, the group is deleted, or the
 * member that departed first rejoins. */
void group_forget_refresh(struct group *group);
/* Handles GROUP_WORK_FORGET. It loads and saves the group. */
void group_forget_timer(struct apply *apply, struct slice name);
/* Handles the member's own timer. Returns false if the retention has been extended since it was set. */
bool member_forget_due(struct group *group, struct member *member);

#endif
