/* The clock was set: what becomes of the next nominal times.
 *
 * Each schedule keeps by which clock its next time was reckoned (ahead_ms), and follows the new one before
 * anything else is done with it: the work that is deferred when the clock is set reaches all of them.
 *
 * Who fires every so often, or by a pattern of every hour, keeps its pace: its next time goes with the clock,
 * forward and back.
 *
 * Any other pattern names times of the day. Set forward, what lies between was missed. Set back by up to
 * FAR_MS, what was met is not met again: a daily task runs once a day. Set back farther, one of the two
 * clocks was wrong, and waiting until it comes so far again would be worse: the schedule goes on by the new
 * one. But it remembers what it had met by the clock before (met_ms). When that one comes back, it was right:
 * the schedule goes on from there. So a machine that begins in 1970, until it is told the time, repeats
 * nothing.
 *
 * Deferred work looks at SLICE_MAX schedules an entry. `tag`: the name of the last one that was looked at.
 * It also takes timers from before level 3 to the list of those by the time of day. */
#include "coord/primitive/schedule/schedule.h"

#include "base/mutant.h"
#include "coord/level.h"

enum { SLICE_MAX = 64, FAR_MS = 3 * 3600 * 1000 };

/* It waits as long as before, but for half of what lies between two times. Who waits longer than that, for a
 * day or its start, looks for the next time anew. What was met is not met again, unless the clock shows it
 * again after it went back by more than half of that. */
static uint64_t at_the_same_pace(struct schedule *schedule, uint64_t nominal_ms, int64_t by_ms)
{
    int64_t next_ms = (int64_t)nominal_ms, now_ms = (int64_t)wall_time_ms(schedule->apply);
    int64_t following_ms = (int64_t)schedule_after(schedule, nominal_ms);
    int64_t apart_ms = following_ms ? following_ms - next_ms : 0, wait_ms = next_ms + by_ms - now_ms;
    int64_t latest_ms = now_ms + wait_ms - 1, longer_ms = wait_ms > apart_ms ? wait_ms : apart_ms;
    int64_t met_ms = by_ms > 0 ? next_ms - 1 : -by_ms <= longer_ms / 2 ? now_ms - by_ms : now_ms;
    int64_t after_ms =
        following_ms && wait_ms > 2 * apart_ms ? now_ms : latest_ms - apart_ms / 2 + (by_ms < 0);
    if (after_ms < met_ms) after_ms = met_ms;
    if (after_ms > latest_ms) after_ms = latest_ms;
    schedule->row.ahead_ms += (uint64_t)by_ms;
    return schedule_after(schedule, after_ms > 0 ? (uint64_t)after_ms : 0);
}

static uint64_t at_its_times(struct schedule *schedule, uint64_t next_ms, int64_t by_ms)
{
    struct schedule_row *row = &schedule->row;
    uint64_t now_ms = wall_time_ms(schedule->apply), before_ms = row->ahead_ms;
    row->ahead_ms += (uint64_t)by_ms;
    if (by_ms < -FAR_MS) {
        row->met_ms = next_ms ? next_ms : now_ms - (uint64_t)by_ms + 1;
        row->met_ahead_ms = before_ms;
        return schedule_after(schedule, now_ms);
    }
    bool came_back = (int64_t)(row->ahead_ms - row->met_ahead_ms) >= -FAR_MS;
    bool met = next_ms && next_ms < row->met_ms;
    return came_back && met ? schedule_after(schedule, row->met_ms - 1) : next_ms;
}

void schedule_follow_clock(struct schedule *schedule)
{
    struct schedule_row *row = &schedule->row;
    int64_t by_ms = (int64_t)(wall_time_ahead_ms(schedule->apply->rows) - row->ahead_ms);
    if (!by_ms || MUTANT(190)) return;
    schedule->changed = true;
    uint64_t next_ms = schedule_next(schedule, wall_time_ms(schedule->apply) - (uint64_t)by_ms);
    if (row->config->paused && !next_ms) {
        row->ahead_ms += (uint64_t)by_ms;
        if (rule_holds(schedule->apply, RULE_PAUSED_PACES)) row->left_ms = 0;
        return;
    }
    next_ms = next_ms && schedule_keeps_pace(schedule) ? at_the_same_pace(schedule, next_ms, by_ms)
                                                       : at_its_times(schedule, next_ms, by_ms);
    if (next_ms != row->next_ms || row->config->paused) schedule_set_next(schedule, next_ms, 0);
}

static void go_on(struct apply *apply, struct slice name)
{
    work_defer(apply, SCHEDULE_CODE, name);
}

void schedule_clock_set(struct apply *apply)
{
    if (schedule_count(apply->rows)) go_on(apply, (struct slice){0});
}

void schedule_deferred(struct apply *apply, struct slice tag)
{
    struct key from = key_of(KEY_SCHEDULE);
    struct schedule schedule;
    struct slice name;
    key_bytes(&from, tag);
    if (tag.size) from = key_after(key_slice(&from));
    for (int looked = 0; object_next(apply, &from, &name); looked++) {
        if (!name.size) continue;
        schedule_load(&schedule, apply, name);
        struct schedule_row *row = &schedule.row;
        schedule_follow_clock(&schedule);
        if (row->next_ms)
            timer_move_wall_time(apply, &row->timer_ms, row->timer_ms, SCHEDULE_CODE,
                                 schedule_tag(&schedule, row->next_ms));
        schedule_save(&schedule);
        if (looked < SLICE_MAX) continue;
        go_on(apply, name);
        return;
    }
}
