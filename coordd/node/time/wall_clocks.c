/* Determines the correct time from the members' wall clocks.
 *
 * Once a second, the members report their wall clocks to each other (cluster/reports.c). Each report echoes
 * the newest report of its receiver, which can thus compute the round-trip time and ignore reports that
 * were delayed. The correct time is the median of the voters' clocks. Of two middle values, the one closer
 * to the cluster's current wall time wins. A voter without a recent report counts as a vote for the
 * cluster's current wall time. As a result:
 *
 * - A single wrong clock changes no other node's time.
 * - When the clocks of a majority are corrected, all nodes follow.
 * - When all clocks differ, the time stays the same regardless of which voters are reachable.
 *
 * A node whose clock is wrong uses the correct time instead (entry_time.c), logs a warning, and transfers
 * leadership (leader/succession.c). */
#include "coordd/node/time/wall_clocks.h"

#include "coordd/process/clock.h"
#include "coordd/process/log.h"
#include "coordd/node/cluster/peer_info.h"
#include "coordd/node/context.h"

enum {
    WRONG_MS = 1000,
    ROUND_TRIP_MAX_MS = 500,  /* Reports with a longer round trip are ignored. */
    REPORT_AGE_MAX_MS = 5000, /* Older reports no longer count. */
};

void wall_clocks_report(const struct peer_info *other, struct wire_clock *report)
{
    *report = (struct wire_clock){.wall_ms = wallclock_ms(), .steady_ms = boottime_ms()};
    if (!other || !other->clock.steady_ms) return;
    report->back_ms = other->clock.steady_ms;
    report->kept_ms = report->steady_ms - other->clock.received_ms;
}

static void record_report(const struct node *node, struct peer_clock *clock, const struct wire_clock *report)
{
    uint64_t now_ms = boottime_ms();
    int64_t round_trip_ms = (int64_t)(now_ms - report->back_ms - report->kept_ms);
    clock->steady_ms = report->steady_ms;
    clock->received_ms = now_ms;
    if (report->back_ms && round_trip_ms >= 0)
        distance_add_sample(&clock->round_trip, (uint64_t)round_trip_ms, node->apply.bytes, now_ms);
    if (!report->back_ms || round_trip_ms > ROUND_TRIP_MAX_MS || round_trip_ms < -ROUND_TRIP_MAX_MS) return;
    clock->wall_ms = report->wall_ms + (uint64_t)(round_trip_ms > 0 ? round_trip_ms / 2 : 0);
    clock->read_ms = now_ms;
}

/* The peer already has a slot, because its greeting came first. */
void wall_clocks_receive(struct node *node, uint64_t from, const struct wire_clock *report)
{
    for (size_t i = 0; i < PEER_INFO_MAX; i++) {
        if (node->cluster.peer_infos.slots[i].node != from) continue;
        struct peer_clock clock = node->cluster.peer_infos.slots[i].clock;
        record_report(node, &clock, report);
        peer_info_set_clock(node, i, &clock);
    }
}

/* The value is cached, because the wall clock may jump during the turn. */
uint64_t wall_clocks_correct_ms(const struct node *node)
{
    return node->time.clock.correct_ms;
}

/* --- finding the correct time --- */

static uint64_t distance(int64_t one_ms, int64_t other_ms)
{
    return (uint64_t)(one_ms < other_ms ? other_ms - one_ms : one_ms - other_ms);
}

/* Returns how far the correct time is ahead of this node's clock, or 0 if the two differ by less than
 * WRONG_MS. `clocks_ms` has the offsets of `reported` voters from this node's clock. Another `unreported`
 * voters count for the cluster's current wall time, whose offset is `cluster_ms`. */
static int64_t correct_offset(const int64_t *clocks_ms, size_t reported, size_t unreported,
                              int64_t cluster_ms)
{
    int64_t sorted[RAFT_MEMBERS_MAX + 1] = {0};
    size_t count = reported + unreported;
    for (size_t i = 0; i < count; i++) {
        int64_t clock_ms = i < reported ? clocks_ms[i] : cluster_ms;
        size_t at = i;
        for (; at > 0 && sorted[at - 1] > clock_ms; at--) sorted[at] = sorted[at - 1];
        sorted[at] = clock_ms;
    }
    int64_t low_ms = sorted[(count - 1) / 2], high_ms = sorted[count / 2];
    int64_t correct_ms = distance(low_ms, cluster_ms) <= distance(high_ms, cluster_ms) ? low_ms : high_ms;
    return distance(correct_ms, 0) < WRONG_MS ? 0 : correct_ms;
}

