/* group.observe, by which the Raft leader applies what it has concluded from heartbeats and reports. The
 * command is ignored if its term is not that of its entry, because that leader may have heard more since.
 * An item is ignored if the member's token or state has changed. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_OBSERVE_H
#define COORDD_COORD_PRIMITIVE_GROUP_OBSERVE_H

#include "coord/primitive/group/group.h"

void group_observe(struct apply *apply, const void *arguments);

#endif
