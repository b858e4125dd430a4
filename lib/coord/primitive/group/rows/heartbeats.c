#include "coord/primitive/group/rows/heartbeats.h"

#include "base/check.h"
#include "base/memory.h"
#include "coord/primitive/group/rows/heartbeats_members.h"
#include "coord/primitive/group/rows/heartbeats_state.h"

struct heartbeats *heartbeats_new(void)
{
    return memory_new(sizeof(struct heartbeats));
}

void heartbeats_free(struct heartbeats *heartbeats)
{
    heartbeats_forget_all(heartbeats);
    heartbeats_free_forgotten(heartbeats, SIZE_MAX);
    free(heartbeats);
}

void heartbeats_start_leading(struct heartbeats *heartbeats)
{
    CHECK(!heartbeats->leading);
    heartbeats->leading = true;
    heartbeats->from = key_of(KEY_MEMBER);
}

void heartbeats_stop_leading(struct heartbeats *heartbeats)
{
    heartbeats_forget_all(heartbeats);
    heartbeats->leading = heartbeats->ready = false;
    heartbeats->gap_count = 0;
}

bool heartbeats_ready(const struct heartbeats *heartbeats)
{
    return heartbeats->ready;
}

void heartbeats_clock(struct heartbeats *heartbeats, uint64_t now_ms, uint64_t time_ms)
{
    heartbeats->now_ms = now_ms;
    heartbeats->time_ms = time_ms;
}

uint64_t heartbeats_now_ms(const struct heartbeats *heartbeats)
{
    return heartbeats->now_ms;
}
