/* What happens when a nominal time has come, and when one was missed. */
#include "base/check.h"
#include "coord/access/configuration_rights.h"
#include "coord/budget.h"
#include "coord/level.h"
#include "coord/legacy/details.h"
#include "coord/legacy/legacy.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/transitions/task_add.h"
#include "coord/primitive/schedule/schedule.h"

/* --- runs --- */

struct slice schedule_origin(const struct schedule *schedule)
{
    return arena_printf(schedule->apply->arena, "@%.*s", SLICE_ARGS(schedule->name));
}

/* Brings the schedule's unfinished tasks up to date. The result matters only to schedule_skips_below_11. */
static bool prepare(struct schedule *schedule)
{
    if (!rule_holds(schedule->apply, RULE_SCHEDULE_SLOT)) return schedule_drop_over_below_11(schedule);
    schedule_catch_up(schedule);
    return false;
}

static void count_idle_runs(struct schedule *schedule, const struct run *run)
{
    struct schedule_row *row = &schedule->row;
    if (run->outcome == RUN_FIRED)
        row->idle_runs = row->idle_since_ms = 0;
    else if (run->outcome != RUN_MANUAL && run->outcome != RUN_SKIPPED_MISFIRE && !row->idle_runs++)
        row->idle_since_ms = schedule->apply->time_ms;
}

static void record_run(struct schedule *schedule, struct run run)
{
    struct schedule_row *row = &schedule->row;
    size_t before = row->runs.count < SCHEDULE_RUNS ? row->runs.count : SCHEDULE_RUNS - 1;
    struct run *runs = arena_alloc(schedule->apply->arena, (before + 1) * sizeof *runs);
    uint64_t *counts[RUN_OUTCOMES + 1] = {
        [RUN_FIRED] = &row->fired,
        [RUN_MANUAL] = &row->manual,
        [RUN_SKIPPED_OVERLAP] = &row->skipped_overlap,
        [RUN_SKIPPED_MISFIRE] = &row->skipped_misfire,
        [RUN_DEDUPLICATED] = &row->deduplicated,
        [RUN_REFUSED] = &row->refused,
    };
    run.at_ms = wall_time_ms(schedule->apply);
    runs[0] = run;
    if (before) memcpy(runs + 1, row->runs.items, before * sizeof *runs);
    row->runs = (struct list){runs, before + 1};
    *counts[run.outcome] += run.count;
    count_idle_runs(schedule, &run);
    schedule->changed = true;
    schedule_tell_run(schedule, &runs[0]);
}

/* `nominal_ms` is 0 for a manual run. */
static enum outcome make_task(struct schedule *schedule, uint64_t nominal_ms, struct list after,
                              struct enqueued *made, struct slice *detail)
{
    const struct schedule_config *config = schedule->row.config;
    bool is_firing = nominal_ms;
    struct task_spec spec = {.options = config->task,
                             .origin = schedule_origin(schedule),
                             .nominal_ms = nominal_ms,
                             .is_firing = is_firing && rule_holds(schedule->apply, RULE_QUOTA_RESERVE)};
    if (rule_holds(schedule->apply, RULE_SCHEDULE_SLOT)) {
        spec.schedule = schedule->name;
        spec.follows_runs = is_firing && config->overlap != OVERLAP_ALLOW;
    }
    spec.options.after = after;
    if (after.count) spec.options.on_dep_fail = DEP_FAIL_RUN;
    return queue_enqueue(schedule->apply, config->queue, &spec, made, detail);
}

/* These strings are stored, so they must not follow the titles in outcome.h. */
static struct slice rejection_text(const struct schedule *schedule, enum outcome outcome)
{
    if (outcome == OUTCOME_QUEUE_FULL) return SLICE("the queue is full");
    if (outcome != OUTCOME_QUEUE_DRAINING) return slice_text(outcome_facts(outcome)->code);
    return slice_text(
        DETAIL(schedule->apply, OLD_DRAINING, "the queue is draining and accepts no new tasks"));
}

