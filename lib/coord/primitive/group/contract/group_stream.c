#include "coord/primitive/group/contract/group_stream.h"

static const struct field discovered_fields[] = {
    FIELD(1, TEXT, discovered, selection.group, "group"),
    FIELD(2, TEXT, discovered, selection.filter.tag, "tag"),
    FIELD(3, TEXT, discovered, selection.filter.version, "version"),
    FIELD(4, TEXT, discovered, id, "id", .flags = FIELD_NULL),
    FIELD(5, RECORD, discovered, member, "member", .record = &member_view_record),
};
const struct record discovered_record = RECORD("discovered", discovered, discovered_fields);

static const struct field member_fields[] = {
    FIELD(1, TEXT, ranked_member, group, "group"),
    FIELD(2, TEXT, ranked_member, member.id, "id"),
    FIELD(3, TEXT, ranked_member, member.address, "address", .flags = FIELD_NULL),
    FIELD(4, UINT, ranked_member, member.weight, "weight"),
    FIELD(5, TEXTS, ranked_member, member.tags, "tags"),
    FIELD(6, CHOICE, ranked_member, standing, "standing", .choices = standing_choices),
};
const struct record ranked_member_record = RECORD("ranked_member", ranked_member, member_fields);

static const struct field group_fields[] = {
    FIELD(1, TEXT, ranked_group, group, "group"),
    FIELD(2, UINT, ranked_group, panic_percent, "panic"),
};
const struct record ranked_group_record = RECORD("ranked_group", ranked_group, group_fields);

/* Nodes exchange these records, so they follow the rules of coordd/node/wire.h. */
static const struct field load_fields[] = {
    FIELD(1, TEXT, member_load, id, "id"),
    FIELD(2, UINT, member_load, token, "token"),
    FIELD(3, UINT, member_load, load, "load", .flags = FIELD_FRACTION),
    FIELD(4, UINT, member_load, inflight, "inflight", .flags = FIELD_FRACTION),
    FIELD(5, UINT, member_load, capacity, "capacity", .flags = FIELD_FRACTION),
    FIELD(6, JSON, member_load, metrics, "metrics"),
    FIELD(7, TIME, member_load, reported_ms, "as_of"),
    FIELD(8, RECORD, member_load, calls, "calls", .record = &member_calls_record),
    FIELD(9, UINT, member_load, expires_in_ms, "expires_in_ms", .flags = FIELD_HIDDEN),
};
static const struct record load_record = RECORD("member_load", member_load, load_fields);

static const struct field loads_fields[] = {
    FIELD(1, TEXT, member_loads, selection.group, "group"),
    FIELD(2, TEXT, member_loads, selection.filter.tag, "tag"),
    FIELD(3, TEXT, member_loads, selection.filter.version, "version"),
    FIELD(4, BOOL, member_loads, reset, "reset"),
    FIELD(5, LIST, member_loads, members, "members", .record = &load_record),
    FIELD(6, UINT, member_loads, number, "number", .flags = FIELD_HIDDEN),
};
const struct record member_loads_record = RECORD("member_loads", member_loads, loads_fields);

static const struct field heartbeat_fields[] = {
    FIELD(1, TEXT, member_load, id, "id"),
    FIELD(2, UINT, member_load, token, "token"),
    FIELD(3, TIME, member_load, reported_ms, "as_of"),
    FIELD(4, UINT, member_load, expires_in_ms, "expires_in_ms"),
};
static const struct record heartbeat_record = RECORD("member_heartbeat", member_load, heartbeat_fields);

static const struct field heartbeats_fields[] = {
    FIELD(1, TEXT, member_loads, selection.group, "group"),
    FIELD(2, TEXT, member_loads, selection.filter.tag, "tag"),
    FIELD(3, TEXT, member_loads, selection.filter.version, "version"),
    FIELD(4, LIST, member_loads, members, "members", .record = &heartbeat_record),
};
const struct record member_heartbeats_record = RECORD("member_heartbeats", member_loads, heartbeats_fields);
