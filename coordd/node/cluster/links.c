/* See links.h. */
#include "coordd/node/cluster/links.h"

#include "coordd/node/context.h"
#include "coordd/peers/peers.h"

static struct cluster_link measure(const struct node *node, uint64_t to)
{
    const struct peer_info *peer = peer_info_find(node, to);
    struct peer_traffic traffic = peers_traffic(node->peers, to);
    bool connected = peers_state(node->peers, to).up;
    return (struct cluster_link){.id = to,
                                 .connected = connected,
                                 .rtt_ms = peer && connected ? peer->clock.round_trip.ms : 0,
                                 .last_rtt_ms = peer && connected ? peer->clock.round_trip.last_ms : 0,
                                 .queued_bytes = traffic.queued_bytes,
                                 .bytes_per_s = link_rates_of(node, node->identity.node, to),
                                 .reconnections = traffic.reconnections,
                                 .restarts = traffic.restarts,
                                 .sent_packets = traffic.sent_packets,
                                 .retransmissions = traffic.retransmissions};
}

struct list links_of(struct node *node, uint64_t id)
{
    const struct raft_config *config = raft_config_in_force(node->raft);
    bool own = id == node->identity.node;
    if (!own && !peers_state(node->peers, id).up) return (struct list){0};
    struct cluster_link *links = arena_alloc(&node->turn, config->member_count * sizeof *links);
    size_t count = 0;
    for (size_t i = 0; i < config->member_count; i++) {
        const struct raft_member *to = &config->members[i];
        const struct cluster_link *reported = peer_info_link(node, id, to->node);
        if (to->node == id || (!own && !reported)) continue;
        links[count] = own ? measure(node, to->node) : *reported;
        links[count++].to = arena_copy(&node->turn, slice_text(to->name));
    }
    return (struct list){links, count};
}

uint64_t links_fingerprint(const struct node *node)
{
    const struct raft_config *config = raft_config_in_force(node->raft);
    uint64_t bits = node->status.change_index;
    for (size_t i = 0; i < config->member_count; i++) {
        uint64_t to = config->members[i].node, rate = link_rates_of(node, node->identity.node, to);
        if (to == node->identity.node) continue;
        bits = bits << 1 | peers_state(node->peers, to).up;
        bits = bits << 1 | (rate != 0);
        bits = bits << 1 | (rate == LINK_RATE_PENDING);
    }
    return bits << 1 | node->stopping;
}

void links_send(struct node *node, uint64_t to)
{
    struct wire_links report = {node->settings.leader_priority, node->stopping,
                                links_of(node, node->identity.node)};
    struct cluster_link *links = report.links.items;
    for (size_t i = 0; i < report.links.count; i++) links[i].to = (struct slice){0};
    node_send(node, to, WIRE_LINKS, &report);
}
