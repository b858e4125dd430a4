/* Parses the selections of group.discover. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_DISCOVER_H
#define COORDD_COORD_PRIMITIVE_GROUP_DISCOVER_H

#include "coord/primitive/group/group.h"

/* The watch hook of group.discover. */
void group_discover(struct arena *arena, const void *args, struct watch_request *request);

#endif
