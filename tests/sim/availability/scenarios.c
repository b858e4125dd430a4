/* The faults that last. Rates are in bytes per millisecond, and the clients write about 50. */
#include "tests/sim/availability/availability.h"

#include "base/min_max.h"
#include "tests/sim/world/bandwidth.h"
#include "tests/sim/world/capacity.h"

enum { AWAY_MS = 15000 /* The leader trims its log meanwhile. */, HUNG_FLUSH_MS = 60000 };
enum {
    LOAD_BYTES_PER_MS = 300,
    HEAVY_LOAD_BYTES_PER_MS = 700 /* On a long route, the smallest link window cannot carry this. */
};

/* --- processes --- */

static void crash(struct sim_node *victim)
{
    sim_died(victim, DEATH_CRASH);
    victim->up_at_ms = UINT64_MAX;
}

static void freeze(struct sim_node *victim)
{
    victim->paused_until_ms = UINT64_MAX;
}

/* --- links --- */

static void mute(struct sim_node *victim)
{
    for (size_t n = 1; n <= world.node_count; n++) victim->cut[n] = true;
}

static void deafen(struct sim_node *victim)
{
    for (size_t n = 1; n <= world.node_count; n++) nodes[n].cut[victim->number] = true;
}

static void isolate(struct sim_node *victim)
{
    mute(victim);
    deafen(victim);
}

/* A follower loses only its link to the leader. The leader keeps only one link. */
static void cut_some_links(struct sim_node *victim)
{
    for (size_t n = 1; n <= world.node_count; n++)
        if (victim == leader() ? &nodes[n] != next_node(victim) : &nodes[n] == leader())
            victim->cut[n] = nodes[n].cut[victim->number] = true;
}

static uint64_t longest_delay_ms;

uint64_t scenarios_round_trip_ms(void)
{
    return 2 * longest_delay_ms;
}

void scenarios_throttle(const struct sim_node *victim, uint64_t rate, uint64_t delay_ms)
{
    longest_delay_ms = larger(longest_delay_ms, delay_ms);
    for (unsigned n = 1; n <= world.node_count; n++)
        if (!victim || victim->number == n) bandwidth_limit(n, rate, delay_ms);
}

static void throttle(const struct sim_node *victim, uint64_t rate, uint64_t delay_ms_max)
{
    scenarios_throttle(victim, rate, 1 + draw(delay_ms_max));
}

/* All links get the same rate and delay, so that no member is a better place for the leader. */
static void throttle_all(uint64_t rate, uint64_t delay_ms)
{
    scenarios_throttle(NULL, rate, delay_ms);
}

uint64_t draw_wide(uint64_t least, unsigned doublings)
{
    least <<= draw(doublings);
    return least + draw(least);
}

static void throttle_below_the_load(struct sim_node *victim)
{
    throttle(victim, 12 + draw(30), 110);
}

static void throttle_above_the_load(struct sim_node *victim)
{
    throttle(victim, draw_wide(200, 2), 40);
}

/* The delay is too short to be a reason for a transfer. */
static void narrow_link(struct sim_node *victim)
{
    throttle(victim, draw_wide(LOAD_BYTES_PER_MS / 6, 2), 3);
}

static void lose_large_frames(struct sim_node *victim)
{
    bandwidth_limit_frames(victim->number, 9000);
}

static void lengthen_routes(struct sim_node *victim)
{
    if (victim->number == 1) throttle_all(0, draw_wide(50, 2));
}

static void vary_links(struct sim_node *victim)
{
    if (victim->number != 1) return;
    uint64_t rate = draw_wide(3 * (uint64_t)LOAD_BYTES_PER_MS, 5);
    throttle_all(rate, draw_wide(1, 7));
}

uint64_t scenarios_bulk_rate(void)
{
    static uint64_t rate;
    if (!rate) rate = draw_wide(150, 3);
    return rate;
}

static void throttle_evenly(struct sim_node *victim)
{
    static uint64_t delay_ms;
    if (victim->number != 1) return;
    uint64_t percent = delay_ms ? 80 + draw(60) : 100;
    if (!delay_ms) delay_ms = draw_wide(5, 4);
    throttle_all(scenarios_bulk_rate() * percent / 100, delay_ms);
}

/* --- disks --- */

