/* The operations by which members hand off work: group.leader_ack, group.shard_ack, and group.shards,
 * which shows them what to release. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_HANDOFF_H
#define COORDD_COORD_PRIMITIVE_GROUP_HANDOFF_H

#include "coord/primitive/group/group.h"

void group_leader_ack(struct apply *apply, const void *arguments);
void group_shards(struct apply *apply, const void *arguments);
void group_shard_ack(struct apply *apply, const void *arguments);

#endif
