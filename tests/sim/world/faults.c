/* What goes wrong, and how often: drawn from the seed. */
#include "tests/sim/world/schemes.h"

#include "base/check.h"
#include "tests/sim/world/bandwidth.h"
#include "tests/sim/world/capacity.h"
#include "tests/sim/world/damage.h"

#include <stdlib.h>

enum { REMOVAL_MS = 10000 };

/* --- the cluster --- */

/* Also of one that has lost the lead and does not know it. */
static bool is_changing(void)
{
    bool changing = false;
    for (size_t n = 1; n <= world.node_count; n++) {
        const struct node *node = nodes[n].node;
        changing |= node && node->leader.term && node->status.change_index > node->status.commit;
    }
    return changing;
}

/* Whether a quorum is left when that one's disk is lost for good, and no member is just being removed. */
static bool can_lose(const struct sim_node *lost)
{
    const struct raft_config *config = sim_config();
    size_t voters = 0, up = 0;
    bool votes = false;
    if (is_changing() || (world.removed_ms && world.now_ms < world.removed_ms + REMOVAL_MS)) return false;
    for (size_t i = 0; config && i < config->member_count; i++) {
        if (config->members[i].membership != RAFT_VOTER) continue;
        voters++;
        votes |= config->members[i].node == lost->id;
        for (size_t n = 1; n <= world.node_count; n++)
            up += nodes[n].present && nodes[n].node && !nodes[n].rotten &&
                  nodes[n].id == config->members[i].node;
    }
    return votes && up > voters / 2 + 1;
}

/* A voter's disk is gone, or damaged and nobody knows it yet. An operator who removes another member then may
 * leave no quorum, which the nodes cannot foresee. */
bool faults_voter_lost(void)
{
    const struct raft_config *config = sim_config();
    for (size_t i = 0; config && i < config->member_count; i++) {
        bool has_disk = config->members[i].membership != RAFT_VOTER;
        for (size_t n = 1; n <= world.node_count; n++)
            has_disk |= nodes[n].id == config->members[i].node && !nodes[n].rotten && !nodes[n].went_back;
        if (!has_disk) return true;
    }
    return !config;
}

/* --- faults --- */

static void cut(unsigned from, unsigned to, bool off)
{
    nodes[from].cut[to] = off;
}

static void partition(void)
{
    unsigned count = (unsigned)world.node_count, kind = (unsigned)draw(4);
    unsigned one = 1 + (unsigned)draw(count), two = 1 + (unsigned)draw(count);
    for (unsigned n = 1; n <= count; n++) /* whom it hurts most */
        if (nodes[n].node && nodes[n].seen_leader && draw(2)) one = n;
    world.counts[FAULT_PARTITION]++;
    sim_trace("-- partition %u of %u", kind, one);
    for (unsigned n = 1; n <= count; n++) {
        if (kind == 0 && n != one) cut(one, n, true), cut(n, one, true); /* alone */
        if (kind == 1 && n != one) cut(one, n, true);                    /* nobody hears it */
        if (kind == 2 && n != one) cut(n, one, true);                    /* it hears nobody */
        for (unsigned m = 1; kind == 3 && m <= count; m++)               /* two sides with a bridge */
            if (n != two && m != two && (n < one) != (m < one)) cut(n, m, true);
    }
}

static void heal(void)
{
    for (unsigned n = 1; n <= NODES_MAX; n++)
        for (unsigned m = 1; m <= NODES_MAX; m++) cut(n, m, false);
}

/* Gone, or damaged: then the node notices when it starts, or before, when it reads what is damaged. */
static void lose_disk(struct sim_node *sim)
{
    bool damaged = world.faults.rot && damage_inject(sim);
    world.disk_lost = true;
    world.counts[FAULT_DISK_LOST]++;
    if (damaged && draw(2)) return;
    if (sim->node) sim_died(sim, DEATH_CRASH);
    if (!damaged) sim_wipe(sim);
}

static bool all_voters_are_up(void)
{
    const struct raft_config *config = sim_config();
    bool all = config != NULL;
    for (size_t i = 0; config && i < config->member_count; i++) {
        bool up = config->members[i].membership != RAFT_VOTER;
        for (size_t n = 1; n <= world.node_count; n++)
            up |= nodes[n].present && nodes[n].node && nodes[n].id == config->members[i].node;
        all &= up;
    }
    return all;
}

/* As a lost one, in lives in which members change; and instead of lost ones, on which others may count. */
static void turn_back(struct sim_node *sim)
{
    struct sim_node *old = past_candidate();
    if (!world.faults.changes || world.disk_lost || sim->number > world.initial_count) return;
    if (!old || !can_lose(old) || !all_voters_are_up()) {
        if (!old || draw(8) == 0) past_copy(sim);
        return;
    }
    world.disk_lost = true;
    world.back_id = old->id;
    sim_died(old, DEATH_CRASH);
    past_put_back();
}

