#include "coord/primitive/group/rows/ranking.h"

#include "base/check.h"
#include "coord/level.h"
#include "coord/primitive/group/rows/member_condition.h"

enum standing member_standing(const struct member *member, uint64_t now_ms)
{
    if (!member_is_up(member->state) || member->starting || member->sticky) return STANDING_EXCLUDED;
    if (member->state == MEMBER_SUSPECT || member->stalled) return STANDING_SILENT;
    if (member->draining) return STANDING_LEAVING;
    uint64_t breaker = member_breaker(member);
    if (member->health == HEALTH_FAIL || breaker == BREAKER_OPEN)
        return member->weight ? STANDING_UP : STANDING_SPARE_UP;
    if (breaker == BREAKER_HALF_OPEN) return member->weight ? STANDING_TRIAL : STANDING_SPARE_UP;
    if (member_on_probation(member, now_ms))
        return member->weight ? STANDING_PROBATION : STANDING_SPARE_PROBATION;
    return member->weight ? STANDING_FIT : STANDING_SPARE;
}

/* --- eligibility --- */

bool member_is_eligible(const struct member *member, uint64_t now_ms)
{
    return member_standing(member, now_ms) <= STANDING_SPARE;
}

bool member_is_withheld(const struct member *member, uint64_t now_ms)
{
    return member_on_probation(member, now_ms) && member_standing(member, now_ms) <= STANDING_SPARE_PROBATION;
}

bool member_may_work(const struct group *group, const struct member *member)
{
    uint64_t now_ms = group->apply->time_ms;
    if (member_is_eligible(member, now_ms)) return true;
    return !group->row.eligible && member_is_withheld(member, now_ms) &&
           rule_holds(group->apply, RULE_MEMBERS_RANKED);
}

uint64_t group_eligible(const struct group_row *row)
{
    return row->eligible ? row->eligible : row->withheld;
}

uint64_t group_unhealthy(const struct group_row *row)
{
    uint64_t others = row->draining + row->eligible + row->withheld;
    CHECK(others <= row->counts[MEMBER_ALIVE]);
    return row->counts[MEMBER_ALIVE] - others;
}

bool group_is_unavailable(const struct group_row *row)
{
    return !group_eligible(row) &&
           (group_unhealthy(row) || row->counts[MEMBER_SUSPECT] || row->counts[MEMBER_FAILED]);
}

/* --- traffic --- */

/* Counts the members for which the service was sized. */
static size_t expected(const struct census *all)
{
    const size_t *of = all->of;
    return of[STANDING_FIT] + of[STANDING_PROBATION] + of[STANDING_TRIAL] + of[STANDING_UP] +
           of[STANDING_SILENT];
}

static bool are_too_few(size_t members, const struct census *all, uint64_t panic_percent)
{
    return members * 100 < expected(all) * panic_percent;
}

bool census_panics(const struct census *all, uint64_t panic_percent)
{
    const size_t *of = all->of;
    if (!expected(all) && !of[STANDING_SPARE] && !of[STANDING_SPARE_PROBATION]) return panic_percent > 0;
    return are_too_few(of[STANDING_FIT] ? of[STANDING_FIT] : of[STANDING_PROBATION], all, panic_percent);
}

enum standing census_best(const struct census *all, const struct census *available, uint64_t panic_percent)
{
    enum standing worst = census_panics(all, panic_percent) ? STANDING_SILENT : STANDING_SPARE_PROBATION;
    for (enum standing best = STANDING_FIT; best <= worst; best++) {
        CHECK(available->of[best] <= all->of[best]);
        if (available->of[best]) return best;
    }
    return STANDING_EXCLUDED;
}

/* Panic mode first adds the members on probation, and the unhealthy ones only if those are not enough. */
unsigned census_sharing(const struct census *all, enum standing best, uint64_t panic_percent)
{
    const unsigned unhealthy = standing_bit(STANDING_TRIAL) | standing_bit(STANDING_UP);
    unsigned sharing = standing_bit(best);
    if (best == STANDING_EXCLUDED) return 0;
    if (best == STANDING_TRIAL) return unhealthy;
    if (best != STANDING_FIT && best != STANDING_PROBATION) return sharing;
    if (census_panics(all, panic_percent)) sharing |= standing_bit(STANDING_PROBATION);
    size_t healthy = all->of[STANDING_FIT] + all->of[STANDING_PROBATION];
    return are_too_few(healthy, all, panic_percent) ? sharing | unhealthy : sharing;
}

unsigned census_serving(const struct census *all, uint64_t panic_percent)
{
    return census_sharing(all, census_best(all, all, panic_percent), panic_percent);
}
