/* The operations that start, change and end a membership: group.join, group.leave, group.drain and
 * group.fail. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_JOIN_H
#define COORDD_COORD_PRIMITIVE_GROUP_JOIN_H

#include "coord/primitive/group/group.h"

extern const struct grant_kind group_grant_kind;
bool group_join_starts_lease(const void *arguments);
void group_join(struct apply *apply, const void *arguments);
void group_leave(struct apply *apply, const void *arguments);
void group_drain(struct apply *apply, const void *arguments);
void group_fail(struct apply *apply, const void *arguments);
/* These two return whether the request needs the `manage` permission. */
bool group_leave_manages(const void *args);
bool group_drain_manages(const void *args);

#endif
