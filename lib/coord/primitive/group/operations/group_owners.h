/* group.owners, which returns the owners of a key (rendezvous.h). */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_OWNERS_H
#define COORDD_COORD_PRIMITIVE_GROUP_OWNERS_H

#include "coord/primitive/group/group.h"

void group_owners(struct apply *apply, const void *arguments);

#endif
