#include "coord/primitive/group/rows/heartbeats_bytes.h"

#include "coord/primitive/group/rows/heartbeats_state.h"

/* The average overhead of an allocation, of an entry in a map, and of a timer in the heap. */
enum { BLOCK_BYTES = 16, SLOT_BYTES = 32, TIMER_BYTES = 12 };

static size_t block_bytes(size_t size)
{
    return size ? size + BLOCK_BYTES : 0;
}

size_t live_group_bytes(const struct live_group *live_group)
{
    return block_bytes(sizeof *live_group + live_group->member_list.group.size) + SLOT_BYTES +
           block_bytes(live_group->capacity * sizeof(struct seat));
}

void heartbeat_count_bytes(struct heartbeats *heartbeats, struct heartbeat *heartbeat)
{
    const struct member_status *status = &heartbeat->member_status;
    const struct trial *trial = heartbeat->trial;
    size_t bytes = block_bytes(sizeof *heartbeat) + (size_t)2 * SLOT_BYTES + TIMER_BYTES +
                   block_bytes(status->tag_hashes.count * sizeof(uint64_t) + status->id.size +
                               status->zone.size + status->address.size + status->version.size) +
                   block_bytes(status->metrics.size) + block_bytes(status->health_reason.size);
    if (trial)
        bytes += block_bytes(sizeof *trial) + trial->reporters.capacity * sizeof(struct map_slot) +
                 trial->reporters.count * block_bytes(sizeof(struct reporter));
    heartbeats->bytes += bytes - heartbeat->bytes;
    heartbeat->bytes = (uint32_t)bytes;
}

size_t heartbeats_bytes(const struct heartbeats *heartbeats)
{
    return heartbeats->bytes;
}
