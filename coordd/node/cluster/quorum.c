/* See quorum.h. */
#include "coordd/node/cluster/quorum.h"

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
    bool connected = id == node->identity.node || peers_state(node->peers, id).up;
    return connected ? quorum_problem(node, id) : PROBLEM_SILENT;
}

const char *quorum_problem_text(enum member_problem problem)
{
    static const char *const texts[] = {[PROBLEM_NONE] = "",
                                        [PROBLEM_FULL] = "has no free storage",
                                        [PROBLEM_BEHIND] = "is behind the leader",
                                        [PROBLEM_NEEDS_SNAPSHOT] = "is catching up from a snapshot",
                                        [PROBLEM_SNAPSHOT_FAILED] = "cannot store the snapshot that it needs",
                                        [PROBLEM_SILENT] = "does not respond"};
    return texts[problem];
}

bool quorum_member_responded(const struct node *node, uint64_t id, uint64_t round)
{
    struct raft_peer_status peer;
    return find_peer(node, id, &peer) ? peer.round >= round : id == node->identity.node;
}

/* The voters other than the leaving one. */
struct tally {
    size_t healthy;
    size_t confirmed; /* They are healthy and have acknowledged the read round. */
    size_t awaited;   /* They have not acknowledged the round, and are not yet silent. */
    size_t unhealthy_count;
    const struct raft_member *unhealthy[RAFT_MEMBERS_MAX];
};

static struct tally count_voters(const struct node *node, const struct raft_config *config, uint64_t leaving,
                                 uint64_t round)
{
    /* If the leaving member has a problem itself, full voters count. Otherwise the nodes of a cluster whose
     * disks are all full could not be stopped to get larger ones. */
    enum member_problem tolerated =
        quorum_problem(node, leaving) == PROBLEM_NONE ? PROBLEM_NONE : PROBLEM_FULL;
    struct tally tally = {0};
    for (size_t i = 0; i < config->member_count; i++) {
        const struct raft_member *member = &config->members[i];
        if (member->membership != RAFT_VOTER || member->node == leaving) continue;
        bool healthy = quorum_problem_now(node, member->node) <= tolerated;
        tally.healthy += healthy;
        if (!healthy) tally.unhealthy[tally.unhealthy_count++] = member;
        if (quorum_member_responded(node, member->node, round))
            tally.confirmed += healthy;
        else
            tally.awaited += quorum_problem(node, member->node) != PROBLEM_SILENT;
    }
    return tally;
}

static bool is_in_doubt(const struct tally *tally, const struct raft_config *config)
{
    return tally->confirmed < raft_config_quorum(config) && tally->awaited > 0;
}

enum quorum_verdict quorum_after_stop(const struct node *node, const struct raft_config *config,
                                      uint64_t leaving, uint64_t round)
{
    struct tally tally = count_voters(node, config, leaving, round);
    if (tally.healthy < raft_config_quorum(config)) return QUORUM_AT_RISK;
    return is_in_doubt(&tally, config) ? QUORUM_IN_DOUBT : QUORUM_SAFE;
}

enum quorum_verdict quorum_after_removal(const struct node *node, const struct raft_config *next,
                                         uint64_t leaving, uint64_t round)
{
    struct tally tally = count_voters(node, next, leaving, round);
    bool relied_on = quorum_problem(node, leaving) <= PROBLEM_FULL;
    if (!relied_on || tally.healthy >= raft_config_quorum(next))
        return is_in_doubt(&tally, next) ? QUORUM_IN_DOUBT : QUORUM_SAFE;
    /* If no quorum responds, the member itself may have hung, and its removal may restore the quorum. */
    return round != QUORUM_NO_ROUND && raft_round_confirmed(node->raft) < round ? QUORUM_IN_DOUBT
                                                                                : QUORUM_AT_RISK;
}

struct slice quorum_explain(struct node *node, const struct raft_config *config, uint64_t leaving)
{
    struct tally tally = count_voters(node, config, leaving, QUORUM_NO_ROUND);
    size_t others = tally.healthy + tally.unhealthy_count;
    struct slice text = arena_printf(&node->turn, "%zu of %zu voters would be left, and a quorum needs %zu%s",
                                     tally.healthy, others + (raft_config_member(config, leaving) != NULL),
                                     raft_config_quorum(config), others ? "" : "; it is the only voter");
    for (size_t i = 0; i < tally.unhealthy_count; i++)
        text = arena_printf(&node->turn, "%.*s; %s %s", SLICE_ARGS(text), tally.unhealthy[i]->name,
                            quorum_problem_text(quorum_problem_now(node, tally.unhealthy[i]->node)));
    return text;
}

bool quorum_may_promote(const struct node *node, uint64_t id)
{
    return quorum_problem_now(node, id) <= quorum_problem(node, node->identity.node);
}
