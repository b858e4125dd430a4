#include "coord/primitive/group/member_load.h"

#include "base/hash.h"

enum { RESPONSE_BYTES = 64 * 1024, NUMBERS_BYTES = 160, HEARTBEAT_BYTES = 80 };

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

static struct member_load load_of(const struct member_status *status, uint64_t expires_in_ms,
                                  struct arena *arena)
{
    struct calls_view *calls = arena_alloc(arena, sizeof *calls);
    *calls =
        (struct calls_view){status->calls.picked, status->calls.ok, status->calls.failed, status->calls.slow};
    return (struct member_load){status->id,       status->token,    status->load,
                                status->inflight, status->capacity, status->reported_ms,
                                expires_in_ms,    status->metrics,  calls};
}

struct member_loads member_loads_read(const struct heartbeats *heartbeats, const struct lease_clock *leases,
                                      uint64_t now_ms, const struct member_loads *query, struct arena *arena)
{
    const struct member_load *wanted = query->members.items;
    struct member_load *found = arena_alloc(arena, query->members.count * sizeof *found);
    size_t count = 0;
    for (size_t bytes = 0; count < query->members.count && bytes < RESPONSE_BYTES; count++) {
        const struct member_status *status =
            heartbeats_status(heartbeats, query->selection.group, wanted[count].id);
        found[count] =
            status ? load_of(status, lease_clock_remaining_unconfirmed(leases, status->lease, now_ms), arena)
                   : (struct member_load){.id = wanted[count].id};
        bytes += member_load_bytes(&found[count]);
    }
    return (struct member_loads){
        .selection = query->selection, .members = {found, count}, .number = query->number};
}

uint64_t member_load_digest(const struct member_load *load)
{
    const struct calls_view calls = load->calls ? *load->calls : (struct calls_view){0};
    const uint64_t numbers[] = {load->load, load->inflight, load->capacity, calls.picked,
                                calls.ok,   calls.failed,   calls.slow};
    uint64_t any = load->metrics.size;
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) any |= numbers[i];
    return any ? hash_bytes(hash_bytes(HASH_BEGIN, slice_of(numbers, sizeof numbers)), load->metrics) | 1 : 0;
}

size_t member_load_bytes(const struct member_load *load)
{
    return NUMBERS_BYTES + load->id.size + load->metrics.size;
}

size_t member_heartbeat_bytes(const struct member_load *load)
{
    return HEARTBEAT_BYTES + load->id.size;
}
