/* The ranking of a group's members. Every view and every choice among members derives from member_standing:
 * picks, lists, exports, key owners, shards, the group leader and the counts. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_RANKING_H
#define COORDD_COORD_PRIMITIVE_GROUP_RANKING_H

#include "coord/primitive/group/group.h"

enum standing member_standing(const struct member *member, uint64_t now_ms);

/* --- eligibility --- */

/* Whether the member is eligible regardless of the other members. */
bool member_is_eligible(const struct member *member, uint64_t now_ms);
/* Whether only its probation keeps the member from being eligible. */
bool member_is_withheld(const struct member *member, uint64_t now_ms);
/* Eligibility as clients see it: withheld members are eligible while no other member is. */
bool member_may_work(const struct group *group, const struct member *member);
uint64_t group_eligible(const struct group_row *row);
/* Counts the alive members that are not draining and have the health "fail" or a breaker that is not closed. */
uint64_t group_unhealthy(const struct group_row *row);
/* Whether no member is eligible, for a reason other than that all have left or are draining. */
bool group_is_unavailable(const struct group_row *row);

/* --- traffic --- */

struct census {
    size_t of[STANDINGS]; /* The number of members with each standing. */
};

/* A set of standings is a bit mask. */
static inline unsigned standing_bit(enum standing standing)
{
    return 1U << standing;
}

/* Whether so few members are eligible that others may receive traffic too. */
bool census_panics(const struct census *all, uint64_t panic_percent);
/* Returns the best standing in `available`, a part of `all`, that may receive traffic, or STANDING_EXCLUDED. */
enum standing census_best(const struct census *all, const struct census *available, uint64_t panic_percent);
/* Returns the standings that share the traffic if `best` is the best available one. */
unsigned census_sharing(const struct census *all, enum standing best, uint64_t panic_percent);
/* Returns the standings that receive the traffic if all members are available. */
unsigned census_serving(const struct census *all, uint64_t panic_percent);

#endif