static void clog_a_link(void)
{
    unsigned from = 1 + (unsigned)draw(world.node_count), to = 1 + (unsigned)draw(world.node_count);
    world.counts[FAULT_CLOGGED]++;
    nodes[from].clogged_until_ms[to] = world.now_ms + draw(5000);
}

static void fill_disk(struct sim_node *sim)
{
    uint64_t duration_ms = draw(4000);
    world.counts[FAULT_FULL]++;
    if (draw(2))
        sim->full_until_ms = world.now_ms + duration_ms;
    else
        capacity_fill(sim, draw(RAFTLOG_SEGMENT_BYTES_MIN), world.now_ms + 4 * duration_ms);
}

void faults_one(void)
{
    struct sim_node *sim = &nodes[1 + draw(world.node_count)];
    const struct faults *faults = &world.faults;
    uint64_t dice = draw(100);
    bool aimed = world.aimed;
    world.aimed = false;
    if (world.seed % 3 == 0) turn_back(sim);
    if (dice < 25 && !aimed) {
        heal();
    } else if (dice >= 100 - faults->clog && faults->partitions && !aimed) {
        clog_a_link();
    } else if ((dice < 45 || aimed) && faults->partitions) {
        partition();
    } else if (dice < 60 && faults->crashes && sim->node) {
        world.counts[FAULT_CRASH]++;
        sim_died(sim, DEATH_CRASH);
    } else if (dice < 72 && faults->pauses && sim->node) {
        world.counts[FAULT_PAUSE]++;
        mark(MARK_NODE_FROZEN);
        sim->paused_until_ms = world.now_ms + draw(draw(4) ? 3000 : 30000);
        sim_trace("-- %s is frozen until %llu", sim->name, (unsigned long long)sim->paused_until_ms);
    } else if (dice < 80 && faults->full_disks) {
        fill_disk(sim);
    } else if (dice < 82 && faults->changes && !world.back_id) {
        for (unsigned n = 1; n <= world.node_count; n++) /* perhaps of several at once */
            if (can_lose(&nodes[n]) && (n == sim->number || draw(2))) lose_disk(&nodes[n]);
    } else if (dice < 86 && faults->wall_jumps) {
        world.counts[FAULT_WALL]++;
        sim->wall_ms = draw(7200000);
    } else if (faults->rot && !world.back_id && can_lose(sim) && damage_inject(sim)) {
        world.disk_lost = true;
    }
    world.fault_at_ms = world.now_ms + 200 + draw(faults->pace_ms);
}

/* A leader that has just appended is what the hard cases of Raft begin with: it ends, or is cut off from all
 * but one. */
void faults_hunt(struct sim_node *leader)
{
    unsigned count = (unsigned)world.node_count, spared = 1 + (unsigned)draw(count);
    if (draw(3) == 0) {
        world.counts[FAULT_CRASH]++;
        sim_died(leader, DEATH_CRASH);
        return;
    }
    sim_trace("-- %s reaches only n%u", leader->name, spared);
    world.counts[FAULT_PARTITION]++;
    for (unsigned n = 1; n <= count; n++) {
        if (n == leader->number || n == spared) continue;
        cut(leader->number, n, true);
        if (draw(2)) cut(n, leader->number, true);
    }
}

void faults_calm_down(void)
{
    changes_calm();
    sim_trace("-- calm");
    world.calm = true;
    network_unthrottle();
    heal();
    for (size_t n = 1; n <= world.node_count; n++) {
        nodes[n].paused_until_ms = nodes[n].full_until_ms = nodes[n].foreign_until_ms = 0;
        bool lost =
            nodes[n].node && nodes[n].node->cluster.bootstrap; /* perhaps: its command line is put right */
        if (nodes[n].node && (nodes[n].rotten || lost)) sim_died(&nodes[n], DEATH_CRASH);
        if (nodes[n].up_at_ms > world.now_ms + 500) nodes[n].up_at_ms = world.now_ms + 500;
        if (nodes[n].up_at_ms < nodes[n].died_ms) nodes[n].up_at_ms = nodes[n].died_ms;
    }
}

/* --- which faults a life has --- */

/* Faults can keep a new cluster incomplete for the whole run, so only one run in four has them from the start. Half of
 * those begin with a partition or with a node that starts late. */
void faults_begin(void)
{
    world.is_spared = draw(4);
    world.fault_at_ms = 3000 + draw(3000);
    if (world.is_spared || draw(2)) return;
    world.fault_at_ms = draw(2000);
    world.aimed = draw(2);
    if (!world.aimed) nodes[1 + draw(world.initial_count)].up_at_ms += draw(5000);
}

/* In one life of eight the nodes are upgraded while they are in use. By a chance of its own, so that the
 * others are what they were. */
