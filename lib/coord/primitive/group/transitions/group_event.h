/* Emits the events about groups and members, and tells watches which member an event concerns. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_EVENT_H
#define COORDD_COORD_PRIMITIVE_GROUP_EVENT_H

#include "coord/primitive/group/group.h"

/* Finds the member whose view an event of a group changes. `id` stays unset for an event about the whole group.
 * Returns false if the event changes no view. */
bool group_event_subject(const struct event *event, struct slice *group, struct slice *id);
/* Emits an event about a member, or about the group itself if `member` is NULL. */
void group_emit(struct group *group, const struct member *member, enum group_event event);

#endif
