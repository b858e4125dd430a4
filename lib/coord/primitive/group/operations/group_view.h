/* The queries that show groups and members. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_VIEW_H
#define COORDD_COORD_PRIMITIVE_GROUP_VIEW_H

#include "coord/primitive/group/group.h"

/* Returns a struct of group_view_record. */
const void *group_view_of(struct group *group);
void group_get(struct apply *apply, const void *arguments);
void group_list(struct apply *apply, const void *arguments);
/* Returns a struct of member_view_record, as it would be before the member's first heartbeat. */
const void *member_view_unreported(const struct group *group, const struct member *member);
void group_get_member(struct apply *apply, const void *arguments);
void group_members(struct apply *apply, const void *arguments);

#endif
