/* The circuit breaker of each member. It changes with time, and with the verdicts of heartbeats_report.h.
 * The caller saves the group.
 *
 *     closed    -- calls fail ----------------------> open: ejected until ejected_ms
 *     open      -- the ejection ends ---------------> half-open until half_open_ms
 *     half-open -- probes succeed, or time is up ---> closed
 *     half-open -- probes fail ---------------------> open, for twice as long
 *
 * A half-open member normally gets only a few probes (group_pick.h).
 *
 * Invariants:
 *
 * 1. At most one of ejected_ms and half_open_ms is set. If one is, the member is up and has a timer for
 *    that time or earlier, so no breaker stays open or half-open forever.
 * 2. The group's `ejected` and `half_open` count these members.
 * 3. When a member is ejected, the ejected and half-open members, including that one, are at most
 *    `eject_max` percent of the alive ones. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_BREAKER_H
#define COORDD_COORD_PRIMITIVE_GROUP_BREAKER_H

#include "coord/primitive/group/group.h"

/* These two apply a verdict. half_open_ms is the member's value when the calls were reported. If the value
 * has changed since, the verdict is stale and is ignored. */
void group_breaker_bad(struct group *group, struct member *member, uint64_t half_open_ms);
void group_breaker_good(struct group *group, struct member *member, uint64_t half_open_ms);
/* Moves the breaker to its next state if that is due, and returns whether it did. */
bool group_breaker_turn(struct group *group, struct member *member);

#endif
