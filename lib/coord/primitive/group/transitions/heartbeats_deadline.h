/* When a member that sends no heartbeat becomes suspect, in the Raft leader's memory.
 *
 * A heartbeat normally does not move the member's timer. A timer that fires early is set to the real
 * deadline (heartbeats_due.h). A heartbeat thus costs one lookup, and a member moves in the heap about
 * once per suspicion timeout. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_HEARTBEATS_DEADLINE_H
#define COORDD_COORD_PRIMITIVE_GROUP_HEARTBEATS_DEADLINE_H

#include "coord/primitive/group/group.h"

struct heartbeat;
struct group_config;
struct live_group;

/* Replaces the settings of a group, in constant time. No member becomes suspect earlier because of it. */
void live_group_configure(struct live_group *live_group, const struct group_config *config);
/* Returns how long the member may be silent before it becomes suspect. */
uint64_t heartbeat_span_ms(const struct heartbeat *heartbeat);
/* Returns when the member becomes suspect unless it sends a heartbeat. */
uint64_t heartbeat_deadline_ms(const struct heartbeats *heartbeats, const struct heartbeat *heartbeat);
/* Sets or removes the member's timer according to its state and deadline. */
void heartbeat_schedule(struct heartbeats *heartbeats, struct heartbeat *heartbeat);
/* Records that the event loop stalled until now_ms. A member's deadline is extended by the longest stall
 * since its last heartbeat, not by their sum. */
void heartbeats_gap(struct heartbeats *heartbeats, uint64_t gap_ms, uint64_t now_ms);
/* A loaded member that this leader has not heard from has been silent since at_ms, which may be negative. Its
 * lease counts from that time, and the member must become suspect before the lease ends. */
void heartbeats_set_last_contact(struct heartbeats *heartbeats, uint64_t lease, int64_t at_ms);
/* Only for `coordd sandbox`: adds by_ms to the silence of the member that has this lease, if there is one. */
void heartbeats_age(struct heartbeats *heartbeats, uint64_t lease, uint64_t by_ms);

#endif
