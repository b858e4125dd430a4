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

enum member_problem quorum_problem(const struct node *node, uint64_t id)
{
    struct raft_peer_status peers[RAFT_MEMBERS_MAX];
    size_t count = raft_peers(node->raft, peers);
    enum member_problem problem = id == node->identity.node ? PROBLEM_NONE : PROBLEM_SILENT;
    for (size_t i = 0; i < count; i++)
        if (peers[i].node == id) problem = replication_problem(node, &peers[i]);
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

/* If the leaving member has a problem itself, full voters count. Otherwise the nodes of a cluster whose disks
 * are all full could not be stopped to get larger ones. */
static enum member_problem tolerated_problem(const struct node *node, uint64_t leaving)
{
    return quorum_problem(node, leaving) == PROBLEM_NONE ? PROBLEM_NONE : PROBLEM_FULL;
}

bool quorum_remains(struct node *node, const struct raft_config *config, uint64_t leaving,
                    struct slice *reason)
{
    enum member_problem tolerated = tolerated_problem(node, leaving);
    struct slice causes = SLICE("");
    size_t voters = 0, remaining = 0, needed = raft_config_quorum(config);
    for (size_t i = 0; i < config->member_count; i++) {
        const struct raft_member *member = &config->members[i];
        voters += member->membership == RAFT_VOTER;
        if (member->membership != RAFT_VOTER || member->node == leaving) continue;
        enum member_problem problem = quorum_problem_now(node, member->node);
        if (problem <= tolerated)
            remaining++;
        else
            causes = arena_printf(&node->turn, "%.*s; %s %s", SLICE_ARGS(causes), member->name,
                                  quorum_problem_text(problem));
    }
    if (!remaining && !causes.size) causes = SLICE("; it is the only voter");
    *reason = arena_printf(&node->turn, "%zu of %zu voters would be left, and a quorum needs %zu%.*s",
                           remaining, voters, needed, SLICE_ARGS(causes));
    return remaining >= needed;
}

bool quorum_member_responded(const struct node *node, uint64_t id, uint64_t round)
{
    struct raft_peer_status peers[RAFT_MEMBERS_MAX];
    size_t count = raft_peers(node->raft, peers);
    for (size_t i = 0; i < count; i++)
        if (peers[i].node == id) return peers[i].round >= round;
    return id == node->identity.node;
}

bool quorum_is_in_doubt(const struct node *node, const struct raft_config *config, uint64_t leaving,
                        uint64_t round)
{
    enum member_problem tolerated = tolerated_problem(node, leaving);
    size_t reliable = 0, awaited = 0;
    for (size_t i = 0; i < config->member_count; i++) {
        const struct raft_member *member = &config->members[i];
        if (member->membership != RAFT_VOTER || member->node == leaving) continue;
        if (quorum_member_responded(node, member->node, round))
            reliable += quorum_problem_now(node, member->node) <= tolerated;
        else
            awaited += quorum_problem(node, member->node) != PROBLEM_SILENT;
    }
    return reliable < raft_config_quorum(config) && awaited > 0;
}

bool quorum_may_promote(const struct node *node, uint64_t id)
{
    return quorum_problem_now(node, id) <= quorum_problem(node, node->identity.node);
}
