/* See quorum_facts.h. */
#include "coordd/node/cluster/quorum_facts.h"

#include "base/min_max.h"
#include "coordd/node/context.h"
#include "coordd/peers/peers.h"

void quorum_tick(struct node *node)
{
    struct quorum *quorum = &node->cluster.quorum;
    if (node->now_ms >= quorum->sample_ms + node->settings.election_ms)
        *quorum = (struct quorum){quorum->sample_index, node->status.commit, node->now_ms};
}

static enum member_problem replication_problem(const struct node *node, const struct raft_peer_status *peer)
{
    if (!peer->heard_ms || node->now_ms - peer->heard_ms >= node->settings.election_ms) return PROBLEM_SILENT;
    if (peer->state == RAFT_PEER_NEEDS_SNAPSHOT)
        return peer_info_of(node, peer->node).snapshot_failed ? PROBLEM_SNAPSHOT_FAILED
                                                              : PROBLEM_NEEDS_SNAPSHOT;
    return peer->match < node->cluster.quorum.due_index ? PROBLEM_BEHIND : PROBLEM_NONE;
}

static bool find_peer(const struct node *node, uint64_t id, struct raft_peer_status *peer)
{
    struct raft_peer_status peers[RAFT_MEMBERS_MAX];
    size_t count = raft_peers(node->raft, peers);
    for (size_t i = 0; i < count; i++) {
        if (peers[i].node != id) continue;
        *peer = peers[i];
        return true;
    }
    return false;
}

enum member_problem quorum_problem(const struct node *node, uint64_t id)
{
    struct raft_peer_status peer;
    enum member_problem problem = id == node->identity.node ? PROBLEM_NONE : PROBLEM_SILENT;
    if (find_peer(node, id, &peer)) problem = replication_problem(node, &peer);
    return problem == PROBLEM_NONE && peer_info_is_full(node, id) ? PROBLEM_FULL : problem;
}

enum member_problem quorum_problem_now(const struct node *node, uint64_t id)
{
    if (id != node->identity.node && !peers_state(node->peers, id).up) return PROBLEM_SILENT;
    return peer_info_of(node, id).stopping ? PROBLEM_STOPPING : quorum_problem(node, id);
}

static struct quorum_member describe(const struct node *node, const struct raft_config *config, uint64_t id,
                                     uint64_t round)
{
    struct quorum_member member = {
        .problem = quorum_problem(node, id), .problem_now = quorum_problem_now(node, id), .responded = true};
    if (id == node->identity.node) return member;
    struct raft_peer_status peer;
    struct peer_link_state own = peers_state(node->peers, id);
    member.responded = find_peer(node, id, &peer) && peer.round >= round;
    member.lost = !own.up && node->now_ms >= larger(own.since_ms, node->opened_ms) + node_hold_ms(node);
    for (size_t i = 0; i < config->member_count; i++) {
        const struct cluster_link *link = peer_info_link(node, id, config->members[i].node);
        if (link && !link->connected) member.unreached |= 1u << i;
    }
    return member;
}

struct quorum_facts quorum_facts_of(const struct node *node, uint64_t round)
{
    struct raft_status status = raft_status(node->raft); /* This turn may have proposed a change. */
    struct quorum_facts facts = {.config = *raft_config_in_force(node->raft),
                                 .leader = node->identity.node,
                                 .settling_ms = settling_remaining_ms(node),
                                 .leader_full = peer_info_is_full(node, node->identity.node),
                                 .confirmed = !round || raft_round_confirmed(node->raft) >= round,
                                 .committed = status.change_index <= status.commit,
                                 .applied = status.change_index <= node->apply.index};
    for (size_t i = 0; i < facts.config.member_count; i++)
        facts.members[i] = describe(node, &facts.config, facts.config.members[i].node, round);
    return facts;
}