static void fill_disk(struct sim_node *victim)
{
    capacity_fill(victim, 0, UINT64_MAX);
}

static void nearly_fill_disk(struct sim_node *victim)
{
    capacity_fill(victim, 2 * world.segment_bytes, UINT64_MAX);
}

static void keep_disk_full(struct sim_node *victim)
{
    victim->full_until_ms = UINT64_MAX;
}

static void slow_down_disk(struct sim_node *victim)
{
    victim->flush_ms = 150 + draw(draw(2) ? 800 : 4000);
}

static void hang_disk(struct sim_node *victim)
{
    victim->flush_ms = HUNG_FLUSH_MS;
}

/* --- catching up --- */

static void damage_state(struct sim_node *victim)
{
    victim->state_damaged = victim->rotten = world.disk_lost = true;
    sim_died(victim, DEATH_CRASH);
}

static void repair_slowly(struct sim_node *victim)
{
    damage_state(victim);
    throttle_above_the_load(victim);
}

/* The other disks have space for the writes of the run, but not for a copy of the state. */
static void repair_from_small_disks(struct sim_node *victim)
{
    damage_state(victim);
    for (size_t n = 1; n <= world.node_count; n++)
        capacity_fill(&nodes[n], nodes[n].rotten ? UINT64_MAX : 11 * world.segment_bytes, UINT64_MAX);
}

static void miss_the_log(struct sim_node *victim)
{
    crash(victim);
    victim->up_at_ms = world.now_ms + AWAY_MS;
    throttle_above_the_load(victim);
}

const struct scenario scenarios[] = {
    {.name = "dead", .afflict = crash},
    {.name = "frozen", .afflict = freeze},
    {.name = "partitioned", .afflict = isolate},
    {.name = "cannot send", .afflict = mute},
    {.name = "cannot receive", .afflict = deafen},
    {.name = "partly partitioned", .afflict = cut_some_links},
    {.name = "slow link", .afflict = throttle_below_the_load},
    {.name = "full disk", .afflict = fill_disk, .needs_data = true},
    {.name = "disk kept full", .afflict = keep_disk_full, .needs_data = true},
    {.name = "slow disk", .afflict = slow_down_disk},
    {.name = "hung disk", .afflict = hang_disk},
    {.name = "repair", .afflict = repair_slowly, .needs_data = true, .recovers = true},
    {.name = "repair from small disks",
     .afflict = repair_from_small_disks,
     .lacks_task_room = true,
     .needs_data = true,
     .recovers = true,
     .trims = true},
    {.name = "snapshot", .afflict = miss_the_log, .needs_data = true, .recovers = true},
    {.name = "full cluster",
     .afflict = nearly_fill_disk,
     .needs_data = true,
     .hits_all = true,
     .trims = true,
     .fills = true},
    {.name = "large values",
     .afflict = throttle_evenly,
     .hits_all = true,
     .bulk_count = 1,
     .bulk_ms = 1500,
     .changes = true},
    {.name = "bulk writes",
     .afflict = throttle_evenly,
     .hits_all = true,
     .bulk_count = 24,
     .bulk_ms = 330,
     .changes = true},
    {.name = "narrow link", .afflict = narrow_link, .load = LOAD_BYTES_PER_MS},
    {.name = "large frames lost", .afflict = lose_large_frames, .writes_everywhere = true},
    {.name = "longer routes", .afflict = lengthen_routes, .hits_all = true, .load = HEAVY_LOAD_BYTES_PER_MS},
    {.name = "varying links",
     .afflict = vary_links,
     .hits_all = true,
     .load = LOAD_BYTES_PER_MS,
     .changes = true},
};
const size_t scenario_count = sizeof scenarios / sizeof *scenarios;

void scenarios_heal(void)
{
    sim_trace("-- the fault ends");
    for (struct sim_node *sim = &nodes[1]; sim <= &nodes[world.node_count]; sim++) {
        sim->paused_until_ms = sim->full_until_ms = sim->foreign_until_ms = sim->flush_ms = 0;
        if (sim->up_at_ms == UINT64_MAX) sim->up_at_ms = world.now_ms;
        bandwidth_limit_frames(sim->number, 0);
        memset(sim->cut, 0, sizeof sim->cut);
    }
    network_unthrottle();
}
