#include "coord/primitive/group/transitions/group_forget.h"

#include "base/check.h"
#include "coord/level.h"
#include "coord/primitive/group/rows/group_row.h"
#include "coord/primitive/group/rows/group_tags.h"
#include "coord/primitive/group/rows/member_condition.h"
#include "coord/primitive/group/rows/member_row.h"
#include "coord/primitive/group/transitions/group_event.h"
#include "coord/thresholds.h"

enum { NEXT_ENTRY_MS = 1 /* A timer for the entry's own time would fire in that entry. */ };

void member_forget(struct group *group, struct member *member)
{
    bool visible = !member_is_forgotten(group, member);
    member_set_timer(group, member, 0);
    member_delete(group, member);
    group->row.version = group->apply->index;
    if (visible) group_emit(group, member, GROUP_REAPED);
}

/* Finds the member that entered this state first. Returns false if there is none. */
static bool find_oldest(struct group *group, enum member_state state, struct member *member)
{
    struct key from = member_first(group->name, state, slice_of(NULL, 0));
    return group->row.counts[state] && member_next(group, state, &from, member);
}

bool member_forget_oldest(struct group *group, enum member_state state)
{
    struct member member;
    CHECK(!member_is_up(state));
    if (!find_oldest(group, state, &member) || (member.sticky && !member_is_forgotten(group, &member)))
        return false;
    member_forget(group, &member);
    return true;
}

static const enum member_state departed_states[] = {MEMBER_FAILED, MEMBER_LEFT};

/* Only the oldest member of each state matters here. If its own timer is early enough, that timer calls
 * this function again. */
void group_forget_refresh(struct group *group)
{
    uint64_t at_ms = 0, soon_ms = group->apply->time_ms + NEXT_ENTRY_MS;
    if (!rule_holds(group->apply, RULE_GONE_MEMBERS)) return;
    for (size_t i = 0; i < 2; i++) {
        struct member member;
        if (!find_oldest(group, departed_states[i], &member)) continue;
        uint64_t due_ms = member_is_forgotten(group, &member) ? soon_ms : member_forget_ms(group, &member);
        if (due_ms < soon_ms) due_ms = soon_ms;
        if ((due_ms < member.timer_ms || member_is_forgotten(group, &member)) && (!at_ms || due_ms < at_ms))
            at_ms = due_ms;
    }
    group_set_timer(group, GROUP_WORK_FORGET, at_ms);
}

void group_forget_timer(struct apply *apply, struct slice name)
{
    struct group group;
    struct member member;
    group_load(&group, apply, name);
    group.row.forget_timer_ms = 0;
    group.changed = true;
    for (size_t i = 0, count = 0; i < 2; i++)
        while (
            count < thresholds.member_step && find_oldest(&group, departed_states[i], &member) &&
            (member_is_forgotten(&group, &member) || member_forget_ms(&group, &member) <= apply->time_ms)) {
            member_forget(&group, &member);
            count++;
        }
    group_forget_refresh(&group);
    group_save_forgotten(&group);
}

bool member_forget_due(struct group *group, struct member *member)
{
    bool due = !rule_holds(group->apply, RULE_GONE_MEMBERS) || member_is_forgotten(group, member) ||
               member_forget_ms(group, member) <= group->apply->time_ms;
    if (due) {
        member_forget(group, member);
    } else {
        member_set_timer(group, member, member_forget_ms(group, member));
        member_put(group, member);
    }
    group_forget_refresh(group);
    return due;
}
