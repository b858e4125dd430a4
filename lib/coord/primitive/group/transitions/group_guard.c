#include "coord/primitive/group/transitions/group_guard.h"

#include "coord/primitive/group/rows/group_row.h"
#include "coord/primitive/group/rows/group_tags.h"
#include "coord/primitive/group/rows/group_totals.h"
#include "coord/primitive/group/transitions/group_event.h"

enum { SILENT_PERCENT = 50, MEMBERS_MIN = 10, WELL_PERCENT = 70 };

/* Whether more than half of the watched members of all groups are unresponsive, including this one. Those
 * are the suspect members, and the members that have failed in the current window. */
static bool member_totals_guards(struct group *group, const struct member *member)
{
    struct member_totals *member_totals = member_totals_now(group);
    if (group->apply->time_ms >= member_totals->window_end_ms) {
        member_totals->window_ms = member_totals->window_end_ms = group->apply->time_ms;
        member_totals->window_failed = 0;
    }
    bool counted = member->state == MEMBER_SUSPECT && !group_suspects_early(group);
    uint64_t silent = member_totals->sums.silent + member_totals->window_failed + !counted;
    uint64_t all = member_totals->sums.watched + member_totals->window_failed;
    return all >= MEMBERS_MIN && silent * 100 > all * SILENT_PERCENT;
}

/* Counts the member's failure, after member_totals_guards has allowed it. */
static void member_totals_fails(struct group *group, const struct member *member)
{
    struct member_totals *member_totals = member_totals_now(group);
    uint64_t span_ms = member->ttl_ms < TOTALS_WINDOW_MAX_MS ? member->ttl_ms : TOTALS_WINDOW_MAX_MS;
    member_totals->window_failed++;
    if (member_totals->window_end_ms < member_totals->window_ms + span_ms)
        member_totals->window_end_ms = member_totals->window_ms + span_ms;
}

/* Whether another failure would exceed the group's own limit. */
static bool are_too_many(struct group *group, const struct member *member)
{
    const struct group_config *config = &group->config;
    struct group_row *row = &group->row;
    uint64_t now_ms = group->apply->time_ms;
    if (now_ms >= row->window_ms + member->ttl_ms) {
        row->window_ms = now_ms;
        row->window_failed = 0;
    }
    uint64_t limit = (group_up(group) + row->window_failed) * config->guard_percent / 100;
    if (limit < config->guard_min) limit = config->guard_min;
    return row->window_failed >= limit;
}

bool group_guards(struct group *group, const struct member *member)
{
    struct group_row *row = &group->row;
    if (!group->config.guard_percent) return false;
    if (row->guarded_ms) return true;
    group->changed = true;
    bool all = member_totals_guards(group, member);
    if (!all && !are_too_many(group, member)) {
        member_totals_fails(group, member);
        row->window_failed++;
        return false;
    }
    row->guarded_ms = group->apply->time_ms;
    row->guard_cause = all ? GUARD_ALL : GUARD_GROUP;
    group_set_timer(group, GROUP_WORK_GUARD, row->guarded_ms + group->config.guard_max_ms);
    group_emit(group, NULL, GROUP_GUARDED);
    return true;
}

void group_guard_end(struct group *group)
{
    group->row.guarded_total_ms += group->apply->time_ms - group->row.guarded_ms;
    group->row.guarded_ms = group->row.guard_cause = 0;
    group->row.window_failed = group->row.guard_round = group->row.guard_up = 0;
    group->row.window_ms = group->apply->time_ms;
    group->changed = true;
    group_set_timer(group, GROUP_WORK_GUARD, 0);
    group_emit(group, NULL, GROUP_UNGUARDED);
}

void group_guard_look(struct group *group)
{
    if (!group->row.guarded_ms) return;
    if (group->row.counts[MEMBER_ALIVE] * 100 >= group_up(group) * WELL_PERCENT && !group->row.guarded)
        group_guard_end(group);
}
