/* The data of the events that watches see, and the table of their kinds (enum group_event). */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_EVENTS_H
#define COORDD_COORD_PRIMITIVE_GROUP_EVENTS_H

#include "coord/primitive/group/group.h"

struct group_member_event {
    struct slice group, id, address, zone;
    uint64_t state, token, weight, health, until_ms, breaker;
    bool guarded;
};
extern const struct record group_member_event_record;

struct group_state_event {
    struct slice leader;
    uint64_t leader_token, alive, suspect, guard_cause;
    bool guarded;
};
extern const struct record group_state_event_record;

struct group_shard_event {
    struct slice group, owner, next;
    uint64_t number, token;
    struct slice owner_before, next_before; /* Not stored. They wake the long polls of those members. */
};

struct group_broadcast_event {
    struct slice group, name, payload, zone, tag;
    uint64_t number, state, targeted, acked;
};
extern const struct event_kind group_events[GROUP_EVENTS];

#endif
