/* What a member's row means at a given time. These functions read no other rows. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_MEMBER_CONDITION_H
#define COORDD_COORD_PRIMITIVE_GROUP_MEMBER_CONDITION_H

#include "coord/primitive/group/group.h"

enum { SHOWN_RECOVERED = MEMBER_STATES + 1, SHOWN_DRAINING, FLAP_WINDOW_MS = 3600 * 1000 };

static inline bool member_on_probation(const struct member *member, uint64_t now_ms)
{
    return member->probation_ms > now_ms;
}

/* Returns a 1-based position in member_shown_choices. */
static inline uint64_t member_shown(const struct member *member, uint64_t now_ms)
{
    if (member->state != MEMBER_ALIVE) return member->state;
    if (member->draining) return SHOWN_DRAINING;
    return member_on_probation(member, now_ms) ? SHOWN_RECOVERED : MEMBER_ALIVE;
}

/* Counts the member's flaps in the last hour. */
static inline uint64_t member_flaps(const struct member *member, uint64_t now_ms)
{
    return now_ms - member->flap_ms > FLAP_WINDOW_MS ? 0 : member->flaps;
}

/* Returns an enum breaker. */
static inline uint64_t member_breaker(const struct member *member)
{
    if (member->ejected_ms) return BREAKER_OPEN;
    return member->half_open_ms ? BREAKER_HALF_OPEN : BREAKER_CLOSED;
}

/* Returns when the breaker next changes state by itself, or 0 if it is closed. */
static inline uint64_t group_breaker_turns_ms(const struct member *member)
{
    return member->ejected_ms ? member->ejected_ms : member->half_open_ms;
}

/* Returns whether the member was deleted with its group, although its rows still exist. */
static inline bool member_is_forgotten(const struct group *group, const struct member *member)
{
    return !member_is_up(member->state) && member->order <= group->row.deleted;
}

/* Returns when a member that has failed or left is due for deletion. */
static inline uint64_t member_forget_ms(const struct group *group, const struct member *member)
{
    const struct group_config *config = &group->config;
    /* A sticky drain is stored with its member, which therefore gets the longest possible retention. */
    if (member->sticky) return member->since_ms + 366ULL * 24 * 3600 * 1000;
    return member->since_ms + (member->state == MEMBER_LEFT ? config->reap_left_ms : config->reap_failed_ms);
}

#endif
