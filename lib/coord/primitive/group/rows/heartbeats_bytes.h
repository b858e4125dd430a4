/* Estimates how much of the Raft leader's memory the members take, so that the node can limit it. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_HEARTBEATS_BYTES_H
#define COORDD_COORD_PRIMITIVE_GROUP_HEARTBEATS_BYTES_H

#include "coord/primitive/group/group.h"

struct heartbeat;
struct live_group;

/* Returns the memory of a group without that of its members. */
size_t live_group_bytes(const struct live_group *live_group);
/* Updates the total after the texts or the reports of a member have changed. */
void heartbeat_count_bytes(struct heartbeats *heartbeats, struct heartbeat *heartbeat);
/* Returns the total of all members and groups. */
size_t heartbeats_bytes(const struct heartbeats *heartbeats);

#endif
