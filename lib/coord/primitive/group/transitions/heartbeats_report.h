/* Outlier detection in the Raft leader's memory: finds members that send heartbeats but fail their
 * callers, and paces the probes of half-open members. One faulty caller cannot eject a member, because
 * several must report failures. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_HEARTBEATS_REPORT_H
#define COORDD_COORD_PRIMITIVE_GROUP_HEARTBEATS_REPORT_H

#include "coord/primitive/group/rows/member_list.h"

struct heartbeat;

/* Records the calls that `reporter` made to the member. Returns false if there is no such member.
 *
 * Ejection is proposed when, within 10 seconds, at least eject_requests calls were reported, eject_percent
 * of them failed, and eject_reporters different reporters each saw that share fail. A half-open member is
 * evaluated after eject_probes calls, and needs fewer reporters if so few calls cannot come from that many
 * (heartbeats_report.c). If a smaller share failed, closing its breaker is proposed. Reports about an
 * ejected member are ignored, because they concern calls from before the ejection. */
bool heartbeats_report(struct heartbeats *heartbeats, struct slice group, struct slice id,
                       struct slice reporter, uint64_t ok, uint64_t failed, uint64_t now_ms);
/* Adds reported calls to the counters that queries show for the member. */
void heartbeats_called(struct heartbeats *heartbeats, struct slice group, struct slice id,
                       const struct member_calls *calls);
/* Discards reports and probes after the member's circuit breaker has changed state. */
void heartbeat_turned(struct heartbeats *heartbeats, struct heartbeat *heartbeat);
/* Returns whether the group's next pick may be a probe. A half-open member gets at most eject_probes picks
 * per 10 seconds, so a lost probe is followed by others. Probes take precedence, since in a large group
 * they would otherwise be left to chance. But at most every tenth pick is a probe, or, with fewer than
 * nine other members, as many picks as each of those gets. */
bool heartbeats_probe_is_due(const struct heartbeats *heartbeats, struct slice group);
/* Returns the position among the half-open members at which the search for the next probe starts. */
size_t heartbeats_probe_from(const struct heartbeats *heartbeats, struct slice group);
/* Returns whether the member may get another probe in the current 10 seconds. */
bool heartbeats_has_probe(const struct heartbeats *heartbeats, const struct member_status *member_status);
/* Records that the member was picked for a probe. `others` is the number of other members that could have
 * been picked. Call it after heartbeats_next_turn. */
void heartbeats_probe(struct heartbeats *heartbeats, const struct member_status *member_status,
                      size_t others);

#endif
