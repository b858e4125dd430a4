/* See bandwidth.h. */
#include "tests/sim/world/bandwidth.h"

#include "base/min_max.h"

enum { FRAME_OVERHEAD_BYTES = 32 };

static struct link {
    uint64_t bytes_per_ms, delay_ms;
    uint64_t idle_at_us[PEER_LANES]; /* When the last queued byte leaves. */
} links[NODES_MAX + 1][NODES_MAX + 1];
static size_t frame_limits[NODES_MAX + 1], proxy_bytes;

/* The queued frames keep their times. */
static void set_limit(struct link *link, uint64_t bytes_per_ms, uint64_t delay_ms)
{
    if (!bytes_per_ms) *link = (struct link){0};
    link->bytes_per_ms = bytes_per_ms;
    link->delay_ms = delay_ms;
}

void bandwidth_limit_incoming(unsigned node, uint64_t bytes_per_ms, uint64_t delay_ms)
{
    for (unsigned other = 1; other <= NODES_MAX; other++)
        set_limit(&links[other][node], bytes_per_ms, delay_ms);
}

void bandwidth_limit(unsigned node, uint64_t bytes_per_ms, uint64_t delay_ms)
{
    bandwidth_limit_incoming(node, bytes_per_ms, delay_ms);
    for (unsigned other = 1; other <= NODES_MAX; other++)
        set_limit(&links[node][other], bytes_per_ms, delay_ms);
}

void bandwidth_add_proxies(size_t buffer_bytes)
{
    proxy_bytes = buffer_bytes;
}

void bandwidth_limit_frames(unsigned to, size_t bytes)
{
    frame_limits[to] = bytes;
}

bool bandwidth_drops(unsigned to, size_t bytes)
{
    return frame_limits[to] && bytes > frame_limits[to];
}

/* While both lanes have data, each gets half of the rate. The frames that the other lane has already queued keep
 * their times, and its next frame bears the delay. */
struct transit bandwidth_send(unsigned from, unsigned to, enum peer_lane lane, size_t bytes)
{
    struct link *link = &links[from][to];
    uint64_t now_ms = sim_local_ms(&nodes[from]);
    if (!link->bytes_per_ms) return (struct transit){now_ms + link->delay_ms, now_ms + link->delay_ms};

    uint64_t *own_us = &link->idle_at_us[lane];
    uint64_t *other_us = &link->idle_at_us[lane == PEER_BULK ? PEER_URGENT : PEER_BULK];
    uint64_t start_us = larger(*own_us, now_ms * 1000);
    uint64_t alone_us = (bytes + FRAME_OVERHEAD_BYTES) * 1000 / link->bytes_per_ms;
    uint64_t shared_us = *other_us > start_us ? lesser(alone_us, *other_us - start_us) : 0;
    *own_us = start_us + alone_us + shared_us;
    *other_us += shared_us;
    return (struct transit){start_us / 1000 + link->delay_ms, *own_us / 1000 + link->delay_ms};
}

uint64_t bandwidth_queued_bytes(unsigned from, unsigned to)
{
    const struct link *link = &links[from][to];
    uint64_t idle_at_ms = larger(link->idle_at_us[PEER_URGENT], link->idle_at_us[PEER_BULK]) / 1000;
    if (!link->bytes_per_ms) return UINT64_MAX;
    uint64_t bytes = (larger(idle_at_ms + link->delay_ms, world.now_ms) - world.now_ms) * link->bytes_per_ms;
    return bytes - lesser(bytes, proxy_bytes);
}

uint64_t bandwidth_crossing_ms(unsigned from, unsigned to)
{
    const struct link *link = &links[from][to];
    uint64_t idle_at_ms = larger(link->idle_at_us[PEER_URGENT], link->idle_at_us[PEER_BULK]) / 1000;
    return larger(idle_at_ms, world.now_ms) - world.now_ms + link->delay_ms;
}
