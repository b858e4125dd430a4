/* group.history, which computes the availability of members from their transitions. A member is up while
 * it is alive or suspect, and down while it is failed. Time after leaving counts as neither. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_HISTORY_H
#define COORDD_COORD_PRIMITIVE_GROUP_HISTORY_H

#include "coord/primitive/group/group.h"

void group_history(struct apply *apply, const void *arguments);

#endif
