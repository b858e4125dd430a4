/* group.wait, which waits until a group has a minimum number of members. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_WAIT_H
#define COORDD_COORD_PRIMITIVE_GROUP_WAIT_H

#include "coord/primitive/group/group.h"

void group_wait(struct apply *apply, const void *arguments);
/* The watch hook of group.wait. */
void group_watch(struct arena *arena, const void *arguments, struct watch_request *request);

#endif
