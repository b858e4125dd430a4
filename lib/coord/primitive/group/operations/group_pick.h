/* group.pick, which chooses the member for the next request among those that the ranking selects
 * (ranking.h). Half-open members get their probes (heartbeats_report.h).
 *
 * `lib` has no source of randomness, so random choices come from the hash of a counter in the Raft
 * leader's memory. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_PICK_H
#define COORDD_COORD_PRIMITIVE_GROUP_PICK_H

#include "coord/primitive/group/group.h"

void group_pick(struct apply *apply, const void *arguments);

#endif
