/* The time of entries: what a leader stamps on them; and the time of day beside it (coord/wall_time.h).
 *
 * The time of entries never falls, and what was promised for some minutes (Idempotency-Keys, retention,
 * delays) ends by it. So it does not jump when a clock does, nor when the next leader has another: it goes on
 * at the pace of the steady clock. Whoever follows keeps the same time, by the entries that it applies. Only
 * a process that has seen none that was new begins with the right clock (wall_clocks.c), as soon as it knows
 * that: when a cluster was stopped, the time went on.
 *
 * When that clock says something else than the time of day, the leader sets the time of day. What is less
 * than STEP_MS, and all that it is below level 3, the time of entries makes up for, at most an eighth faster
 * or slower. */
#include "coordd/node/time/entry_time.h"

#include "base/mutant.h"
#include "coord/level.h"
#include "coord/wall_time.h"
#include "coordd/log.h"
#include "coordd/node/context.h"
#include "coordd/node/time/wall_clocks.h"

enum { STEP_MS = 1000, SET_AGAIN_MS = 1000 };

static void set(struct node *node, uint64_t time_ms)
{
    node->time.entries.paced_ms = time_ms;
    node->time.entries.paced_at_ms = node->now_ms;
}

static uint64_t even_ms(const struct node *node)
{
    return node->time.entries.paced_ms + node->now_ms - node->time.entries.paced_at_ms;
}

uint64_t entry_time_wall_ms(const struct node *node)
{
    uint64_t time_ms = node->contents.state ? state_mark(node->contents.state).time_ms : 0;
    if (node->time.entries.paced_at_ms && even_ms(node) > time_ms) time_ms = even_ms(node);
    return time_ms + wall_time_ahead_ms(node->rows);
}

/* In the time of entries. */
static uint64_t wanted_ms(const struct node *node)
{
    return wall_clocks_right_ms(node) - wall_time_ahead_ms(node->rows);
}

static uint64_t apart_ms(uint64_t one_ms, uint64_t other_ms)
{
    return one_ms < other_ms ? other_ms - one_ms : one_ms - other_ms;
}

static bool sets_the_clock(const struct node *node)
{
    return level_of(node->rows) >= operation_clock_set->level;
}

uint64_t entry_time_now_ms(struct node *node)
{
    enum { LOOK_MS = 64 };
    if (!node->time.entries.paced_at_ms) {
        if (!node->time.clock.known && node->time.entries.stamped_ms) return node->time.entries.stamped_ms;
        set(node, wanted_ms(node));
        node->time.entries.paced_by_wall = true;
    }
    if (even_ms(node) < node->time.entries.stamped_ms) set(node, node->time.entries.stamped_ms);
    uint64_t time_ms = even_ms(node), right_ms = wanted_ms(node);
    uint64_t by_ms = (node->now_ms - node->time.entries.paced_at_ms) / 8,
             off_ms = apart_ms(right_ms, time_ms);
    if (node->now_ms - node->time.entries.paced_at_ms < LOOK_MS || !node->time.clock.known) return time_ms;
    if (off_ms >= STEP_MS && sets_the_clock(node)) return time_ms;
    if (off_ms < by_ms) by_ms = off_ms;
    time_ms = right_ms > time_ms ? time_ms + by_ms : time_ms - by_ms;
    set(node, time_ms);
    return time_ms;
}

uint64_t entry_time_next(struct node *node)
{
    uint64_t time_ms = entry_time_now_ms(node);
    if (time_ms > node->time.entries.stamped_ms) node->time.entries.stamped_ms = time_ms;
    return node->time.entries.stamped_ms;
}

/* What this node stamped before on entries that nobody committed is gone with them. */
void entry_time_start_leading(struct node *node, uint64_t committed_ms)
{
    node->time.entries.stamped_ms = committed_ms;
}

/* The entry may have been long on its way: the leader's time is at least what it says, and what has passed
 * here at most. Between them the right clock decides. The entry that opened this process's session was the
 * first that cannot be old, or whatever came after this process led. */
void entry_time_follow(struct node *node, uint64_t stamp_ms)
{
    if (node->leader.term || (!node->request.session.id && !node->time.entries.paced_at_ms)) return;
    bool kept = node->time.entries.paced_at_ms && !node->time.entries.paced_by_wall;
    uint64_t right_ms = wanted_ms(node), most_ms = kept ? even_ms(node) : stamp_ms;
    uint64_t time_ms = right_ms < most_ms ? right_ms : most_ms;
    set(node, time_ms > stamp_ms ? time_ms : stamp_ms);
    node->time.entries.paced_by_wall = false;
    if (MUTANT(127)) node->time.entries.paced_at_ms = 0;
}

void entry_time_propose_wall_time(struct node *node)
{
    uint64_t time_ms = entry_time_now_ms(node), off_ms = apart_ms(wanted_ms(node), time_ms);
    if (!node->time.clock.known || off_ms < STEP_MS || !sets_the_clock(node)) return;
    if (node->time.entries.wall_time_set_ms &&
        node->now_ms < node->time.entries.wall_time_set_ms + SET_AGAIN_MS)
        return;
    struct clock_set_args args = {wall_clocks_right_ms(node)};
    if (!node_propose(node, operation_clock_set, &args, 0, 0)) return;
    node->time.entries.wall_time_set_ms = node->now_ms;
    LOG(INFO, "the time of day is set as the right clock says",
        {wanted_ms(node) > time_ms ? "forward_ms" : "back_ms", log_number(off_ms)});
}
