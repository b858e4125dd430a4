/* See link_rates.h. */
#include "coordd/node/cluster/link_rates.h"

#include "base/min_max.h"
#include "coordd/node/cluster/distance.h"
#include "coordd/node/context.h"
#include "coordd/peers/peers.h"

enum {
    SLOW_FOR_MS = 1000, /* A briefer queue may be a burst or a pause. */
    BURST_MS = 500,     /* Over a shorter time, buffers can make a link look broken. */
    SLOW_START_ROUND_TRIPS = 10,
    KEPT_MS = 1500, /* A rate rejects the very transfers that could correct it, so it must expire soon. */
    FORGOTTEN_MS = 4000, /* A later slow sample begins a new measurement. */
    AVERAGED_MS = 3000   /* With packet loss, single samples vary widely. */
};

static void take_sample(struct link_rate *link, struct peer_traffic traffic, uint64_t now_ms)
{
    uint64_t bytes = traffic.delivered_bytes - lesser(traffic.delivered_bytes, link->delivered_bytes);
    uint64_t took_ms = now_ms - link->sampled_ms;
    bool queues = bytes < link->queued_bytes, slow = queues && bytes > PEERS_BUSY_BYTES;
    if (queues && !slow && took_ms < BURST_MS) return;
    if (now_ms >= link->slow_ms + FORGOTTEN_MS) link->lasted_ms = 0;
    if (slow) {
        uint64_t past_ms = lesser(link->lasted_ms, AVERAGED_MS);
        link->bytes_per_s = (past_ms * link->bytes_per_s + 1000 * bytes) / (past_ms + took_ms);
        link->lasted_ms += took_ms;
        link->slow_ms = now_ms;
    }
    link->sampled_ms = now_ms;
    link->queued_bytes = traffic.queued_bytes;
    link->delivered_bytes = traffic.delivered_bytes;
}

void link_rates_tick(struct node *node)
{
    struct link_rates *rates = &node->cluster.link_rates;
    uint64_t passed_ms = node->now_ms - rates->ticked_ms, self = node->identity.node;
    if (passed_ms < LINK_RATE_INTERVAL_MS / 4) return;
    const struct raft_config *config = raft_config_in_force(node->raft);
    rates->ticked_ms = node->now_ms;
    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
        struct link_rate *link = &rates->links[i];
        uint64_t to = i < config->member_count ? config->members[i].node : 0;
        if (link->to != to) *link = (struct link_rate){.to = to};
        if (!to || to == self) continue;
        /* After a long turn, the queue may have waited for this thread. */
        if (passed_ms > BURST_MS + node->settings.heartbeat_ms) link->queued_bytes = 0;
        /* A sample should begin as soon as there is a queue. */
        if (link->queued_bytes <= PEERS_BUSY_BYTES ||
            node->now_ms >= link->sampled_ms + LINK_RATE_INTERVAL_MS + distance_current_ms(node, self, to))
            take_sample(link, peers_traffic(node->peers, to), node->now_ms);
    }
}

uint64_t link_rates_of(const struct node *node, uint64_t from, uint64_t to)
{
    if (from != node->identity.node) {
        const struct cluster_link *reported = peer_info_link(node, from, to);
        return reported ? reported->bytes_per_s : 0;
    }
    const struct link_rate *links = node->cluster.link_rates.links;
    for (const struct link_rate *link = links; link < links + RAFT_MEMBERS_MAX; link++) {
        if (link->to != to || !link->lasted_ms || node->now_ms >= link->slow_ms + KEPT_MS) continue;
        bool is_certain =
            link->lasted_ms >= larger(SLOW_FOR_MS, SLOW_START_ROUND_TRIPS * distance_to_peer_ms(node, to));
        return is_certain ? link->bytes_per_s : LINK_RATE_PENDING;
    }
    return 0;
}
