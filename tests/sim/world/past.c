/* Disks that go back in time: what lay on a node's disk a while ago is there again when it starts next.
 *
 * Only where coordd/node/cluster/incarnation.c promises that nothing comes of it: a quorum of the other voters' disks know a
 * run of that node which is not in the copy, and there were as many voters when it was made; or all of them
 * know one, however the cluster has changed since. Then the node says nothing of Raft as long as it is a
 * member, and everything else holds as always. It stops by itself, and its machine comes back with an empty
 * disk. */
#include "tests/sim/world/schemes.h"

enum { LEAST_AGE_MS = 500 };

static struct {
    struct sim_node *of; /* NULL: there is none */
    struct sim_file files[FILES_MAX];
    struct sim_image images[STATES_MAX];
    struct incarnations runs;
    uint64_t id, made_ms;
    size_t voters;
} copy;

static size_t voters_of(const struct sim_node *sim)
{
    const struct raft_config *config = raft_config_in_force(sim->node->raft);
    size_t voters = 0;
    for (size_t i = 0; i < config->member_count; i++) voters += config->members[i].membership == RAFT_VOTER;
    return voters;
}

void past_copy(struct sim_node *sim)
{
    if (world.disk_lost || !sim->node || !sim->node->raft || sim->rotten || !disk_copy(sim, copy.files))
        return;
    store_copy(sim->images, copy.images);
    copy.of = sim;
    copy.id = sim->id;
    copy.runs = sim->node->cluster.incarnation.incarnations;
    copy.made_ms = world.now_ms;
    copy.voters = voters_of(sim);
    sim_trace("-- a copy of the disk of %s is made", sim->name);
}

static bool knows_later(const struct sim_node *sim)
{
    const struct incarnations *runs = &sim->node->cluster.incarnation.incarnations;
    for (size_t i = 0; i < INCARNATION_PEERS_MAX; i++)
        if (runs->met[i].node == copy.of->id) return !incarnations_contain(&copy.runs, runs->met[i].newest);
    return false;
}

/* All voters are up: faults.c has looked. Nobody else is about to become one. */
struct sim_node *past_candidate(void)
{
    const struct raft_config *config = sim_config();
    size_t voters = 0, know = 0, present = 0;
    if (!copy.of || !config || world.now_ms < copy.made_ms + LEAST_AGE_MS) return NULL;
    if (copy.id != copy.of->id) return NULL; /* The machine runs a different node by now. */
    for (size_t i = 0; i < config->member_count; i++) {
        if (config->members[i].membership != RAFT_VOTER) continue;
        voters++;
        for (size_t n = 1; n <= world.node_count; n++)
            know += nodes[n].id == config->members[i].node && &nodes[n] != copy.of && nodes[n].node &&
                    nodes[n].node->raft && knows_later(&nodes[n]);
    }
    for (size_t n = 1; n <= world.node_count; n++) present += nodes[n].present;
    bool promised = voters == copy.voters ? know > voters / 2 : know + 1 == voters && copy.voters > 1;
    return promised && present == voters ? copy.of : NULL;
}

void past_put_back(void)
{
    struct sim_node *sim = copy.of;
    world.counts[FAULT_WENT_BACK]++;
    sim_trace("-- the disk of %s is as it was at %llu ms", sim->name, (unsigned long long)copy.made_ms);
    disk_wipe(sim);
    store_wipe(sim);
    witness_wiped(sim);
    memcpy(sim->files, copy.files, sizeof copy.files);
    memcpy(sim->images, copy.images, sizeof copy.images);
    sim->went_back = true;
    sim->seen_applied = sim->seen_term = sim->seen_base = sim->seen_change = 0;
    copy.of = NULL;
}
