/* The script of `sim --links`: links that change several times in one run. Besides the clients' bounds, each story
 * checks where leadership ends up, and that writes are rejected only while the links cannot carry them. */
#include "tests/sim/availability/availability.h"

#include "base/min_max.h"
#include "tests/sim/world/bandwidth.h"

#include <stdio.h>

enum {
    LOAD = 300, /* Rates are in bytes per millisecond. */
    HEAVY_LOAD = 700,
    STEP_MS = 100,
    SETTLING_MS = 5000,
    TRANSFER_MS = 30000,
    TENURE_MS = 60000, /* A leader keeps a leadership that it has received for this long. */
    LASTING_MS = 25000,
    LARGE_VALUE_BYTES = 1000000,
    PRIORITY_MAX = 255
};

/* --- expectations --- */

static uint64_t newest_term(void)
{
    uint64_t term = 0;
    for (size_t n = 1; n <= world.node_count; n++) term = larger(term, nodes[n].seen_term);
    return term;
}

static void expect_no_election(uint64_t duration_ms)
{
    uint64_t term = newest_term();
    availability_run_for(duration_ms);
    if (newest_term() != term) sim_fail("leadership has moved without a reason");
}

static void expect_transfer(const struct sim_node *from)
{
    for (uint64_t limit_ms = world.now_ms + TRANSFER_MS; !leader() || leader() == from;
         availability_run_for(STEP_MS))
        if (world.now_ms >= limit_ms) sim_fail("%s keeps leading", from->name);
}

static void expect_no_rejection(uint64_t duration_ms)
{
    programs_take_tally();
    expect_no_election(duration_ms);
    programs_check_none_rejected();
}

static void expect_large_write(void)
{
    static struct actor writer;
    open_actor(&writer);
    connection_ask_at(&writer.connection, node_at(draw(2)), large_put(LARGE_VALUE_BYTES));
    while (writer.connection.call) availability_run_for(STEP_MS);
    if (!outcome_is_good(writer.outcome))
        sim_fail("a large write fails with %s", outcome_facts(writer.outcome)->code);
}

/* --- faults --- */

static void add_load(size_t rate)
{
    programs_add_load(rate, draw(2));
    availability_run_for(SETTLING_MS + draw(SETTLING_MS));
}

static uint64_t narrow_rate(void)
{
    return draw_wide(LOAD / 6, 2);
}

/* The leader must deliver its queued entries before it can transfer leadership. */
static struct sim_node *narrow_the_leader(uint64_t rate)
{
    struct sim_node *victim = leader();
    scenarios_throttle(victim, rate, 1 + draw(3));
    programs_excuse_delays(TRANSFER_MS + SILENCE_MS);
    return victim;
}

/* --- the leader must leave --- */

/* The leader is the best place at first, so its old round trips could attract leadership again. */
static void distant_leader(void)
{
    uint64_t rate = draw_wide(UINT64_C(10) * LOAD, 3), delay_ms = draw_wide(8, 3);
    const struct sim_node *victim = leader();
    scenarios_throttle(NULL, rate, delay_ms);
    scenarios_throttle(victim, rate, 1);
    add_load(LOAD);
    scenarios_throttle(victim, rate, 3 * delay_ms + draw_wide(30, 1));
    expect_transfer(victim);
    expect_no_election(TENURE_MS + SILENCE_MS);
}

/* The proxies hide most of a queue. A node cannot notice one that they hide completely. */
static void narrow_behind_proxies(void)
{
    uint64_t rate = narrow_rate();
    bandwidth_add_proxies(rate * draw_wide(100, 2));
    add_load(LOAD);
    expect_transfer(narrow_the_leader(rate));
}

static void narrow_toward_the_leader(void)
{
    programs_add_load(HEAVY_LOAD, true);
    availability_run_for(SETTLING_MS);
    const struct sim_node *victim = leader();
    bandwidth_limit_incoming(victim->number, narrow_rate() / 2, 1);
    programs_excuse_delays(TRANSFER_MS + SILENCE_MS);
    expect_transfer(victim);
}

/* Writes are quick once they are admitted, but they wait long for that. */
static void narrow_under_heavy_load(void)
{
    add_load(UINT64_C(2) * HEAVY_LOAD);
    expect_transfer(narrow_the_leader(draw_wide(HEAVY_LOAD * 2 / 3, 1)));
}

static void narrow_twice(void)
{
    add_load(LOAD);
    expect_transfer(narrow_the_leader(narrow_rate()));
    scenarios_heal();
    availability_run_for(SETTLING_MS);
    expect_transfer(narrow_the_leader(narrow_rate()));
}

