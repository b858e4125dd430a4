/* Judges that no election is needless: a leader that a quorum has heard all the time is not deposed, whatever
 * the others lose, see refused, or ask for. */
#include "tests/sim/sim.h"

enum { STEADY_MS = 10000 /* longer than any packet is on its way */ };

/* Since when a node has taken its turns, and has led, or heard the leader of this term, without a gap. */
static struct {
    uint64_t turned_ms, awake_ms, steady_ms, term;
} seen[NODES_MAX + 1];

void judge_elections_gone(const struct sim_node *sim, uint64_t id)
{
    const struct node *node = sim->node;
    if (node->raft && raft_status(node->raft).leader == id) seen[sim->number].steady_ms = world.now_ms;
}

static bool is_steady(const struct sim_node *sim, uint64_t term)
{
    return sim->node && sim->node->raft && seen[sim->number].term == term &&
           world.now_ms >= seen[sim->number].steady_ms + STEADY_MS;
}

static bool quorum_is_steady(const struct raft_config *config, uint64_t term)
{
    size_t voters = 0, steady = 0;
    for (size_t i = 0; i < config->member_count; i++) {
        if (config->members[i].membership != RAFT_VOTER) continue;
        voters++;
        for (size_t n = 1; n <= world.node_count; n++)
            steady += nodes[n].id == config->members[i].node && is_steady(&nodes[n], term);
    }
    return steady > voters / 2;
}

static void note(const struct sim_node *sim, const struct raft_status *status)
{
    const struct node *node = sim->node;
    uint64_t gap_ms = node->settings.election_ms / 2;
    bool hears = status->role == RAFT_LEADER ? !raft_transferring(node->raft)
                                             : status->role == RAFT_FOLLOWER && status->leader &&
                                                   node->now_ms < status->heard_ms + gap_ms;
    if (world.now_ms >= seen[sim->number].turned_ms + gap_ms) seen[sim->number].awake_ms = world.now_ms;
    seen[sim->number].turned_ms = world.now_ms;
    if (hears && status->term == seen[sim->number].term && seen[sim->number].awake_ms != world.now_ms) return;
    seen[sim->number].steady_ms = world.now_ms;
    seen[sim->number].term = status->term;
}

void judge_elections(const struct sim_node *sim)
{
    struct raft_status status = raft_status(sim->node->raft);
    note(sim, &status);
    if (status.role == RAFT_FOLLOWER || world.now_ms < seen[sim->number].awake_ms + STEADY_MS) return;
    for (size_t n = 1; n <= world.node_count; n++) {
        const struct node *node = nodes[n].node;
        if (&nodes[n] == sim || !node || !node->raft) continue;
        struct raft_status other = raft_status(node->raft);
        if (other.role != RAFT_LEADER || other.change_index != status.change_index ||
            !is_steady(&nodes[n], other.term) ||
            !quorum_is_steady(raft_config_in_force(node->raft), other.term))
            continue;
        if (status.role == RAFT_PRE_CANDIDATE)
            mark(MARK_STEADY_LEADER_KEPT);
        else if (status.term > other.term)
            sim_fail("%s stands in term %llu although a quorum hears %s, the leader of term %llu", sim->name,
                     (unsigned long long)status.term, nodes[n].name, (unsigned long long)other.term);
    }
}
