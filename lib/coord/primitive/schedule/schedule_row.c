#include "coord/primitive/schedule/schedule.h"

#include "base/check.h"
#include "base/crc32c.h"
#include "coord/access/access.h"
#include "coord/level.h"
#include "coord/primitive/queue/rows/schedule_slot.h"

const char *const overlap_choices[] = {"allow", "skip", "queue_one", "cancel_running", NULL};
const char *const misfire_choices[] = {"skip", "once", "all", NULL};
const char *const run_outcome_choices[] = {
    "fired", "manual", "skipped_overlap", "skipped_misfire", "deduplicated", "refused", NULL};

/* --- the row --- */

static const struct field run_fields[] = {
    FIELD(1, TIME, run, nominal_ms, "nominal",
          .about = "Scheduled time of the run, without jitter, or null for a manual run."),
    FIELD(2, TIME, run, at_ms, "at", .about = "Time at which the run was processed."),
    FIELD(3, CHOICE, run, outcome, "outcome", .choices = run_outcome_choices, .about = "Outcome of the run."),
    FIELD(4, UINT, run, task, "task", .about = "ID of the task, or null if the run created none."),
    FIELD(5, UINT, run, count, "count",
          .about = "Number of scheduled times that this item covers. It exceeds 1 only for missed runs that "
                   "were skipped together."),
    FIELD(6, TEXT, run, detail, "detail", .about = "Why the queue or access control rejected the task."),
    FIELD(7, UINT, run, blocked_by, "blocked_by", .level = 11),
};
static const struct record run_record = RECORD("schedule_row_run", run, run_fields);

static const struct field task_fields[] = {
    FIELD(1, UINT, schedule_task, id, "id", .about = "ID of a task that the schedule created."),
};
static const struct record task_record = RECORD("schedule_row_task", schedule_task, task_fields);

static const struct field row_fields[] = {
    FIELD(1, RECORD, schedule_row, config, "config", .record = &schedule_config_record),
    FIELD(2, TIME, schedule_row, created_ms, "created_ms"),
    FIELD(3, UINT, schedule_row, revision, "revision"),
    FIELD(4, TIME, schedule_row, next_ms, "next_ms"),
    FIELD(5, TIME, schedule_row, timer_ms, "timer_ms"),
    FIELD(6, UINT, schedule_row, fired, "fired"),
    FIELD(7, UINT, schedule_row, manual, "manual"),
    FIELD(8, UINT, schedule_row, skipped_overlap, "skipped_overlap"),
    FIELD(9, UINT, schedule_row, skipped_misfire, "skipped_misfire"),
    FIELD(10, UINT, schedule_row, deduplicated, "deduplicated"),
    FIELD(11, UINT, schedule_row, refused, "refused"),
    FIELD(12, LIST, schedule_row, runs, "runs", .record = &run_record),
    FIELD(13, LIST, schedule_row, tasks, "tasks", .record = &task_record),
    FIELD(14, UINT, schedule_row, ahead_ms, "ahead_ms", .level = 3),
    FIELD(15, TIME, schedule_row, met_ms, "met_ms", .level = 3),
    FIELD(16, UINT, schedule_row, met_ahead_ms, "met_ahead_ms", .level = 3),
    FIELD(17, TIME, schedule_row, left_ms, "left_ms", .level = 4),
    FIELD(18, BOOL, schedule_row, paused_by_operator, "paused_by_operator", .level = 8),
    FIELD(19, UINT, schedule_row, idle_runs, "idle_runs", .level = 11),
    FIELD(20, TIME, schedule_row, idle_since_ms, "idle_since_ms", .level = 11),
    FIELD(30, TEXT, schedule_row, by, "by", .level = 5),
    FIELD(31, RECORD, schedule_row, caller, "caller", .record = &caller_record, .level = 5),
    FIELD(60, UINT, schedule_row, set_revision, "set_revision", .level = 3),
};
static const struct record row_record = RECORD("schedule_row", schedule_row, row_fields);

uint64_t schedule_count(struct rows *rows)
{
    struct key key = key_of(KEY_SCHEDULE);
    struct slice value;
    uint64_t count = 0;
    if (rows_get(rows, key_slice(&key), &value)) CHECK(take_u64be(&value, &count));
    return count;
}

static void set_count(struct rows *rows, uint64_t count)
{
    struct key key = key_of(KEY_SCHEDULE), value;
    value.size = 0;
    key_number(&value, count);
    rows_put(rows, key_slice(&key), key_slice(&value));
}

