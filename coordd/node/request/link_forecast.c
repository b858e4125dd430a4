/* See link_forecast.h. */
#include "coordd/node/request/link_forecast.h"

#include "base/min_max.h"
#include "coordd/node/context.h"
#include "coordd/peers/peers.h"

static uint64_t crossing_ms(const struct node *node, uint64_t from, uint64_t to, uint64_t bytes)
{
    if (from == to) return 0;
    if (from == node->identity.node) {
        uint64_t rate = link_rates_of(node, to);
        return rate ? (peers_traffic(node->peers, to).queued_bytes + bytes) * 1000 / rate : 0;
    }
    const struct cluster_link *link = peer_info_link(node, from, to);
    return link && link->bytes_per_s ? (link->queued_bytes + bytes) * 1000 / link->bytes_per_s : 0;
}

static bool is_connected(const struct node *node, uint64_t from, uint64_t to)
{
    if (from == to) return true;
    if (from == node->identity.node) return peers_state(node->peers, to).up;
    const struct cluster_link *link = peer_info_link(node, from, to);
    return link && link->connected;
}

/* Returns the shortest time in which the leader reaches a quorum, or 0 if it reaches none. */
static uint64_t quorum_ms(const struct node *node, uint64_t bytes)
{
    const struct raft_config *config = raft_config_in_force(node->raft);
    uint64_t sorted_ms[RAFT_MEMBERS_MAX] = {0}, leader = node->status.leader;
    size_t count = 0, quorum = raft_config_quorum(config);
    for (size_t i = 0; i < config->member_count; i++) {
        const struct raft_member *member = &config->members[i];
        if (member->membership != RAFT_VOTER || !is_connected(node, leader, member->node)) continue;
        uint64_t ms = crossing_ms(node, leader, member->node, bytes);
        size_t at = count++;
        for (; at && sorted_ms[at - 1] > ms; at--) sorted_ms[at] = sorted_ms[at - 1];
        sorted_ms[at] = ms;
    }
    return sorted_ms[quorum - 1];
}

uint64_t link_forecast_ms(const struct node *node, uint64_t bytes)
{
    uint64_t self = node->identity.node, leader = node->status.leader;
    if (!leader) return 0;
    return crossing_ms(node, self, leader, bytes) +
           larger(crossing_ms(node, leader, self, bytes), quorum_ms(node, bytes));
}
