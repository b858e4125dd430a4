/* See first_index.h. */
#include "storage/first_index.h"

#include "base/min_max.h"

uint64_t first_index_at(uint64_t now_ms)
{
    uint64_t time_ms = larger(now_ms, NEW_CLUSTER_EPOCH_MS), fast_ms = lesser(time_ms, NEW_CLUSTER_SLOWER_MS);
    return (fast_ms - NEW_CLUSTER_EPOCH_MS) * NEW_CLUSTER_PER_MS + (time_ms - fast_ms);
}