void schedule_load(struct schedule *schedule, struct apply *apply, struct slice name)
{
    struct key key = key_with(KEY_SCHEDULE, name);
    *schedule = (struct schedule){.apply = apply, .name = name};
    schedule->exists = row_get(apply, key_slice(&key), &row_record, &schedule->row);
}

void schedule_save(struct schedule *schedule)
{
    if (!schedule->changed) return;
    struct key key = key_with(KEY_SCHEDULE, schedule->name);
    if (!schedule->exists) set_count(schedule->apply->rows, schedule_count(schedule->apply->rows) + 1);
    schedule->row.revision = schedule->apply->index;
    row_put(schedule->apply, key_slice(&key), &row_record, &schedule->row);
    schedule->exists = true;
    schedule->changed = false;
}

void schedule_remove(struct schedule *schedule)
{
    struct key key = key_with(KEY_SCHEDULE, schedule->name);
    schedule_set_next(schedule, 0, 0);
    if (rule_holds(schedule->apply, RULE_SCHEDULE_SLOT)) slot_remove(schedule->apply, schedule->name);
    set_count(schedule->apply->rows, schedule_count(schedule->apply->rows) - 1);
    CHECK(row_delete(schedule->apply, key_slice(&key)));
}

/* --- nominal times --- */

static void read_pattern(struct schedule *schedule)
{
    const struct schedule_config *config = schedule->row.config;
    const char *why;
    if (schedule->timed == config) return;
    CHECK(cron_parse(config->cron, &schedule->cron, &why) && zone_of(config->time_zone, &schedule->zone));
    schedule->timed = config;
}

bool schedule_keeps_pace(struct schedule *schedule)
{
    if (schedule->row.config->every_ms) return true;
    read_pattern(schedule);
    return cron_is_hourly(&schedule->cron);
}

static uint64_t cron_after(struct schedule *schedule, uint64_t after_ms)
{
    read_pattern(schedule);
    int64_t next_s = cron_next(&schedule->cron, &schedule->zone, (int64_t)(after_ms / 1000));
    return next_s > 0 && (uint64_t)next_s < FIELD_TIME_MAX / 1000 ? (uint64_t)next_s * 1000 : 0;
}

uint64_t schedule_after(struct schedule *schedule, uint64_t after_ms)
{
    const struct schedule_config *config = schedule->row.config;
    uint64_t start_ms = config->start_ms, next_ms;
    if (start_ms && after_ms < start_ms) after_ms = start_ms - 1;
    if (config->every_ms) {
        uint64_t from_ms = start_ms ? start_ms : schedule->row.created_ms + schedule->row.ahead_ms;
        int64_t passed_ms = (int64_t)(after_ms - from_ms); /* from_ms may lie before 1970 */
        next_ms = passed_ms < 0 ? from_ms
                                : from_ms + ((uint64_t)passed_ms / config->every_ms + 1) * config->every_ms;
    } else {
        next_ms = cron_after(schedule, after_ms);
    }
    bool over = next_ms > FIELD_TIME_MAX || (config->end_ms && next_ms > config->end_ms);
    return over ? 0 : next_ms;
}

uint64_t schedule_timer_ms(struct schedule *schedule, uint64_t nominal_ms)
{
    uint64_t jitter_ms = schedule->row.config->jitter_ms, end_ms = schedule->row.config->end_ms;
    struct key seed;
    if (!jitter_ms) return nominal_ms;
    uint64_t following_ms = schedule_after(schedule, nominal_ms);
    if (following_ms && following_ms - nominal_ms <= jitter_ms) jitter_ms = following_ms - nominal_ms - 1;
    if (end_ms && end_ms - nominal_ms < jitter_ms && rule_holds(schedule->apply, RULE_JITTER_BEFORE_END))
        jitter_ms = end_ms - nominal_ms;
    seed.size = 0;
    key_name(&seed, schedule->name);
    key_number(&seed, nominal_ms);
    return nominal_ms + ((uint64_t)crc32c(0, seed.bytes, seed.size) * (jitter_ms + 1) >> 32);
}

struct slice schedule_tag(const struct schedule *schedule, uint64_t nominal_ms)
{
    struct key key;
    key.size = 0;
    key_name(&key, schedule->name);
    key_number(&key, nominal_ms);
    return arena_copy(schedule->apply->arena, key_slice(&key));
}

bool schedule_parse_tag(struct slice tag, struct slice *name, uint64_t *nominal_ms)
{
    const uint8_t *zero = tag.size ? memchr(tag.data, 0, tag.size) : NULL;
    if (!zero) return false;
    *name = slice_of(tag.data, (size_t)(zero - tag.data));
    tag = slice_skip(tag, name->size + 1);
    return take_u64be(&tag, nominal_ms) && !tag.size;
}

