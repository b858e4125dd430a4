/* Judges the time of entries: it goes on evenly, whoever leads, though the nodes' wall clocks differ by
 * hours. Delays, schedules and Idempotency-Keys end by it. Only a leader whose process has seen no new entry
 * before begins with its wall clock. */
#include "tests/sim/sim.h"

#include "coord/wall_time.h"

#include <stdlib.h>

enum { LEAP_MS = 60000 /* clocks that drift, and entries that come late, make less */ };

static struct {
    const struct node *process;
    bool keeps_time;
} seen[NODES_MAX + 1];
static struct map terms; /* those whose leader kept the time before */
static struct position {
    uint64_t term, index;
} last_with_faults; /* The newest entry that a leader has proposed before the calm. */

static bool follows_faults(uint64_t term, uint64_t index)
{
    return term != last_with_faults.term ? term > last_with_faults.term : index > last_with_faults.index;
}

/* While all wall clocks are right, a leader's entry time is the true time, whatever outages came before. */
static void judge_true_time(const struct sim_node *sim)
{
    enum { ERROR_MAX_MS = 1000, DRIFT_DIVISOR = 100 };
    const struct entry_time *time = &sim->node->time.entries;
    if (!sim->node->leader.term || !time->paced_at_ms || world.faults.wall_jumps || world.faults.wild_clocks)
        return;
    uint64_t entry_ms = time->paced_ms + node_clock_ms(sim) - time->paced_at_ms;
    long long error_ms = (long long)(entry_ms - SIM_EPOCH_MS - sim_local_ms(sim));
    if ((uint64_t)llabs(error_ms) > ERROR_MAX_MS + world.now_ms / DRIFT_DIVISOR)
        sim_fail("the entry time of %s differs from the true time by %lld ms", sim->name, error_ms);
}

void judge_time_turn(const struct sim_node *sim)
{
    const struct node *node = sim->node;
    judge_true_time(sim);
    if (node->leader.term && !world.calm) {
        uint64_t index = raft_status(node->raft).last_index;
        if (follows_faults(node->leader.term, index))
            last_with_faults = (struct position){node->leader.term, index};
    }
    if (seen[sim->number].process != node) {
        seen[sim->number].process = node;
        seen[sim->number].keeps_time = false;
    }
    if (node->leader.term && seen[sim->number].keeps_time) map_put(&terms, node->leader.term, &terms);
    seen[sim->number].keeps_time |= !node->leader.term && node->request.session.id;
}

void judge_time_entry(const struct raft_entry *entry, uint64_t time_ms)
{
    static uint64_t last_ms, seen_ms;
    uint64_t most_ms = last_ms + world.now_ms - seen_ms + LEAP_MS;
    if (last_ms && time_ms > most_ms && map_get(&terms, entry->term))
        sim_fail("time leaps by %llu ms at entry %llu", (unsigned long long)(time_ms - last_ms),
                 (unsigned long long)entry->index);
    last_ms = time_ms;
    seen_ms = world.now_ms;
}

/* --- the time of day --- */

enum { SETS_MAX = 4096, TURNS_MAX = 2 };
static uint64_t aheads_ms[SETS_MAX];
static size_t ahead_count = 1; /* 0, until it is set */

/* In the calm no clock jumps: whoever is heard and leads, the time of day finds one and stays. */
static void judge_turn(int64_t by_ms)
{
    static int64_t last_ms;
    static unsigned turns;
    if ((by_ms < 0) != (last_ms < 0) && last_ms) turns++;
    if (turns > TURNS_MAX)
        sim_fail("the time of day is set back and forth, now by %lld ms", (long long)by_ms);
    last_ms = by_ms;
}

void judge_time_set(const struct raft_entry *entry, const struct command *command)
{
    if (command->operation != operation_clock_set || ahead_count == SETS_MAX) return;
    uint64_t ahead_ms = wall_time_ahead_ms(judge_rows());
    if (world.calm && follows_faults(entry->term, entry->index))
        judge_turn((int64_t)(ahead_ms - aheads_ms[ahead_count - 1]));
    aheads_ms[ahead_count++] = ahead_ms;
    mark(MARK_CLOCK_SET);
}

bool judge_time_ahead(size_t nth, uint64_t *ahead_ms)
{
    if (nth < ahead_count) *ahead_ms = aheads_ms[ahead_count - 1 - nth];
    return nth < ahead_count;
}
