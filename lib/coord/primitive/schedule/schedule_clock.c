/* Adjusts the next nominal time of each schedule after the wall clock was set.
 *
 * Each schedule stores the clock offset with which its next time was computed (ahead_ms), and is adjusted
 * to the new offset before anything else is done with it. Setting the clock also starts deferred work that
 * visits all schedules.
 *
 * A schedule with a fixed interval, or with a pattern that matches every hour, keeps its pace: its next
 * time moves with the clock in both directions.
 *
 * Any other pattern names times of day:
 * - If the clock moves forward, the nominal times in between are missed.
 * - If the clock moves back by at most FAR_MS, no nominal time is handled twice, so a daily task still
 *   runs once a day.
 * - If the clock moves back further, one of the two clocks was wrong. Waiting for the new clock to catch
 *   up would be worse than repeating a run, so the schedule continues by the new clock. It remembers how
 *   far it had come under the old clock (met_ms). If the old clock returns, it was the correct one, and
 *   the schedule resumes from that point. A machine that boots in 1970 and learns the time later therefore
 *   repeats nothing.
 *
 * The deferred work visits a slice of the schedules in each log entry, and its tag is the name of the
 * last schedule visited. It also moves timers that were set below level 3 to the list of wall-clock
 * timers, and tasks from before RULE_SCHEDULE_SLOT to their slots. */
#include "coord/primitive/schedule/schedule.h"

#include "coord/level.h"
#include "coord/thresholds.h"

enum { FAR_MS = 3 * 3600 * 1000 };

/* Returns the next nominal time of a schedule that keeps its pace, after the clock moved by `by_ms`. The
 * remaining wait stays the same, to within half the interval between two nominal times. If the schedule
 * had more than two intervals left to wait (for a certain day, or for its start time), its next time is
 * computed again from the current time. A nominal time is handled twice only if the clock went back by
 * more than half of the interval or of the remaining wait, whichever is longer. */
static uint64_t next_keeping_pace(struct schedule *schedule, uint64_t nominal_ms, int64_t by_ms)
{
    int64_t next_ms = (int64_t)nominal_ms, now_ms = (int64_t)wall_time_ms(schedule->apply);
    int64_t following_ms = (int64_t)schedule_after(schedule, nominal_ms);
    int64_t interval_ms = following_ms ? following_ms - next_ms : 0, wait_ms = next_ms + by_ms - now_ms;
    int64_t latest_ms = now_ms + wait_ms - 1, longer_ms = wait_ms > interval_ms ? wait_ms : interval_ms;
    int64_t met_ms = by_ms > 0 ? next_ms - 1 : -by_ms <= longer_ms / 2 ? now_ms - by_ms : now_ms;
    int64_t after_ms =
        following_ms && wait_ms > 2 * interval_ms ? now_ms : latest_ms - interval_ms / 2 + (by_ms < 0);
    if (after_ms < met_ms) after_ms = met_ms;
    if (after_ms > latest_ms) after_ms = latest_ms;
    schedule->row.ahead_ms += (uint64_t)by_ms;
    return schedule_after(schedule, after_ms > 0 ? (uint64_t)after_ms : 0);
}

static uint64_t next_by_time_of_day(struct schedule *schedule, uint64_t next_ms, int64_t by_ms)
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
    if (!by_ms) return;
    schedule->changed = true;
    uint64_t next_ms = schedule_next(schedule, wall_time_ms(schedule->apply) - (uint64_t)by_ms);
    if (row->config->paused && !next_ms) {
        row->ahead_ms += (uint64_t)by_ms;
        if (rule_holds(schedule->apply, RULE_PAUSED_PACES)) row->left_ms = 0;
        return;
    }
    next_ms = next_ms && schedule_keeps_pace(schedule) ? next_keeping_pace(schedule, next_ms, by_ms)
                                                       : next_by_time_of_day(schedule, next_ms, by_ms);
    if (next_ms != row->next_ms || row->config->paused) schedule_set_next(schedule, next_ms, 0);
}

static void defer_after(struct apply *apply, struct slice name)
{
    work_defer(apply, SCHEDULE_CODE, name);
}

void schedule_clock_set(struct apply *apply)
{
    if (schedule_count(apply->rows)) defer_after(apply, (struct slice){0});
}

void schedule_level_raised(struct apply *apply, uint64_t old_level)
{
    (void)old_level;
    if (rule_holds(apply, RULE_SCHEDULE_SLOT)) schedule_clock_set(apply);
}

void schedule_deferred(struct apply *apply, struct slice tag)
{
    struct key from = key_of(KEY_SCHEDULE);
    struct schedule schedule;
    struct slice name;
    key_bytes(&from, tag);
    if (tag.size) from = key_after(key_slice(&from));
    for (uint32_t visited = 0; object_next(apply, &from, &name); visited++) {
        if (!name.size) continue;
        schedule_load(&schedule, apply, name);
        struct schedule_row *row = &schedule.row;
        schedule_follow_clock(&schedule);
        schedule_update_slot(&schedule);
        if (row->next_ms)
            timer_move_wall_time(apply, &row->timer_ms, row->timer_ms, SCHEDULE_CODE,
                                 schedule_tag(&schedule, row->next_ms));
        schedule_save(&schedule);
        if (visited < thresholds.retimed_schedules) continue;
        defer_after(apply, name);
        return;
    }
}
