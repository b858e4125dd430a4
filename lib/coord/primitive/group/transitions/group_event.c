#include "coord/primitive/group/transitions/group_event.h"

#include "coord/primitive/group/contract/group_events.h"
#include "coord/primitive/group/rows/member_condition.h"
#include "coord/primitive/group/rows/member_row.h"

bool group_event_subject(const struct event *event, struct slice *group, struct slice *id)
{
    if (event->kind->kept != &group_member_event_record) {
        *group = slice_skip(event->path, strlen(GROUPS_PATH));
        return event->kind->kept == &group_state_event_record;
    }
    const struct group_member_event *data = event->data;
    *group = data->group;
    *id = data->id;
    return true;
}

static uint64_t until_ms(const struct member *member, enum group_event event)
{
    if (event == GROUP_EJECTED || event == GROUP_HALF_OPEN) return group_breaker_turns_ms(member);
    return event == GROUP_RECOVERED ? member->probation_ms : 0;
}

static void tell_member(struct group *group, const struct member *member, enum group_event event)
{
    struct group_member_event *told = arena_alloc(group->apply->arena, sizeof *told);
    *told = (struct group_member_event){.group = group->name,
                                        .id = member->id,
                                        .address = member->address,
                                        .zone = member->zone,
                                        .state = member_shown(member, group->apply->time_ms),
                                        .token = member->token,
                                        .weight = member->weight,
                                        .health = member->health,
                                        .until_ms = until_ms(member, event),
                                        .breaker = member_breaker(member),
                                        .guarded = member->guarded};
    event_add(group->apply, primitive_by_code(GROUP_CODE), (uint8_t)event,
              member_path(group->apply, group->name, member->id), told, 0);
}

void group_emit(struct group *group, const struct member *member, enum group_event event)
{
    const struct group_row *row = &group->row;
    if (group_events[event - 1].kept == &group_member_event_record) {
        tell_member(group, member, event);
        return;
    }
    struct group_state_event *told = arena_alloc(group->apply->arena, sizeof *told);
    *told = (struct group_state_event){.leader = row->leader,
                                       .leader_token = row->leader_token,
                                       .alive = row->counts[MEMBER_ALIVE],
                                       .suspect = row->counts[MEMBER_SUSPECT],
                                       .guard_cause = row->guard_cause,
                                       .guarded = row->guarded_ms > 0};
    event_add(group->apply, primitive_by_code(GROUP_CODE), (uint8_t)event,
              arena_printf(group->apply->arena, "/groups/%.*s", SLICE_ARGS(group->name)), told, 0);
}
