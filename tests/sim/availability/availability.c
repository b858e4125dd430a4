/* The course of a run: the cluster starts and gets data, the clients start, one fault begins and lasts, and
 * finally the fault ends and every node must catch up. The clients check their own bounds all the time. */
#include "tests/sim/availability/availability.h"

#include "base/min_max.h"
#include "coord/event.h"
#include "tests/sim/clients/init_commands.h"

#include <stdio.h>

enum {
    SEGMENT_BYTES = 256 * 1024,
    BULK_SEGMENT_BYTES = 2 * 1024 * 1024,
    INITIAL_VALUES = 64,
    INITIAL_VALUE_BYTES = 48 * 1024,
    SETTLING_MS = 5000, /* After this time, the healthy nodes serve as if the victims were dead. */
    LEADER_SETTLING_MS = 20000,
    CHANGE_MS = 5000,
    LOAD_MS = 15000,
    BULK_VALUE_BYTES_MAX = 1000000,
    SMALL_WRITE_MS = 4000,
    RENEWAL_ROUND_TRIPS = 4,
    RENEWAL_SLACK_MS = 250,
    CATCH_UP_MS = 60000,
    RECOVERY_MS = 10000,
    POLL_MS = 200
};

static const struct scenario *scenario;
static bool hits_leader;
static struct actor admin;
static uint64_t change_ms = UINT64_MAX;

void availability_run_for(uint64_t duration_ms)
{
    for (uint64_t end_ms = world.now_ms + duration_ms; world.now_ms < end_ms;) {
        if (world.now_ms >= change_ms) {
            for (size_t n = 1; n <= world.node_count; n++) scenario->afflict(&nodes[n]);
            change_ms += CHANGE_MS;
        }
        streams_step();
        uint64_t next_ms = programs_step();
        next_ms = lesser(next_ms, subscribers_step());
        sim_step_until(lesser(lesser(next_ms, streams_next_ms()), end_ms));
    }
}

/* --- the start --- */

/* Consecutive seeds go through the scenarios. Every second round hits the leader, and every third has five nodes. */
static void choose_scenario(void)
{
    static char name[80];
    uint64_t round = (world.seed - 1) / scenario_count;
    scenario = &scenarios[(world.seed - 1) % scenario_count];
    hits_leader = round % 2;
    world.initial_count = world.node_count = round % 3 == 2 ? VOTERS_MAX : 3;
    const char *victim = hits_leader ? "leader" : "follower";
    snprintf(name, sizeof name, "%s, %s of %zu", scenario->name, scenario->hits_all ? "all" : victim,
             world.node_count);
    world.scenario = name;
}

void availability_start_cluster(bool writes_much, bool needs_data)
{
    world.faults =
        (struct faults){.in_order = true,
                        .drift = true,
                        .latency_ms = 2,
                        .restart_ms = 1000,
                        .log_keep_bytes = writes_much ? 8 * RAFTLOG_SEGMENT_BYTES : RAFTLOG_SEGMENT_BYTES};
    world.segment_bytes = writes_much ? BULK_SEGMENT_BYTES : SEGMENT_BYTES;
    world.fault_at_ms = UINT64_MAX;
    sim_open_nodes();
    judge_open();
    init_commands_open();
    await_cluster();

    open_actor(&admin);
    ask(&admin, leader(), call_of("kv.put", "key=app/config value=1"));
    for (size_t i = 0; i < INITIAL_VALUES && needs_data; i++)
        ask(&admin, leader(), large_put(INITIAL_VALUE_BYTES));
    run_for(QUIET_MS);
}

/* Returns the nodes that the fault has spared, with bit N for node N. */
static unsigned begin_fault(void)
{
    unsigned spared = ~0U;
    struct sim_node *victim = node_at(hits_leader ? 0 : 1);
    sim_trace("-- %s begins at %s", world.scenario, victim->name);
    for (size_t i = 0; i < (scenario->hits_all ? world.node_count : minority()); i++) {
        scenario->afflict(victim);
        spared &= ~(1U << victim->number);
        victim = next_node(victim);
    }
    if (scenario->changes) change_ms = world.now_ms + CHANGE_MS;
    return spared;
}

/* --- the checks --- */

static bool has_caught_up(const struct sim_node *sim, uint64_t index)
{
    const struct raft_member *member = sim_config() ? raft_config_member(sim_config(), sim->id) : NULL;
    return member && member->membership == RAFT_VOTER && sim->node && sim->node->view.ready &&
           sim->node->apply.index >= index;
}

static void await_catch_up(const char *when)
{
    uint64_t limit_ms = world.now_ms + CATCH_UP_MS, index = judge_last();
    for (size_t n = 1; n <= world.node_count; n++)
        for (; !has_caught_up(&nodes[n], index); availability_run_for(POLL_MS))
            if (world.now_ms >= limit_ms) sim_fail("%s does not catch up %s", nodes[n].name, when);
}

