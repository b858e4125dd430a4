/* group.heartbeat and group.heartbeats, and the interval at which members should send them. Nothing is
 * logged.
 *
 * A heartbeat is a renewal (lib/coord/lease/README.md), so each operation has two handlers. The first
 * names the leases to renew, each with a struct heartbeat_note for heartbeats_hear. The second builds the
 * response after the Raft leader has confirmed the renewals. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_HEARTBEAT_H
#define COORDD_COORD_PRIMITIVE_GROUP_HEARTBEAT_H

#include "coord/primitive/group/group.h"

/* Returns the member's heartbeat interval, normally a third of its TTL. If the `up` members of all groups
 * would then send more than 20,000 heartbeats per second, the interval grows to keep that rate, with 20%
 * jitter per member. At least two heartbeats always fit into the TTL, which does not change. */
uint64_t group_heartbeat_ms(const struct member *member, uint64_t up);
/* Returns that interval, shortened so that two heartbeats fit into the group's suspect_ms. */
uint64_t group_asks_in_ms(const struct group *group, const struct member *member, uint64_t up);
/* The handlers of group.heartbeat. */
void group_beat_renews(struct apply *apply, const void *arguments);
void group_beat_renewed(struct apply *apply, const void *arguments, const struct renewal *renewals,
                        size_t count);
/* The handlers of group.heartbeats, which is a batch. */
void group_beats_renew(struct apply *apply, const void *arguments);
void group_beats_renewed(struct apply *apply, const void *arguments, const struct renewal *renewals,
                         size_t count);

#endif
