/* The operations on a whole group: group.put, group.patch, group.delete and group.force. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_CONFIG_H
#define COORDD_COORD_PRIMITIVE_GROUP_CONFIG_H

#include "coord/primitive/group/group.h"

void group_put(struct apply *apply, const void *arguments);
void group_patch(struct apply *apply, const void *arguments);
void group_delete(struct apply *apply, const void *arguments);
void group_force(struct apply *apply, const void *arguments);

#endif