/* Records what the queue said. */
static void record_made(struct schedule *schedule, struct run run, enum outcome outcome,
                        const struct enqueued *made, struct slice detail)
{
    if (outcome == OUTCOME_CREATED || outcome == OUTCOME_OK) {
        run.task = task_id_of(made->id);
        if (!rule_holds(schedule->apply, RULE_SCHEDULE_SLOT)) schedule_remember_below_11(schedule, run.task);
    }
    if (outcome == OUTCOME_OK) {
        run.outcome = RUN_DEDUPLICATED;
    } else if (outcome != OUTCOME_CREATED) {
        run.outcome = RUN_REFUSED;
        run.detail = detail.size ? detail : rejection_text(schedule, outcome);
    }
    record_run(schedule, run);
}

enum outcome schedule_run_now(struct schedule *schedule, struct enqueued *made, struct slice *detail)
{
    prepare(schedule);
    enum outcome outcome = make_task(schedule, 0, (struct list){0}, made, detail);
    if (outcome == OUTCOME_CREATED || outcome == OUTCOME_OK)
        record_made(schedule, (struct run){.outcome = RUN_MANUAL, .count = 1}, outcome, made, *detail);
    return outcome;
}

struct slice schedule_queue_path(const struct schedule *schedule)
{
    return access_path(schedule->apply->arena, "/queues/", schedule->row.config->queue);
}

bool schedule_is_authorized(const struct schedule *schedule)
{
    return configuration_may_enqueue(schedule->apply, schedule->row.caller, schedule->row.config->queue);
}

static bool is_refused(struct schedule *schedule, struct run run)
{
    if (schedule_is_authorized(schedule)) return false;
    struct slice detail =
        arena_printf(schedule->apply->arena,
                     "%.*s set this schedule but may no longer use its queue; set the schedule again",
                     SLICE_ARGS(schedule->row.by));
    record_made(schedule, run, OUTCOME_FORBIDDEN, &(struct enqueued){0}, detail);
    return true;
}

/* A run that is caught up is never skipped, and cancels nothing. Its task waits for the slot. */
static void fire(struct schedule *schedule, uint64_t nominal_ms, bool is_caught_up)
{
    struct run run = {.nominal_ms = nominal_ms, .outcome = RUN_FIRED, .count = 1};
    enum overlap overlap = is_caught_up ? OVERLAP_ALLOW : (enum overlap)schedule->row.config->overlap;
    bool has_slot = rule_holds(schedule->apply, RULE_SCHEDULE_SLOT), is_blocked = prepare(schedule);
    struct list after = {0};
    struct enqueued made = {0};
    struct slice detail = {0};
    if (is_refused(schedule, run)) return;
    if (has_slot) run.blocked_by = schedule_blocker(schedule, overlap);
    if (has_slot ? run.blocked_by != 0 : schedule_skips_below_11(schedule, is_blocked, &after)) {
        run.outcome = RUN_SKIPPED_OVERLAP;
        record_run(schedule, run);
    } else {
        enum outcome outcome = make_task(schedule, nominal_ms, after, &made, &detail);
        record_made(schedule, run, outcome, &made, detail);
        if (outcome != OUTCOME_CREATED) return;
    }
    if (has_slot && overlap == OVERLAP_CANCEL_RUNNING) schedule_cancel_running(schedule);
}

/* --- misfires --- */

/* How many nominal times there are from that one to `horizon_ms`; counts no further than `most`. */
static uint64_t count_until(struct schedule *schedule, uint64_t nominal_ms, uint64_t horizon_ms,
                            uint64_t most)
{
    uint64_t count = 0;
    for (; nominal_ms && nominal_ms <= horizon_ms && count < most; count++)
        nominal_ms = schedule_after(schedule, nominal_ms);
    return count;
}

uint64_t schedule_newest(struct schedule *schedule, uint64_t nominal_ms, uint64_t horizon_ms, uint64_t keep)
{
    uint64_t low_ms = nominal_ms - 1, high_ms = horizon_ms;
    while (keep && high_ms - low_ms > 1) {
        uint64_t middle_ms = low_ms + (high_ms - low_ms) / 2;
        uint64_t from_ms = schedule_after(schedule, middle_ms);
        if (count_until(schedule, from_ms, horizon_ms, keep) == keep)
            low_ms = middle_ms;
        else
            high_ms = middle_ms;
    }
    return schedule_after(schedule, keep ? low_ms : horizon_ms);
}

/* The nominal time to go on with, when that one and perhaps others were missed; what lies between is skipped.
 */