static void narrow_preferred_leader(void)
{
    leader()->node->settings.leader_priority = PRIORITY_MAX;
    add_load(LOAD);
    struct sim_node *victim = narrow_the_leader(narrow_rate());
    expect_transfer(victim);
    scenarios_throttle(victim, draw(2) ? 0 : narrow_rate(), 1);
    expect_no_election(TENURE_MS + SILENCE_MS);
}

/* --- the leader must stay --- */

static void brief_congestion(void)
{
    add_load(LOAD);
    scenarios_throttle(leader(), narrow_rate(), 1);
    expect_no_election(1000 + draw(1500));
    scenarios_heal();
    expect_no_election(SETTLING_MS);
    expect_large_write();
    expect_no_rejection(SETTLING_MS);
}

static void lasting_congestion(void)
{
    add_load(LOAD);
    scenarios_throttle(NULL, narrow_rate(), 1);
    programs_excuse_delays(LASTING_MS + SILENCE_MS);
    expect_no_election(LASTING_MS);
    scenarios_heal();
    expect_no_election(SETTLING_MS);
    expect_large_write();
    expect_no_rejection(SETTLING_MS);
}

/* The load fills the routers' queues on the leader's links, which delays both lanes. On slower links, too few
 * bytes pass in a second to count as a load (cluster/distance.h), so that delay can pass for distance. */
static void saturated_links(void)
{
    enum { WRITERS = 24, VALUE_MS = 330 };
    uint64_t rate = draw_wide(600, 1), delay_ms = draw_wide(1, 5), queue_ms = draw_wide(10, 4);
    scenarios_throttle(NULL, rate, delay_ms);
    availability_run_for(SETTLING_MS);
    programs_take_tally();
    programs_add_bulk_writers(WRITERS, VALUE_MS * rate / 8 * 8);
    scenarios_throttle(leader(), rate, delay_ms + queue_ms);
    expect_no_election(TRANSFER_MS);
    programs_check_bulk_writes(programs_take_tally(), rate * TRANSFER_MS);
}

static void saturated_proxies(void)
{
    bandwidth_add_proxies(draw_wide(UINT64_C(64) * 1024, 3));
    saturated_links();
}

/* A node can flush one incarnation for each member in a row, and those flushes must fit into an election timeout. */
static void slow_disks(void)
{
    enum { STALL_MAX_MS = 900 };
    add_load(HEAVY_LOAD);
    scenarios_throttle(NULL, draw_wide(UINT64_C(3) * HEAVY_LOAD, 2), draw_wide(1, 5));
    uint64_t flush_ms = lesser(draw_wide(100, 2), STALL_MAX_MS / world.node_count);
    for (size_t n = 1; n <= world.node_count; n++) nodes[n].flush_ms = flush_ms;
    expect_no_rejection(SILENCE_MS);
}

/* The work comes from the leader's role, so it would follow the leadership. The window of a node grows only once in
 * each flight (writes/link_window.h), and these flights are long, so it needs some seconds to fit a sudden load. */
static void busy_leader(void)
{
    enum { GROWTH_MS = 10000 };
    uint64_t turn_ms = draw_wide(50, 3);
    scenarios_throttle(NULL, UINT64_C(30) * HEAVY_LOAD, 1 + draw(3));
    availability_run_for(SETTLING_MS);
    if (draw(2)) programs_add_load(UINT64_C(2) * HEAVY_LOAD, draw(2));
    for (uint64_t began_ms = world.now_ms; world.now_ms < began_ms + TRANSFER_MS;) {
        leader()->paused_until_ms = world.now_ms + turn_ms;
        if (world.now_ms < began_ms + GROWTH_MS)
            expect_no_election(turn_ms + 1);
        else
            expect_no_rejection(turn_ms + 1);
    }
}

static const struct {
    const char *name;
    void (*run)(void);
} stories[] = {{"distant leader", distant_leader},
               {"narrow links behind proxies", narrow_behind_proxies},
               {"narrow links toward the leader", narrow_toward_the_leader},
               {"narrow links at two leaders", narrow_twice},
               {"narrow links at a preferred leader", narrow_preferred_leader},
               {"brief congestion", brief_congestion},
               {"lasting congestion", lasting_congestion},
               {"saturated links", saturated_links},
               {"saturated links behind proxies", saturated_proxies},
               {"slow disks", slow_disks},
               {"busy leader", busy_leader},
               {"narrow links under a heavy load", narrow_under_heavy_load}};
enum { STORIES = sizeof stories / sizeof *stories };

void link_stories_run(void)
{
    static char name[80];
    size_t story = (world.seed - 1) % STORIES;
    world.initial_count = world.node_count = (world.seed - 1) / STORIES % 3 == 2 ? VOTERS_MAX : 3;
    snprintf(name, sizeof name, "%s, %zu nodes", stories[story].name, world.node_count);
    world.scenario = name;
    availability_start_cluster(true, false);
    programs_open();
    subscribers_open();
    stories[story].run();
}
