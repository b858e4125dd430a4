/* The row KEY_MEMBER_PAST, which has a member's history. It changes only at transitions.
 *
 * A member may become suspect many times without an outage, so the changes between up, failed and left
 * have a separate list. Rows from before level 3 lack that list, and it is derived from their transitions.
 *
 * Many members may fail at once, each with dozens of transitions and days. A transition therefore leaves
 * the lists encoded: it prepends the new item and cuts off the oldest. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_PAST_H
#define COORDD_COORD_PRIMITIVE_GROUP_PAST_H

#include "coord/primitive/group/group.h"

struct member_day {
    uint64_t day; /* Days since 1970. */
    uint64_t up_ms, down_ms, failures;
};
struct member_past {
    uint64_t first_ms; /* When the member first joined. */
    /* The total time in finished periods of being up (alive or suspect) and down (failed). Time after
     * leaving counts as neither. */
    uint64_t up_ms, down_ms;
    uint64_t guarded_ms;
    uint64_t failures, recoveries, longest_down_ms;
    struct list transitions; /* The last 64 transitions, newest first. */
    struct list changes;     /* The same, but only those between up, failed and left. */
    struct list days;        /* The last 90 days, newest first. */
    uint64_t ahead_ms;       /* How far the wall clock, which defines the days, is ahead of entry time. */
};

/* Decodes the member's whole history into the arena. */
void member_past_get(struct group *group, struct slice id, struct member_past *past);
/* Adds a transition to the member's history. Call it before the state changes. */
void member_remember(struct group *group, const struct member *member, uint64_t to,
                     enum member_reason reason);

#endif