/* A leader that keeps its quorum stays, so a node that has lost its link to that leader counts as a victim. */
static void demand_full_service(unsigned spared)
{
    const struct sim_node *newest = NULL;
    for (size_t n = 1; n <= world.node_count; n++)
        if (nodes[n].node && nodes[n].node->leader.term &&
            (!newest || nodes[n].seen_term > newest->seen_term))
            newest = &nodes[n];
    for (size_t n = 1; n <= world.node_count; n++)
        if (newest && newest->cut[n]) spared &= ~(1U << n);
    programs_demand_full_service(spared);
}

/* The fault outlasts every bound of the clients. */
static uint64_t fault_ms(void)
{
    return SILENCE_MS + minority() * PATIENCE_MS + 4000;
}

static void carry_load(void)
{
    availability_run_for(CHANGE_MS);
    programs_demand_full_service(~0U);
    availability_run_for(LOAD_MS - CHANGE_MS);
    programs_check_none_rejected();
}

static void saturate_links(void)
{
    const struct sim_node *first_leader = leader();
    uint64_t term = first_leader->seen_term;
    programs_take_tally();
    programs_add_bulk_writers(scenario->bulk_count,
                              lesser(scenario->bulk_ms * scenarios_bulk_rate(), BULK_VALUE_BYTES_MAX) / 8 *
                                  8);
    for (uint64_t end_ms = world.now_ms + LOAD_MS; world.now_ms < end_ms; availability_run_for(POLL_MS))
        if (first_leader->seen_term != term || !first_leader->seen_leader)
            sim_fail("bulk writes have deposed the leader");

    struct tally tally = programs_take_tally();
    if (tally.longest_renewal_ms > RENEWAL_ROUND_TRIPS * scenarios_round_trip_ms() + RENEWAL_SLACK_MS)
        sim_fail("a renewal has taken %llu ms", (unsigned long long)tally.longest_renewal_ms);
    if (tally.longest_small_write_ms > SMALL_WRITE_MS)
        sim_fail("a small write has taken %llu ms", (unsigned long long)tally.longest_small_write_ms);
    programs_check_bulk_writes(tally, scenarios_bulk_rate() * LOAD_MS);
    mark(MARK_LINKS_SATURATED);
}

/* Deleting data must make writes succeed again, although the disks do not grow. */
static void delete_data(void)
{
    uint64_t limit_ms = world.now_ms + LIMIT_MS;
    if (!programs_take_tally().full_errors) sim_fail("the disks have not become full");
    do {
        if (world.now_ms >= limit_ms) sim_fail("a delete fails with %s", outcome_facts(admin.outcome)->code);
        connection_ask(&admin.connection, call_of("kv.delete_prefix", "prefix=data/"));
        while (admin.connection.call) availability_run_for(POLL_MS);
    } while (!outcome_is_good(admin.outcome));
    availability_run_for(RECOVERY_MS);
    programs_accept_full(false);
    availability_run_for(RETRY_AFTER_MS);
    mark(MARK_FULL_CLUSTER_RECOVERED);
}

void availability_run(void)
{
    choose_scenario();
    availability_start_cluster(scenario->bulk_count || scenario->load, scenario->needs_data);
    programs_open();
    if (!scenario->fills) programs_add_waiters(!scenario->lacks_task_room);
    if (scenario->load) programs_add_load(scenario->load, draw(2));
    if (scenario->writes_everywhere) programs_add_writers_everywhere();
    subscribers_open();
    availability_run_for(1500 + draw(5000));

    programs_accept_full(scenario->fills);
    unsigned spared = begin_fault();
    if (scenario->bulk_count) {
        saturate_links();
        return;
    }
    if (scenario->hits_all && scenario->load) {
        carry_load();
        return;
    }
    /* A leader must deliver its queued entries over the narrow link before it can transfer leadership. */
    if (scenario->load && hits_leader) programs_excuse_delays(fault_ms());
    uint64_t settling_ms = hits_leader ? LEADER_SETTLING_MS : SETTLING_MS;
    availability_run_for(settling_ms);
    demand_full_service(spared);
    availability_run_for(fault_ms() - settling_ms);
    programs_demand_full_service(0);
    if (scenario->fills) delete_data();
    if (scenario->recovers) await_catch_up("while the fault lasts");
    if (!scenario->trims && events_floor(judge_rows()))
        sim_fail("a minority has cost the cluster its history");

    scenarios_heal();
    await_catch_up("after the fault");
    mark(MARK_LASTING_FAULT_SURVIVED);
    judge_end();
}
