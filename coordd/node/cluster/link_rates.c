/* See link_rates.h. */
#include "coordd/node/cluster/link_rates.h"

#include "base/min_max.h"
#include "coordd/node/cluster/distance.h"
#include "coordd/node/context.h"
#include "coordd/peers/peers.h"

enum {
    SLOW_SAMPLES = 2, /* One slow sample may be the beginning of a pause. */
    SLOW_START_ROUND_TRIPS = 10,
    BRIEF_MS = 4000,
    KEPT_FACTOR = 4,
    KEPT_MS_MIN = 1500,
    AVERAGED_SAMPLES = 8, /* With packet loss, single samples vary widely. */
    RECOVERY_FACTOR = 4   /* A sample that exceeds the rate by this factor ends the measurement. */
};

/* A rate rejects the very transfers that could correct it, so only lasting slowness is remembered for long. */
static uint64_t kept_ms(const struct link_rate *link)
{
    uint64_t lasted_ms = larger(link->slow_count * LINK_RATE_INTERVAL_MS, BRIEF_MS) - BRIEF_MS;
    return lesser(KEPT_MS_MIN + KEPT_FACTOR * lasted_ms, LINK_RATE_KEPT_MS);
}

static void take_sample(struct link_rate *link, uint64_t bytes, uint64_t took_ms, uint64_t now_ms)
{
    uint64_t bytes_per_s = bytes * 1000 / took_ms;
    if (bytes_per_s > RECOVERY_FACTOR * link->bytes_per_s || now_ms >= link->slow_ms + kept_ms(link))
        link->slow_count = 0;
    bool slow = bytes > PEERS_BUSY_BYTES && bytes < link->queued_bytes;
    if (slow) {
        link->slow_count++;
        link->slow_ms = now_ms;
    }
    /* A link that has emptied its queue might have delivered more, so its sample can only raise the rate. */
    uint64_t weight = lesser(link->slow_count, AVERAGED_SAMPLES);
    if (weight && (slow || bytes_per_s > link->bytes_per_s))
        link->bytes_per_s = ((weight - 1) * link->bytes_per_s + bytes_per_s) / weight;
}

void link_rates_tick(struct node *node)
{
    struct link_rates *rates = &node->cluster.link_rates;
    uint64_t took_ms = node->now_ms - rates->sampled_ms;
    if (took_ms < LINK_RATE_INTERVAL_MS) return;
    const struct raft_config *config = raft_config_in_force(node->raft);
    rates->sampled_ms = node->now_ms;
    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
        struct link_rate *link = &rates->links[i];
        uint64_t to = i < config->member_count ? config->members[i].node : 0;
        if (link->to != to) *link = (struct link_rate){.to = to};
        if (!to || to == node->identity.node) continue;
        struct peer_traffic traffic = peers_traffic(node->peers, to);
        /* After a long turn, the queue may have waited for this thread. */
        if (took_ms > 2 * (uint64_t)LINK_RATE_INTERVAL_MS + node->settings.heartbeat_ms)
            link->queued_bytes = 0;
        take_sample(link, traffic.delivered_bytes - lesser(traffic.delivered_bytes, link->delivered_bytes),
                    took_ms, node->now_ms);
        link->queued_bytes = traffic.queued_bytes;
        link->delivered_bytes = traffic.delivered_bytes;
    }
}

uint64_t link_rates_of(const struct node *node, uint64_t to)
{
    const struct link_rate *links = node->cluster.link_rates.links;
    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++)
        if (links[i].to == to && links[i].slow_count >= SLOW_SAMPLES &&
            links[i].slow_count * LINK_RATE_INTERVAL_MS >=
                SLOW_START_ROUND_TRIPS * distance_to_peer_ms(node, to))
            return links[i].bytes_per_s;
    return 0;
}
