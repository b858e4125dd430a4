/* What watches see of groups and members. Codes of kinds are for ever. */
#include "base/check.h"
#include "coord/primitive/group/group_discover.h"

struct member_event {
    struct slice group, id, address, zone;
    uint64_t state, token, weight, health, until_ms, breaker;
    bool guarded;
};
static const struct field member_fields[] = {
    FIELD(1, TEXT, member_event, group, "group", .about = "Name of the group."),
    FIELD(2, TEXT, member_event, id, "id", .about = "ID of the member."),
    FIELD(3, CHOICE, member_event, state, "state", .choices = member_shown_choices,
          .about = "State of the member after the event."),
    FIELD(4, UINT, member_event, token, "token",
          .about = "Fencing token of the membership, as returned by the join."),
    FIELD(5, TEXT, member_event, address, "address", .flags = FIELD_NULL,
          .about = "Address at which the member can be reached."),
    FIELD(6, TEXT, member_event, zone, "zone", .flags = FIELD_NULL,
          .about = "Zone in which the member runs."),
    FIELD(7, UINT, member_event, weight, "weight",
          .about = "Weight of the member, which determines its share of picks, keys and shards."),
    FIELD(8, CHOICE, member_event, health, "health", .choices = member_health_choices,
          .about = "Effective health of the member, after the `rise` and `fall` thresholds."),
    FIELD(9, BOOL, member_event, guarded, "guarded",
          .about = "Whether the member's TTL has expired and the mass-failure guard is keeping it suspect."),
    FIELD(10, TIME, member_event, until_ms, "until_ms",
          .about = "Time at which the member's probation, ejection or half-open state ends."),
    FIELD(11, CHOICE, member_event, breaker, "breaker", .choices = member_breaker_choices,
          .about = "State of the member's circuit breaker: `open` while it is ejected, and `half_open` while "
                   "it receives only probes."),
};
static const struct record member_record = RECORD("group_member_event", member_event, member_fields);

struct group_told {
    struct slice leader;
    uint64_t leader_token, alive, suspect, guard_cause;
    bool guarded;
};
static const struct field group_fields[] = {
    FIELD(1, TEXT, group_told, leader, "leader", .flags = FIELD_NULL,
          .about = "ID of the group leader, or null if there is none."),
    FIELD(2, UINT, group_told, leader_token, "leader_token", .flags = FIELD_NULL,
          .about = "Fencing token of the group leader, which increases with each new leader."),
    FIELD(3, UINT, group_told, alive, "alive",
          .about = "Number of alive members, including those that are recovered or draining."),
    FIELD(4, UINT, group_told, suspect, "suspect", .about = "Number of suspect members."),
    FIELD(5, BOOL, group_told, guarded, "guarded", .about = "Whether the mass-failure guard is active."),
    FIELD(6, CHOICE, group_told, guard_cause, "guarded_for", .choices = guard_cause_choices,
          .about = "Which mass-failure guard is active: that of this group, or the one across all groups."),
};
static const struct record group_record = RECORD("group_event", group_told, group_fields);

#define OF_MEMBER(kind, name)                                                                                \
    {                                                                                                        \
        kind, name, &member_record, NULL                                                                     \
    }
#define OF_GROUP(kind, name)                                                                                 \
    {                                                                                                        \
        kind, name, &group_record, NULL                                                                      \
    }
const struct event_kind group_events[GROUP_EVENTS] = {
    OF_MEMBER(GROUP_JOINED, "joined"),
    OF_MEMBER(GROUP_UPDATED, "updated"),
    OF_MEMBER(GROUP_SUSPECTED, "suspected"),
    OF_MEMBER(GROUP_CLEARED, "cleared"),
    OF_MEMBER(GROUP_FAILED, "failed"),
    OF_MEMBER(GROUP_RECOVERED, "recovered"),
    OF_MEMBER(GROUP_STEADY, "steady"),
    OF_MEMBER(GROUP_LEFT, "left"),
    OF_MEMBER(GROUP_REAPED, "reaped"),
    OF_MEMBER(GROUP_DRAINING, "draining"),
    OF_MEMBER(GROUP_HEALTH, "health"),
    OF_MEMBER(GROUP_EJECTED, "ejected"),
    OF_MEMBER(GROUP_UNEJECTED, "unejected"),
    OF_GROUP(GROUP_GUARDED, "guarded"),
    OF_GROUP(GROUP_UNGUARDED, "unguarded"),
    OF_GROUP(GROUP_LEADER, "leader"),
    {GROUP_SHARD_OWNED, "owned", &group_shard_event_record, NULL},
    {GROUP_SHARD_REVOKING, "revoking", &group_shard_event_record, NULL},
    {GROUP_SHARD_FREE, "free", &group_shard_event_record, NULL},
    {GROUP_BROADCAST_SENT, "sent", &group_broadcast_event_record, NULL},
    {GROUP_BROADCAST_DONE, "finished", &group_broadcast_event_record, NULL},
    OF_GROUP(GROUP_SET, "set"),
    OF_GROUP(GROUP_REMOVED, "removed"),
    OF_MEMBER(GROUP_HALF_OPEN, "half_open"),
};

bool group_event_subject(const struct event *event, struct slice *group, struct slice *id)
{
    if (event->kind->kept != &member_record) {
        *group = slice_skip(event->path, strlen(GROUPS_PATH));
        return event->kind->kept == &group_record;
    }
    const struct member_event *data = event->data;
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
    struct member_event *told = arena_alloc(group->apply->arena, sizeof *told);
    *told = (struct member_event){.group = group->name,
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
    if (group_events[event - 1].kept == &member_record) {
        tell_member(group, member, event);
        return;
    }
    struct group_told *told = arena_alloc(group->apply->arena, sizeof *told);
    *told = (struct group_told){.leader = row->leader,
                                .leader_token = row->leader_token,
                                .alive = row->counts[MEMBER_ALIVE],
                                .suspect = row->counts[MEMBER_SUSPECT],
                                .guard_cause = row->guard_cause,
                                .guarded = row->guarded_ms > 0};
    event_add(group->apply, primitive_by_code(GROUP_CODE), (uint8_t)event,
              arena_printf(group->apply->arena, "/groups/%.*s", SLICE_ARGS(group->name)), told, 0);
}
