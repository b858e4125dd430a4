#include "coord/primitive/group/operations/member_load.h"

#include "base/hash.h"
#include "coord/primitive/group/contract/group_views.h"
#include "coord/primitive/group/rows/heartbeats_members.h"
#include "coord/primitive/group/rows/heartbeats_state.h"
#include "coord/primitive/group/rows/member_list.h"

enum { RESPONSE_BYTES = 64 * 1024, NUMBERS_BYTES = 160, HEARTBEAT_BYTES = 80 };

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
