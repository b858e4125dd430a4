#include "coord/primitive/group/transitions/group_guard_rounds.h"

#include "base/check.h"
#include "coord/level.h"
#include "coord/primitive/group/rows/group_row.h"
#include "coord/primitive/group/rows/group_tags.h"
#include "coord/primitive/group/rows/group_totals.h"
#include "coord/primitive/group/rows/member_row.h"
#include "coord/primitive/group/transitions/group_guard.h"
#include "coord/primitive/group/transitions/group_state.h"
#include "coord/thresholds.h"

enum {
    ROUND_MS = 10 * 1000,
    ROUND_PERCENT = 10,
    ROUNDS_AHEAD_MS = 90 * 1000,
    NEXT_ENTRY_MS = 1, /* A timer for the entry's own time would fire in that entry. */
    PACE_MS = 10000,
    PACE_PERCENT = 10,
};

/* Returns when this number of members may fail in a group that is under GUARD_ALL. */
static uint64_t member_totals_round_ms(struct group *group, uint64_t members)
{
    struct member_totals *member_totals = member_totals_now(group);
    uint64_t now_ms = group->apply->time_ms, most = (member_totals->sums.watched * ROUND_PERCENT + 99) / 100;
    if (member_totals->round_ms + ROUND_MS <= now_ms) {
        member_totals->round_ms = now_ms;
        member_totals->round_members = 0;
    } else if (member_totals->round_members && member_totals->round_members + members > most &&
               member_totals->round_ms < now_ms + ROUNDS_AHEAD_MS) {
        member_totals->round_ms += ROUND_MS;
        member_totals->round_members = 0;
    }
    member_totals->round_members += members;
    return member_totals->round_ms > now_ms ? member_totals->round_ms : now_ms;
}

/* Fails up to `max` guarded members, oldest first. */
static uint64_t fail_guarded(struct group *group, uint64_t max, enum member_reason reason)
{
    struct key from = member_first(group->name, MEMBER_SUSPECT, slice_of(NULL, 0));
    struct member member;
    uint64_t failed = 0;
    while (failed < max && group->row.guarded && member_next(group, MEMBER_SUSPECT, &from, &member)) {
        if (!member.guarded) continue;
        member_enter(group, &member, MEMBER_FAILED, reason);
        failed++;
    }
    return failed;
}

/* Fails as many members of this round as one entry may, and sets the timer for the rest or for the next
 * round. */
static uint64_t continue_round(struct group *group, enum member_reason reason)
{
    uint64_t now_ms = group->apply->time_ms, round = group->row.guard_round;
    uint64_t failed =
        fail_guarded(group, round < thresholds.member_step ? round : thresholds.member_step, reason);
    if (!group->row.guarded_ms) return failed;
    group->row.guard_round -= failed;
    group->changed = true;
    if (!group->row.guarded)
        group_guard_end(group);
    else
        group_set_timer(group, GROUP_WORK_GUARD, now_ms + (group->row.guard_round ? NEXT_ENTRY_MS : PACE_MS));
    return failed;
}

/* A round has a tenth of the most members that were up in any round, so the guard ends after ten rounds
 * unless more members join and fail. */
static uint64_t next_round(struct group *group)
{
    uint64_t now = group_up(group), pace = now * PACE_PERCENT / 100;
    if (!rule_holds(group->apply, RULE_GUARD_ROUNDS)) return pace ? pace : 1;
    if (group->row.guard_up < now) group->row.guard_up = now;
    return (group->row.guard_up * PACE_PERCENT + 99) / 100;
}

void group_guard_timer(struct apply *apply, struct slice name)
{
    struct group group;
    group_load(&group, apply, name);
    CHECK(group.row.guarded_ms);
    group.row.guard_timer_ms = 0;
    uint64_t at_ms = 0;
    if (!group.row.guard_round) {
        group.row.guard_round = next_round(&group);
        if (group.row.guard_cause == GUARD_ALL) at_ms = member_totals_round_ms(&group, group.row.guard_round);
    }
    if (at_ms > apply->time_ms)
        group_set_timer(&group, GROUP_WORK_GUARD, at_ms);
    else
        continue_round(&group, MEMBER_EXPIRED);
    group_save(&group);
}

uint64_t group_force_guarded(struct group *group)
{
    if (!group->row.guarded_ms) return 0;
    group->row.guard_round = group->row.guarded;
    return continue_round(group, MEMBER_FORCED);
}

void group_guard_set(struct group *group, const struct group_config *before)
{
    struct group_row *row = &group->row;
    uint64_t now_ms = group->apply->time_ms, ends_ms = row->guarded_ms + group->config.guard_max_ms;
    if (!row->guarded_ms || !rule_holds(group->apply, RULE_GUARD_EDITS)) return;
    if (!group->config.guard_percent)
        group_force_guarded(group);
    else if (row->guard_timer_ms == row->guarded_ms + before->guard_max_ms)
        group_set_timer(group, GROUP_WORK_GUARD, ends_ms > now_ms ? ends_ms : now_ms + NEXT_ENTRY_MS);
}
