/* Decides who should own each shard, some time after members have changed, or immediately if shards are
 * free.
 *
 * Each eligible member has a quota by weight. A member that is above its quota, draining or unhealthy is
 * asked to release shards. A member that is suspect, on probation or ejected keeps its shards and gets no
 * more. If no member is eligible, those on probation or ejected get the shards that are free or must move.
 * A member that has lost its rights never gets more.
 *
 * At most `move_limit` shards move at once. A revocation stops counting after one TTL, so an owner that
 * does not acknowledge cannot delay the others for long. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_REBALANCE_H
#define COORDD_COORD_PRIMITIVE_GROUP_REBALANCE_H

#include "coord/primitive/group/group.h"

/* Handles GROUP_WORK_SHARDS. It loads and saves the group. */
void group_shards_timer(struct apply *apply, struct slice name);

#endif
