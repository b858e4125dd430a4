/* See old_release.h. */
#include "tests/sim/world/old_release.h"

#include "base/check.h"
#include "base/min_max.h"
#include "coordd/process/clock.h"
#include "tests/sim/clients/script.h"
#include "tests/sim/judges/judge_creation.h"

#include <stdio.h>
#include <stdlib.h>

enum { EARLIEST_END_MS = 4000, END_SPREAD_MS = 6000, ELECTION_MS = 2500, STOP_MS = 300, ABSENT_MS = 12000 };

static uint64_t level;

uint64_t old_release_level(void)
{
    return level;
}

bool old_release_lacks(enum rule rule)
{
    return level && !rule_holds(&(struct apply){.level = level}, rule);
}

uint64_t sim_level_floor(void)
{
    return level ? level : LEVEL_FLOOR;
}

/* --- the commands that the old release lacks --- */

// NOLINTBEGIN(bugprone-reserved-identifier): the linker chooses these names
uint64_t __real_node_propose(struct node *node, const struct operation *operation, const void *args,
                             uint64_t origin, uint64_t request);
uint64_t __wrap_node_propose(struct node *node, const struct operation *operation, const void *args,
                             uint64_t origin, uint64_t request);
void __real_proposals_add_own(struct node *node, const struct operation *operation, const void *args);
void __wrap_proposals_add_own(struct node *node, const struct operation *operation, const void *args);
struct list __real_presence_sessions(struct node *node, uint64_t origin);
struct list __wrap_presence_sessions(struct node *node, uint64_t origin);

static bool is_unknown(const struct operation *operation)
{
    return level && operation->level > level;
}

uint64_t __wrap_node_propose(struct node *node, const struct operation *operation, const void *args,
                             uint64_t origin, uint64_t request)
{
    return is_unknown(operation) ? 0 : __real_node_propose(node, operation, args, origin, request);
}

void __wrap_proposals_add_own(struct node *node, const struct operation *operation, const void *args)
{
    if (!is_unknown(operation)) __real_proposals_add_own(node, operation, args);
}

struct list __wrap_presence_sessions(struct node *node, uint64_t origin)
{
    return old_release_lacks(RULE_OFFERS_CONFIRMED_EARLY) ? (struct list){0}
                                                          : __real_presence_sessions(node, origin);
}
// NOLINTEND(bugprone-reserved-identifier)

/* --- its run --- */

/* This draws no random number, so the other runs do not depend on it. */
static uint64_t level_of_seed(void)
{
    uint64_t mixed = world.seed * 0x9e3779b97f4a7c15u;
    const char *wanted = getenv("OLD_LEVEL");
    if (wanted) return strtoull(wanted, NULL, 10);
    return (mixed >> 57) % 8 ? 0 : LEVEL_OLDEST + (mixed >> 16) % (LEVEL_FLOOR - LEVEL_OLDEST);
}

static void set_partitioned(struct sim_node *sim, bool partitioned)
{
    for (unsigned n = 1; n <= world.node_count; n++)
        if (n != sim->number) sim->cut[n] = nodes[n].cut[sim->number] = partitioned;
}

/* A partitioned leader appends entries that it cannot commit, and its successor appends different ones. */
static void partition_leaders(void)
{
    for (uint64_t rounds = draw(3); rounds > 0; rounds--) {
        for (size_t n = 1; n <= world.node_count; n++)
            if (nodes[n].seen_leader) set_partitioned(&nodes[n], true);
        run_for(draw(ELECTION_MS));
    }
}

/* The nodes crash one after another, so their logs end at different entries. */
static void crash_all(void)
{
    uint64_t end_ms = world.now_ms + STOP_MS * world.node_count, first = draw(world.node_count);
    for (size_t i = 0; i < world.node_count; i++) {
        struct sim_node *sim = &nodes[1 + (first + i) % world.node_count];
        run_for(draw(STOP_MS));
        if (sim->node) sim_died(sim, DEATH_CRASH);
        sim->up_at_ms = larger(sim->up_at_ms, end_ms);
    }
    for (size_t n = 1; n <= world.node_count; n++) {
        if (nodes[n].node) sim_died(&nodes[n], DEATH_CRASH); /* An operator has started it meanwhile. */
        nodes[n].up_at_ms = larger(nodes[n].died_ms, world.now_ms + draw(1000));
        set_partitioned(&nodes[n], false);
    }
}

void old_release_open(void)
{
    char error[600];
    level = level_of_seed();
    if (!level) return;
    struct raftlog_creation creation = {.identity.cluster = random_number()};
    for (size_t n = 1; n <= world.initial_count; n++) {
        struct raft_member *member = &creation.config.members[creation.config.member_count++];
        nodes[n].id = draw(UINT32_MAX) + 1;
        *member = (struct raft_member){.node = nodes[n].id, .membership = RAFT_VOTER};
        snprintf(member->name, sizeof member->name, "%s", nodes[n].name);
        snprintf(member->address, sizeof member->address, "%s", nodes[n].address);
    }
    world.calm = true; /* No process exists yet that could die of a disk fault. */
    for (size_t n = 1; n <= world.initial_count; n++) {
        sim_current = &nodes[n];
        CHECK(store_create(&creation, error, sizeof error));
        judge_creation_log(sim_current, creation.identity.cluster, 0);
    }
    sim_current = NULL;
    world.calm = false;
}

bool old_release_run(void)
{
    if (!level) return false;
    sim_trace("-- the nodes run the release of level %llu", (unsigned long long)level);
    run_for(EARLIEST_END_MS + draw(END_SPREAD_MS));
    partition_leaders();
    crash_all();
    level = 0;
    sim_trace("-- all nodes are upgraded");
    if (draw(2)) nodes[1 + draw(world.initial_count)].up_at_ms += draw(ABSENT_MS);
    return true;
}
