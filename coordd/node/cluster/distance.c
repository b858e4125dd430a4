/* See distance.h. */
#include "coordd/node/cluster/distance.h"

#include "base/min_max.h"
#include "coordd/node/context.h"
#include "coordd/peers/peers.h"

enum {
    QUIET_BYTES = 128 * 1024, /* More writes than this count as a load. */
    QUIET_MS = 900            /* A little less than the longest interval between two reports. */
};

/* Two samples can be so close that no write fits between them, which does not show that the load has ended. */
static void judge_load(struct round_trip *trip, uint64_t applied_bytes, uint64_t now_ms)
{
    bool loaded = applied_bytes - trip->applied_bytes > QUIET_BYTES;
    if (!loaded && now_ms < trip->judged_ms + QUIET_MS) return;
    trip->loaded = loaded;
    trip->judged_ms = now_ms;
    trip->applied_bytes = applied_bytes;
}

void distance_add_sample(struct round_trip *trip, uint64_t took_ms, uint64_t applied_bytes, uint64_t now_ms)
{
    judge_load(trip, applied_bytes, now_ms);
    trip->last_ms = took_ms ? took_ms : 1;
    if (trip->loaded && trip->ms && took_ms > trip->ms) return;
    trip->ms = trip->samples_ms[trip->count++ % ROUND_TRIP_SAMPLES] = trip->last_ms;
    for (size_t i = 0; i < ROUND_TRIP_SAMPLES && i < trip->count; i++)
        if (trip->samples_ms[i] < trip->ms) trip->ms = trip->samples_ms[i];
}

uint64_t distance_to_peer_ms(const struct node *node, uint64_t id)
{
    const struct peer_info *peer = peer_info_find(node, id);
    return peer ? peer->clock.round_trip.ms : 0;
}

/* Returns the state and the round trips of a link. Its ID is 0 if its member has reported nothing. */
static struct cluster_link link_between(const struct node *node, uint64_t from, uint64_t to)
{
    if (from != node->identity.node) {
        const struct cluster_link *reported = peer_info_link(node, from, to);
        return reported ? *reported : (struct cluster_link){0};
    }
    const struct peer_info *peer = peer_info_find(node, to);
    return (struct cluster_link){.id = to,
                                 .connected = peers_state(node->peers, to).up,
                                 .rtt_ms = peer ? peer->clock.round_trip.ms : 0,
                                 .last_rtt_ms = peer ? peer->clock.round_trip.last_ms : 0};
}

uint64_t distance_current_ms(const struct node *node, uint64_t from, uint64_t to)
{
    enum { DETOUR_MS_MAX = 500 }; /* A larger rise is a queue in the network. */
    struct cluster_link link = link_between(node, from, to);
    return lesser(link.last_rtt_ms, link.rtt_ms + DETOUR_MS_MAX);
}

uint64_t distance_to_quorum(const struct node *node, uint64_t member, link_cost *cost, uint64_t bytes)
{
    const struct raft_config *config = raft_config_in_force(node->raft);
    uint64_t sorted[RAFT_MEMBERS_MAX + 1] = {0}; /* The first is the member itself. */
    for (size_t i = 0, count = 1; i < config->member_count; i++) {
        uint64_t id = config->members[i].node;
        if (id == member || config->members[i].membership != RAFT_VOTER ||
            !link_between(node, member, id).connected)
            continue;
        uint64_t each = cost(node, member, id, bytes);
        if (each == UINT64_MAX) continue;
        size_t at = count++;
        for (; at > 1 && sorted[at - 1] > each; at--) sorted[at] = sorted[at - 1];
        sorted[at] = each;
    }
    return sorted[raft_config_quorum(config) - 1];
}

static uint64_t shortest_trip_ms(const struct node *node, uint64_t from, uint64_t to, uint64_t bytes)
{
    (void)bytes;
    uint64_t trip_ms = link_between(node, from, to).rtt_ms;
    return trip_ms && !peer_info_is_full(node, to) ? trip_ms : UINT64_MAX;
}

static uint64_t newest_trip_ms(const struct node *node, uint64_t from, uint64_t to, uint64_t bytes)
{
    return larger(shortest_trip_ms(node, from, to, bytes), link_between(node, from, to).last_rtt_ms);
}

struct placement distance_placement(const struct node *node, uint64_t member)
{
    const struct raft_config *config = raft_config_in_force(node->raft);
    bool own = member == node->identity.node;
    struct placement place = {.priority =
                                  own ? node->settings.leader_priority : peer_info_of(node, member).priority,
                              .quorum_ms = distance_to_quorum(node, member, shortest_trip_ms, 0),
                              .newest_ms = distance_to_quorum(node, member, newest_trip_ms, 0)};
    for (size_t i = 0; i < config->member_count; i++) {
        if (config->members[i].node == member || config->members[i].membership != RAFT_VOTER) continue;
        struct cluster_link link = link_between(node, member, config->members[i].node);
        place.unreached += link.id && !link.connected;
    }
    return place;
}