/* Updates `wrong` and logs a change. The two thresholds differ, so that a clock near the limit does not
 * flap. */
static void update_wrong(const struct node *node, uint64_t id, int64_t ahead_ms, bool *wrong)
{
    uint64_t error_ms = distance(ahead_ms, 0);
    if (*wrong ? error_ms >= WRONG_MS / 2 : error_ms < WRONG_MS) return;
    *wrong = !*wrong;
    /* A node that is catching up is not in its configuration yet. */
    const char *name = id == node->identity.node ? node->identity.name : node_member_name(node, id);
    if (*wrong)
        LOG(WARN, "the clock of a node is wrong: it differs from the clocks of the other members",
            {"node", name}, {ahead_ms < 0 ? "behind_ms" : "ahead_ms", log_number(error_ms)});
    else
        LOG(INFO, "the clock of a node is right again", {"node", name});
}

static bool is_voter(const struct raft_config *config, uint64_t id)
{
    const struct raft_member *member = raft_config_member(config, id);
    return member && member->membership == RAFT_VOTER;
}

/* The correct time is known if a majority of the voters has reported recently, which is normally the case
 * on a leader. While their reports are late, this node's clock alone proves nothing. Only a node that has
 * never had reports from a majority falls back on the clocks that it has, because the others may run a
 * version that sends none. */
static bool is_known(struct node *node, size_t voters, size_t reported)
{
    bool majority = 2 * reported > voters;
    node->time.clock.had_majority |= majority;
    return majority ||
           (!node->time.clock.had_majority && boottime_ms() >= node->opened_ms + REPORT_AGE_MAX_MS);
}

/* Returns how many voters count for the cluster's current wall time because they have not reported. There
 * are none while this process has not seen a recent entry, or if a majority has never reported its clocks. */
static size_t unreported_voters(const struct node *node, size_t voters, size_t reported)
{
    return node->time.entries.paced_at_ms && node->time.clock.had_majority ? voters - reported : 0;
}

void wall_clocks_refresh(struct node *node, uint64_t cluster_wall_ms)
{
    const struct raft_config *config = raft_config_in_force(node->raft);
    struct own_clock *clock = &node->time.clock;
    size_t slots[RAFT_MEMBERS_MAX];
    int64_t clocks_ms[RAFT_MEMBERS_MAX], voter_clocks_ms[RAFT_MEMBERS_MAX + 1] = {0};
    uint64_t now_ms = boottime_ms(), wall_ms = wallclock_ms();
    size_t count = 0, voters = 0, reported = is_voter(config, node->identity.node);
    for (size_t i = 0; i < config->member_count; i++) voters += config->members[i].membership == RAFT_VOTER;
    for (size_t i = 0; i < PEER_INFO_MAX; i++) {
        const struct peer_info *other = &node->cluster.peer_infos.slots[i];
        bool usable = other->clock.read_ms && now_ms < other->clock.read_ms + REPORT_AGE_MAX_MS &&
                      raft_config_member(config, other->node);
        if (!usable || count == RAFT_MEMBERS_MAX) continue;
        slots[count] = i;
        clocks_ms[count] = (int64_t)(other->clock.wall_ms + now_ms - other->clock.read_ms - wall_ms);
        if (is_voter(config, other->node)) voter_clocks_ms[reported++] = clocks_ms[count];
        count++;
    }
    clock->known = is_known(node, voters, reported);
    size_t unreported = unreported_voters(node, voters, reported);
    if (!reported) reported = 1; /* Without any voter's clock, use this node's own, whose offset is 0. */
    int64_t cluster_ms = (int64_t)(cluster_wall_ms - wall_ms);
    int64_t correct_ms =
        clock->known ? correct_offset(voter_clocks_ms, reported, unreported, cluster_ms) : -clock->ahead_ms;
    for (size_t i = 0; clock->known && i < count; i++) {
        const struct peer_info *other = &node->cluster.peer_infos.slots[slots[i]];
        struct peer_clock updated = other->clock;
        updated.ahead_ms = clocks_ms[i] - correct_ms;
        update_wrong(node, other->node, updated.ahead_ms, &updated.wrong);
        peer_info_set_clock(node, slots[i], &updated);
    }
    clock->ahead_ms = -correct_ms;
    clock->correct_ms = wall_ms + (uint64_t)correct_ms;
    update_wrong(node, node->identity.node, clock->ahead_ms, &clock->wrong);
    node->view.clock_ahead_ms = clock->ahead_ms;
}
