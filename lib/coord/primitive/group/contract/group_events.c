#include "coord/primitive/group/contract/group_events.h"

static const struct field member_fields[] = {
    FIELD(1, TEXT, group_member_event, group, "group", .about = "Name of the group."),
    FIELD(2, TEXT, group_member_event, id, "id", .about = "ID of the member."),
    FIELD(3, CHOICE, group_member_event, state, "state", .choices = member_shown_choices,
          .about = "State of the member after the event."),
    FIELD(4, UINT, group_member_event, token, "token",
          .about = "Fencing token of the membership, as returned by the join."),
    FIELD(5, TEXT, group_member_event, address, "address", .flags = FIELD_NULL,
          .about = "Address at which the member can be reached."),
    FIELD(6, TEXT, group_member_event, zone, "zone", .flags = FIELD_NULL,
          .about = "Zone in which the member runs."),
    FIELD(7, UINT, group_member_event, weight, "weight",
          .about = "Weight of the member, which determines its share of picks, keys and shards."),
    FIELD(8, CHOICE, group_member_event, health, "health", .choices = member_health_choices,
          .about = "Effective health of the member, after the `rise` and `fall` thresholds."),
    FIELD(9, BOOL, group_member_event, guarded, "guarded",
          .about = "Whether the member's TTL has expired and the mass-failure guard is keeping it suspect."),
    FIELD(10, TIME, group_member_event, until_ms, "until_ms",
          .about = "Time at which the member's probation, ejection or half-open state ends."),
    FIELD(11, CHOICE, group_member_event, breaker, "breaker", .choices = member_breaker_choices,
          .about = "State of the member's circuit breaker: `open` while it is ejected, and `half_open` while "
                   "it receives only probes."),
};
const struct record group_member_event_record =
    RECORD("group_member_event", group_member_event, member_fields);

static const struct field group_fields[] = {
    FIELD(1, TEXT, group_state_event, leader, "leader", .flags = FIELD_NULL,
          .about = "ID of the group leader, or null if there is none."),
    FIELD(2, UINT, group_state_event, leader_token, "leader_token", .flags = FIELD_NULL,
          .about = "Fencing token of the group leader, which increases with each new leader."),
    FIELD(3, UINT, group_state_event, alive, "alive",
          .about = "Number of alive members, including those that are recovered or draining."),
    FIELD(4, UINT, group_state_event, suspect, "suspect", .about = "Number of suspect members."),
    FIELD(5, BOOL, group_state_event, guarded, "guarded",
          .about = "Whether the mass-failure guard is active."),
    FIELD(6, CHOICE, group_state_event, guard_cause, "guarded_for", .choices = guard_cause_choices,
          .about = "Which mass-failure guard is active: that of this group, or the one across all groups."),
};
const struct record group_state_event_record = RECORD("group_event", group_state_event, group_fields);

static const struct field shard_event_fields[] = {
    FIELD(1, TEXT, group_shard_event, group, "group", .about = "Name of the group."),
    FIELD(2, UINT, group_shard_event, number, "number", .about = "Number of the shard, starting at 0."),
    FIELD(3, TEXT, group_shard_event, owner, "owner", .flags = FIELD_NULL,
          .about = "ID of the member that owns the shard."),
    FIELD(4, UINT, group_shard_event, token, "token", .flags = FIELD_NULL,
          .about = "Fencing token of the shard's current or most recent owner."),
    FIELD(5, TEXT, group_shard_event, next, "next", .flags = FIELD_NULL,
          .about = "ID of the member that the shard is moving to."),
};
static const struct record group_shard_event_record =
    RECORD("group_shard_event", group_shard_event, shard_event_fields);

static const struct field broadcast_event_fields[] = {
    FIELD(1, TEXT, group_broadcast_event, group, "group", .about = "Name of the group."),
    FIELD(2, UINT, group_broadcast_event, number, "number", .about = "Number of the broadcast."),
    FIELD(3, TEXT, group_broadcast_event, name, "name",
          .about = "Name of the broadcast, which tells members what it is about."),
    FIELD(4, JSON, group_broadcast_event, payload, "payload", .about = "Any JSON value for the recipients."),
    FIELD(5, TEXT, group_broadcast_event, zone, "zone", .flags = FIELD_NULL,
          .about = "Zone to which the broadcast is restricted."),
    FIELD(6, TEXT, group_broadcast_event, tag, "tag", .flags = FIELD_NULL,
          .about = "Tag that a member must have to receive the broadcast."),
    FIELD(7, CHOICE, group_broadcast_event, state, "state", .choices = broadcast_state_choices,
          .about = "Current state of the broadcast."),
    FIELD(8, UINT, group_broadcast_event, targeted, "targeted", .about = "Number of recipients."),
    FIELD(9, UINT, group_broadcast_event, acked, "acked",
          .about = "Number of recipients that have acknowledged the broadcast."),
};
static const struct record group_broadcast_event_record =
    RECORD("group_broadcast_event", group_broadcast_event, broadcast_event_fields);

#define OF_MEMBER(kind, name)                                                                                \
    {                                                                                                        \
        kind, name, &group_member_event_record, NULL                                                         \
    }
#define OF_GROUP(kind, name)                                                                                 \
    {                                                                                                        \
        kind, name, &group_state_event_record, NULL                                                          \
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
