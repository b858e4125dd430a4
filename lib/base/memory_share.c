#include "base/memory_share.h"

/* A share is the limit divided by `divisor`. Its minimum lets the largest legal item through, and more than
 * its maximum would not make the node faster. */
static const struct {
    unsigned divisor, min_mib, max_mib;
} shares[MEMORY_USERS] = {
    [MEMORY_IN_FLIGHT] = {8, 32, 1024},   [MEMORY_CONNECTIONS] = {8, 16, 65536},
    [MEMORY_CLIENTS] = {8, 16, 65536},    [MEMORY_RESULTS] = {32, 4, 32},
    [MEMORY_EVENTS] = {16, 8, 64},        [MEMORY_RAFT_ENTRIES] = {16, 8, 64},
    [MEMORY_PEER_QUEUES] = {16, 16, 128}, [MEMORY_WRITE_BUFFER] = {16, 8, 64},
};

static uint64_t limit = UINT64_MAX;

void memory_set_limit(uint64_t bytes)
{
    limit = bytes;
}

uint64_t memory_limit(void)
{
    return limit;
}

size_t memory_share(enum memory_user user)
{
    uint64_t share = limit / shares[user].divisor;
    uint64_t least = (uint64_t)shares[user].min_mib << 20, most = (uint64_t)shares[user].max_mib << 20;
    return (size_t)(share < least ? least : share > most ? most : share);
}
