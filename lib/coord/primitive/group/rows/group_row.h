/* A group's row. An operation loads the group once, lets transitions change it in memory, and saves it at
 * the end. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_ROW_H
#define COORDD_COORD_PRIMITIVE_GROUP_ROW_H

#include "coord/primitive/group/group.h"

/* Counts the alive and suspect members. */
static inline uint64_t group_up(const struct group *group)
{
    return group->row.counts[MEMBER_ALIVE] + group->row.counts[MEMBER_SUSPECT];
}

/* Counts the members, including those that have failed or left. */
uint64_t group_count(const struct group_row *row);
/* Loads the group, or starts an empty one in memory if it does not exist. Do not load it again while it
 * has unsaved changes. */
void group_load(struct group *group, struct apply *apply, struct slice name);
/* Writes the row and the totals if `changed` is set. This creates a group that does not exist yet. */
void group_save(struct group *group);
/* The group must have no member that is up, no broadcasts and no timers. */
void group_remove(struct group *group);
/* Saves the group after members were deleted, without recreating a group that was itself deleted. */
void group_save_forgotten(struct group *group);
/* Checks that the object store keeps exactly `count` groups. */
void group_check_kept(struct rows *rows, uint64_t count);

#endif