uint64_t faults_rise_ms(void)
{
    uint64_t mixed = world.seed * 0x9e3779b97f4a7c15u;
    const char *wanted = getenv("RISE");
    if (wanted) return strtoull(wanted, NULL, 10);
    return mixed >> 61 ? 0 : (mixed >> 32) % 30000;
}

/* The same of a life in which one disk is slow. */
static uint64_t slow_disk(void)
{
    uint64_t mixed = world.seed * 0x9e3779b97f4a7c15u;
    return (mixed >> 45) % 8 ? 0 : 1 + (mixed >> 20) % 3;
}

/* The same of a life in which a node's links flap. */
static uint64_t flapping_links(void)
{
    uint64_t mixed = world.seed * 0x9e3779b97f4a7c15u;
    return (mixed >> 50) % 4 ? 0 : 1 + (mixed >> 24) % 3;
}

/* In one run of eight, the links of one node are so slow that frames queue up. */
static void throttle_links(void)
{
    uint64_t mixed = world.seed * 0x9e3779b97f4a7c15u;
    if ((mixed >> 54) % 8 == 0)
        bandwidth_limit(1 + (unsigned)((mixed >> 28) % 3), 4 + (mixed >> 12) % 60, (mixed >> 36) % 50);
}

/* What a seed has much of. */
static void draw_swarm(struct faults *faults)
{
    static const unsigned queues[] = {0, 15, 15, 70};
    faults->queues = queues[draw(4)];
    if (draw(8) == 0) faults->groups = 50;
    if (draw(100) == 0)
        faults->storm = 2500;
    else if (draw(12) == 0) /* entries go in such small batches here that both together never end */
        faults->sluggish_ms = 110 + draw(30);
    switch (draw(8)) {
    case 0: /* members come and go over a slow network */
        faults->changes = faults->partitions = true;
        faults->operators = 3;
        faults->latency_ms = 10 + draw(150);
        faults->pace_ms = 1500;
        break;
    case 1: /* elections */
        faults->partitions = faults->crashes = true;
        faults->pace_ms = 700;
        faults->restart_ms = 400;
        faults->clog = 30;
        faults->delayed = 1500;
        faults->delay_ms = 4000;
        faults->operators = 2;
        break;
    case 4: /* logs that grow fast and apart: who was away needs a snapshot */
        faults->crashes = faults->changes = true;
        faults->restart_ms = 9000;
        faults->fat = 1000;
        faults->partitions = true;
        faults->log_keep_bytes = 0;
        faults->pace_ms = 1500;
        break;
    case 2: /* disks */
        faults->full_disks = true;
        faults->delayed = 1500;
        faults->delay_ms = 3000;
        faults->crash = 20 + (unsigned)draw(150);
        faults->restart_ms = 300;
        break;
    case 3: /* leaders */
        faults->hunt = 20 + (unsigned)draw(300);
        faults->restart_ms = 600;
        faults->pace_ms = 1500;
        break;
    default:
        break;
    }
}

void faults_draw(void)
{
    struct faults *faults = &world.faults;
    bool gentle = draw(8) == 0;
    *faults = (struct faults){.lost = gentle ? 0 : (unsigned)draw(draw(2) ? 300 : 2000),
                              .doubled = (unsigned)draw(500),
                              .delayed = (unsigned)draw(draw(2) ? 100 : 1500),
                              .crash = draw(2) ? (unsigned)draw(20) : 0,
                              .eio = draw(4) ? 0 : (unsigned)draw(20),
                              .slow = draw(3) ? 0 : (unsigned)draw(100),
                              .partitions = !gentle && draw(4),
                              .pauses = draw(3) == 0,
                              .full_disks = draw(4) == 0,
                              .crashes = draw(3),
                              .changes = draw(2),
                              .wall_jumps = draw(2),
                              .drift = draw(2),
                              .rot = draw(2),
                              .wild_clocks = draw(16) == 0,
                              .log_keep_bytes = draw(3) * RAFTLOG_SEGMENT_BYTES_MIN,
                              .pace_ms = draw(3) ? 4000 : 700,
                              .latency_ms = 4,
                              .delay_ms = 400,
                              .restart_ms = 6000,
                              .operators = 1,
                              .clog = 10};
    draw_swarm(faults);
    schemes_draw(faults);
    hasty_draw(faults);
    if (!faults->sluggish_ms) faults->slow_disk = slow_disk();
    faults->in_order |= world.seed % 3 == 0;
    faults->moves = world.seed % 2;
    faults->flaps = flapping_links();
    throttle_links();
    if (faults->slow_disk) sim_trace("-- the disk of n%llu is slow", (unsigned long long)faults->slow_disk);
    if (faults->sluggish_ms)
        sim_trace("-- each flush takes %llu ms and more", (unsigned long long)faults->sluggish_ms);
}