static uint64_t skip_missed(struct schedule *schedule, uint64_t nominal_ms, uint64_t grace_ms)
{
    const struct schedule_config *config = schedule->row.config;
    uint64_t now_ms = wall_time_ms(schedule->apply), keep = 0, horizon_ms = now_ms, first_ms = nominal_ms;
    bool over =
        config->end_ms && config->end_ms < now_ms && rule_holds(schedule->apply, RULE_NO_FIRING_AFTER_END);
    if (config->misfire == MISFIRE_SKIP || over)
        horizon_ms = now_ms - grace_ms - 1;
    else
        keep = config->misfire == MISFIRE_ONCE ? 1 : config->misfire_max;
    uint64_t most = keep + SCHEDULE_SKIPS_COUNTED;
    uint64_t count = count_until(schedule, nominal_ms, horizon_ms, most);
    budget_move(schedule->apply, count * MOVED_INSPECTED);
    uint64_t skipped = count > keep ? count - keep : 0;
    if (count == most)
        nominal_ms = schedule_newest(schedule, nominal_ms, horizon_ms, keep);
    else
        for (uint64_t i = 0; i < skipped; i++) nominal_ms = schedule_after(schedule, nominal_ms);
    if (skipped)
        record_run(schedule,
                   (struct run){.nominal_ms = first_ms, .outcome = RUN_SKIPPED_MISFIRE, .count = skipped});
    return nominal_ms;
}

static uint64_t grace_of(struct schedule *schedule, uint64_t nominal_ms)
{
    uint64_t following_ms = schedule_after(schedule, nominal_ms);
    bool soon = following_ms && following_ms - nominal_ms < SCHEDULE_GRACE_MS;
    return soon ? following_ms - nominal_ms : SCHEDULE_GRACE_MS;
}

/* The last time of a backlog may be within its grace period, but it was already due when the previous one was handled. */
static bool is_backlog(const struct schedule *schedule, uint64_t nominal_ms)
{
    const struct run *runs = schedule->row.runs.items;
    for (size_t i = 0; i < schedule->row.runs.count; i++)
        if (runs[i].nominal_ms) return runs[i].nominal_ms < nominal_ms && nominal_ms <= runs[i].at_ms;
    return false;
}

enum { QUOTA_RETRY_MS = 10 * 1000 };

static bool waits_for_quota(const struct schedule *schedule)
{
    if (schedule->apply->storage_full && rule_holds(schedule->apply, RULE_PROMISES_RETAINED)) return true;
    struct storage_quota quota = storage_quota_of(schedule->apply, "/queues/", schedule->row.config->queue);
    return !storage_quota_has_reserve(&quota.use) && rule_holds(schedule->apply, RULE_QUOTA_RESERVE);
}

void schedule_timer(struct apply *apply, uint64_t at_ms, struct slice tag)
{
    struct schedule schedule;
    struct slice name;
    uint64_t nominal_ms;
    CHECK(schedule_parse_tag(tag, &name, &nominal_ms));
    schedule_load(&schedule, apply, name);
    CHECK(schedule.exists && schedule.row.next_ms == nominal_ms && schedule.row.timer_ms == at_ms);
    schedule_follow_clock(&schedule);
    nominal_ms = schedule.row.next_ms;
    at_ms = schedule.row.timer_ms;
    uint64_t now_ms = wall_time_ms(apply), grace = grace_of(&schedule, nominal_ms), from_ms = 0;
    if (now_ms < at_ms) { /* by the clock as it was, or set before level 3, by the time of entries */
        from_ms = at_ms;
    } else if (waits_for_quota(&schedule)) {
        from_ms = now_ms + QUOTA_RETRY_MS;
    } else {
        bool is_missed = now_ms - at_ms > grace;
        if (is_missed) nominal_ms = skip_missed(&schedule, nominal_ms, grace);
        if (nominal_ms && schedule_timer_ms(&schedule, nominal_ms) <= now_ms) {
            fire(&schedule, nominal_ms,
                 schedule.row.config->misfire == MISFIRE_ALL &&
                     (is_missed || is_backlog(&schedule, nominal_ms)));
            nominal_ms = schedule_after(&schedule, nominal_ms);
        }
    }
    schedule_set_next(&schedule, nominal_ms, from_ms);
    schedule_save(&schedule);
}
