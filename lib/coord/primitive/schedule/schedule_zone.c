/* Applies updated time zone rules to existing schedules. The leader compares the stored rules with the
 * tzdata of its machine and proposes the differences. Nodes may have different tzdata versions. The newest
 * version that any leader has had wins, so that schedules do not change back and forth when the leader
 * changes. */
#include "coord/primitive/schedule/schedule.h"

enum { BATCH_MAX = 250 /* the number of schedules compared per call */ };

static const struct field zone_fields[] = {
    FIELD(1, NAME, schedule_zone, schedule, "schedule", .about = "Name of the schedule."),
    FIELD(2, ZONE, schedule_zone, time_zone, "time_zone",
          .about = "New rules for the time zone of the schedule."),
};
static const struct record zone_record = RECORD("schedule_zone", schedule_zone, zone_fields);
static const struct field zones_fields[] = {
    FIELD(1, TEXT, schedule_zones_args, version, "version", .about = "Version of the tzdata package."),
    FIELD(2, LIST, schedule_zones_args, items, "items", .record = &zone_record,
          .about = "The schedules whose time zone rules change."),
};
const struct record schedule_zones_record = RECORD("schedule_zones", schedule_zones_args, zones_fields);

/* --- applying the command --- */

static struct slice newest_version(struct rows *rows)
{
    struct key key = key_of(KEY_TZDATA);
    struct slice version;
    return rows_get(rows, key_slice(&key), &version) ? version : SLICE("");
}

/* Returns the latest nominal time before `next_ms` that was handled, or 0 if none is known. Runs with
 * later nominal times date from before the clock was set back. */
static uint64_t last_handled_ms(const struct schedule_row *row, uint64_t next_ms)
{
    const struct run *runs = row->runs.items;
    for (size_t i = 0; i < row->runs.count; i++)
        if (runs[i].nominal_ms && runs[i].nominal_ms < next_ms) return runs[i].nominal_ms;
    return 0;
}

/* If the new rules move an unhandled nominal time into the past, that time becomes due immediately. */
static void set_zone(struct schedule *schedule, struct slice time_zone)
{
    struct schedule_config *config = arena_alloc(schedule->apply->arena, sizeof *config);
    struct zone before, after;
    schedule_follow_clock(schedule);
    uint64_t next_ms = schedule_next(schedule, wall_time_ms(schedule->apply)),
             from_ms = schedule->row.timer_ms, last_ms = last_handled_ms(&schedule->row, next_ms);
    *config = *schedule->row.config;
    config->time_zone = time_zone;
    if (next_ms && config->cron.size) {
        schedule_after(schedule, next_ms); /* This call parses the pattern into schedule->cron. */
        if (!zone_of(schedule->row.config->time_zone, &before) || !zone_of(time_zone, &after)) return;
        int64_t resume_s = cron_resume(&schedule->cron, &before, &after, (int64_t)(next_ms / 1000));
        next_ms = resume_s > 0 ? (uint64_t)resume_s * 1000 - 1 : 0;
        if (next_ms < last_ms) next_ms = last_ms;
        schedule->row.config = config;
        next_ms = schedule_after(schedule, next_ms);
    }
    schedule->row.config = config;
    if (from_ms > wall_time_ms(schedule->apply)) from_ms = wall_time_ms(schedule->apply);
    schedule_set_next(schedule, next_ms, from_ms);
    schedule_emit(schedule, SCHEDULE_SET);
    schedule_save(schedule);
}

void schedule_set_zones(struct apply *apply, const void *arguments)
{
    const struct schedule_zones_args *args = arguments;
    const struct schedule_zone *items = args->items.items;
    struct key key = key_of(KEY_TZDATA);
    int newer = slice_compare(args->version, newest_version(apply->rows));
    if (newer > 0) rows_put(apply->rows, key_slice(&key), args->version);
    for (size_t i = 0; newer >= 0 && i < args->items.count; i++) {
        struct schedule schedule;
        schedule_load(&schedule, apply, items[i].schedule);
        if (!schedule.exists) continue;
        struct slice stored = schedule.row.config->time_zone;
        if (slice_equal(zone_shown(stored), zone_shown(items[i].time_zone)) &&
            !slice_equal(stored, items[i].time_zone))
            set_zone(&schedule, items[i].time_zone);
    }
    apply_answer(apply, OUTCOME_OK, NULL, NULL);
}

/* --- finding outdated schedules --- */

/* Returns whether this node has different rules for the stored zone, and puts them in `known`. A zone that
 * the client gave as a literal rule instead of a name is never updated. */
static bool differs(struct apply *apply, struct slice stored, struct slice *known)
{
    struct slice name = zone_shown(stored);
    return stored.size && !slice_equal(name, stored) &&
           zone_source->find(name, apply->arena, known) == ZONE_KNOWN &&
           slice_equal(zone_shown(*known), name) &&
           !zone_agrees(stored, *known, (int64_t)(wall_time_ms(apply) / 1000));
}

bool schedule_outdated_zones(struct apply *apply, struct key *from, struct schedule_zones_args *args)
{
    struct schedule_zone *items = arena_alloc(apply->arena, BATCH_MAX * sizeof *items);
    struct slice name = {0}, known;
    *args = (struct schedule_zones_args){zone_source->version(apply->arena), {items, 0}};
    int newer = slice_compare(args->version, newest_version(apply->rows));
    if (newer < 0) return false;
    if (!from->size) *from = key_of(KEY_SCHEDULE);
    bool more = true;
    for (size_t i = 0; i < BATCH_MAX && more; i++) {
        more = object_next(apply, from, &name);
        struct schedule schedule;
        if (!more || !name.size) continue;
        schedule_load(&schedule, apply, name);
        if (differs(apply, schedule.row.config->time_zone, &known))
            items[args->items.count++] = (struct schedule_zone){arena_copy(apply->arena, name), known};
    }
    if (!more) from->size = 0;
    return newer > 0 || args->items.count;
}
