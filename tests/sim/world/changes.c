/* Members that are away while the cluster changes, and so start again with a configuration that is over:
 *
 *   A leader dies that has just made a learner a voter, and so does the learner, before it has heard of it.
 *   One of many is away until the calm, and all but two of the others are removed. When it is back one of
 *   those two has lost its disk: it and the last one are a quorum, and must go on.
 *
 * The second is a kind of life of its own (changes_shrink), in which no machine is added. */
#include "tests/sim/world/schemes.h"

enum { AWAY_FROM_MS = 4000, LEFT = 3 };

static struct sim_node *away; /* NULL: nobody yet */

bool changes_shrink(void)
{
    return world.faults.changes && world.initial_count > LEFT + 1 && world.seed % 3 == 1;
}

static struct sim_node *voter_of(const struct raft_member *member)
{
    for (size_t n = 1; n <= world.node_count; n++)
        if (member->membership == RAFT_VOTER && nodes[n].id == member->node) return &nodes[n];
    return NULL;
}

static struct sim_node *promoted(const struct node *node)
{
    const struct raft_status status = raft_status(node->raft);
    const struct raft_config *config = raft_config_in_force(node->raft);
    if (!node->leader.term || status.change_index <= status.commit) return NULL;
    const struct raft_config *before = raft_config_at(node->raft, status.change_index - 1);
    for (size_t i = 0; i < config->member_count; i++) {
        const struct raft_member *was = raft_config_member(before, config->members[i].node);
        if (was && was->membership != RAFT_VOTER && voter_of(&config->members[i]))
            return voter_of(&config->members[i]);
    }
    return NULL;
}

static void kill_both(struct sim_node *leader, struct sim_node *learner)
{
    static uint64_t seen;
    uint64_t index = raft_status(leader->node->raft).change_index;
    if (index == seen) return;
    seen = index;
    if (!learner->node || draw(2)) return;
    sim_trace("-- %s has made %s a voter, which does not know it yet", leader->name, learner->name);
    world.counts[FAULT_CRASH] += 2;
    sim_died(learner, DEATH_CRASH);
    sim_died(leader, DEATH_CRASH);
}

static void send_away(const struct sim_node *leader)
{
    const struct raft_config *config = raft_config_in_force(leader->node->raft);
    for (size_t i = 0; i < config->member_count && !away; i++) {
        struct sim_node *sim = voter_of(&config->members[i]);
        if (sim && sim != leader && sim->node && !sim->rotten) away = sim;
    }
    if (!away) return;
    sim_trace("-- %s is away until the calm", away->name);
    sim_died(away, DEATH_CRASH);
    away->up_at_ms = UINT64_MAX;
}

void changes_turn(struct sim_node *sim)
{
    if (world.calm || world.is_spared || world.script || !sim->node->leader.term) return;
    if (changes_shrink() && !away && world.now_ms >= AWAY_FROM_MS) send_away(sim);
    struct sim_node *learner = promoted(sim->node);
    if (learner) kill_both(sim, learner);
}

struct sim_node *changes_leaver(void)
{
    const struct raft_config *config = sim_config();
    if (!away || world.calm || !config || config->member_count <= LEFT) return NULL;
    for (size_t i = config->member_count; i-- > 0;) {
        struct sim_node *sim = voter_of(&config->members[i]);
        if (sim && sim != away && sim->present) return sim;
    }
    return NULL;
}

/* The last two have all that was committed since there are but three, and the disk of only one is gone. */
void changes_calm(void)
{
    const struct raft_config *config = sim_config();
    struct sim_node *there[LEFT];
    size_t count = 0;
    if (!away || !away->id || !config || config->member_count != LEFT) return; /* no id: its disk is lost */
    for (size_t i = 0; i < LEFT; i++) {
        struct sim_node *sim = voter_of(&config->members[i]);
        if (sim && sim != away && sim->present && sim->node && !sim->rotten && !sim->node->cluster.bootstrap)
            there[count++] = sim;
    }
    if (count != LEFT - 1) return; /* it is not one of the three, or another one is away, too */
    struct sim_node *leader = there[0]->node->leader.term ? there[0] : there[1];
    struct sim_node *lost = leader == there[0] ? there[1] : there[0];
    const struct raft_status status = raft_status(leader->node->raft);
    if (status.change_index > status.commit) return;
    world.counts[FAULT_DISK_LOST]++;
    mark(MARK_SHRUNK_MEANWHILE);
    sim_trace("-- %s is back, and the disk of %s is lost", away->name, lost->name);
    sim_died(lost, DEATH_CRASH);
    sim_wipe(lost);
}
