/* Records a member's heartbeats in the Raft leader's memory, and marks the member for a proposal if it is
 * suspect or its health has changed. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_HEARTBEATS_HEAR_H
#define COORDD_COORD_PRIMITIVE_GROUP_HEARTBEATS_HEAR_H

#include "coord/primitive/group/group.h"

struct heartbeat;

/* Resets the state for a new membership. */
void heartbeat_begin(struct heartbeats *heartbeats, struct heartbeat *heartbeat, uint64_t now_ms);
/* Updates the pending proposals and the timer after the member's row has been read. */
void heartbeat_look(struct heartbeats *heartbeats, struct heartbeat *heartbeat, uint64_t now_ms);
/* Records a confirmed renewal of the lease. `note` is the encoded struct heartbeat_note that came with it,
 * or empty. Does nothing if the lease is not a member's. */
void heartbeats_hear(struct heartbeats *heartbeats, uint64_t lease, uint64_t arrived_ms, struct slice note);

#endif
