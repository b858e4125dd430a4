/* The row KEY_TOTALS, which has sums over all groups. It exists only while a group has a member.
 *
 * A group's part of the sums changes only when the group is saved or removed, by the difference between
 * what it is then and what it was when it was loaded. The functions that take a group must be called
 * between group_load and group_save. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_TOTALS_H
#define COORDD_COORD_PRIMITIVE_GROUP_TOTALS_H

#include "coord/primitive/group/group.h"

enum { TOTALS_WINDOW_MAX_MS = 120 * 1000 /* How long a failure counts as unresponsiveness, at most. */ };

/* Reads the row. All sums are 0 if it does not exist. */
struct member_totals group_totals(struct apply *apply);
/* Counts the alive and suspect members of all groups. */
uint64_t member_totals_up(const struct member_totals *member_totals);
/* Whether the group may suspect members early. Its members then count as unresponsive only after their
 * TTL. */
bool group_suspects_early(const struct group *group);
/* group_load calls this to note the group's part of the sums. */
void member_totals_begin(struct group *group);
/* Returns the totals as if the group were saved now. Changes to them are written when it is saved. */
struct member_totals *member_totals_now(struct group *group);
/* Saving or removing the group calls this to write the row if it has changed. */
void member_totals_end(struct group *group);
/* Adds the group's part to `sums`. */
void member_totals_add(const struct group *group, struct group_sums *sums);
/* Checks that the row has these sums. */
void member_totals_check(struct apply *apply, const struct group_sums *sums);

#endif