uint64_t schedule_next(struct schedule *schedule, uint64_t now_ms)
{
    const struct schedule_row *row = &schedule->row;
    if (!row->config->paused) return row->next_ms;
    uint64_t next_ms = row->left_ms;
    if (next_ms && next_ms <= now_ms) next_ms = schedule_newest(schedule, next_ms, now_ms, 1);
    bool passed = next_ms && schedule_timer_ms(schedule, next_ms) <= now_ms;
    return passed ? schedule_after(schedule, now_ms) : next_ms;
}

void schedule_set_next(struct schedule *schedule, uint64_t nominal_ms, uint64_t from_ms)
{
    struct schedule_row *row = &schedule->row;
    row->left_ms = row->config->paused ? nominal_ms : 0;
    if (row->config->paused) nominal_ms = 0;
    uint64_t at_ms = nominal_ms ? schedule_timer_ms(schedule, nominal_ms) : 0;
    if (nominal_ms && at_ms < from_ms) at_ms = from_ms;
    timer_move_wall_time(schedule->apply, &row->timer_ms, 0, SCHEDULE_CODE,
                         schedule_tag(schedule, row->next_ms));
    row->next_ms = nominal_ms;
    timer_move_wall_time(schedule->apply, &row->timer_ms, at_ms, SCHEDULE_CODE,
                         schedule_tag(schedule, nominal_ms));
    schedule->changed = true;
}

/* --- invariants --- */

static bool timer_is_in(struct apply *apply, const struct schedule *schedule, enum key_kind list)
{
    struct key key = key_tagged(list, schedule->row.timer_ms, SCHEDULE_CODE,
                                schedule_tag(schedule, schedule->row.next_ms));
    return rows_has(apply->rows, key_slice(&key));
}

static uint64_t count_timers(struct rows *rows, enum key_kind list)
{
    struct key from = key_of(list);
    struct slice key, value;
    uint64_t count = 0;
    while (rows_next(rows, &from, 1, &key, &value)) {
        CHECK(key.size > 9);
        count += key.data[9] == SCHEDULE_CODE;
    }
    return count;
}

/* Newest first: each is of an earlier time than the one before it, all of earlier ones than the next; unless
 * the clock may have been set back. */
static void check_runs(const struct schedule_row *row, bool in_order)
{
    const struct run *runs = row->runs.items;
    uint64_t after_ms = row->next_ms ? row->next_ms : UINT64_MAX;
    for (size_t i = 0; i < row->runs.count; i++) {
        CHECK(runs[i].nominal_ms <= runs[i].at_ms);
        CHECK(runs[i].nominal_ms < after_ms || !in_order);
        if (runs[i].nominal_ms) after_ms = runs[i].nominal_ms;
    }
}

static void check_one(struct schedule *schedule)
{
    const struct schedule_row *row = &schedule->row;
    check_runs(row, !rule_holds(schedule->apply, RULE_WALL_TIME));
    CHECK(row->config && slice_equal(row->config->schedule, schedule->name));
    CHECK(!row->config->cron.size == (row->config->every_ms > 0));
    CHECK(row->runs.count <= SCHEDULE_RUNS && row->tasks.count <= SCHEDULE_TASKS);
    CHECK(!row->left_ms ||
          (row->config->paused && row->left_ms == schedule_after(schedule, row->left_ms - 1)));
    if (!row->next_ms) {
        CHECK(!row->timer_ms);
        return;
    }
    CHECK(!row->config->paused && row->next_ms == schedule_after(schedule, row->next_ms - 1));
    CHECK(row->timer_ms >= schedule_timer_ms(schedule, row->next_ms) &&
          timer_is_in(schedule->apply, schedule, KEY_TIMER) !=
              timer_is_in(schedule->apply, schedule, KEY_WALL_TIMER));
}

void schedule_check(struct rows *rows, struct arena *arena)
{
    struct apply apply;
    struct schedule schedule;
    struct slice name;
    uint64_t count = 0, timed = 0;
    apply_begin(&apply, rows, arena, 0, 0, 0);
    struct key from = key_of(KEY_SCHEDULE);
    while (object_next(&apply, &from, &name)) {
        if (!name.size) continue;
        schedule_load(&schedule, &apply, name);
        check_one(&schedule);
        count++;
        timed += schedule.row.next_ms > 0;
    }
    CHECK(count == schedule_count(rows) &&
          timed == count_timers(rows, KEY_TIMER) + count_timers(rows, KEY_WALL_TIMER));
}
