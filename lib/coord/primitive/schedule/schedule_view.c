/* Schedules: what is shown of them, and events. */
#include "coord/access/configuration_rights.h"
#include "coord/level.h"
#include "coord/object/page.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/schedule_slot.h"
#include "coord/primitive/queue/transitions/task_preview.h"
#include "coord/primitive/schedule/schedule.h"

static const struct field name_fields[] = {
    FIELD(1, NAME, schedule_name_args, schedule, "schedule", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the schedule."),
};
const struct record schedule_name_record = RECORD("schedule_name", schedule_name_args, name_fields);

/* --- runs --- */

struct run_view {
    struct run run;
    struct slice task, blocked_by;
    uint64_t task_state;
};
static const struct field run_fields[] = {
    FIELD(1, TIME, run_view, run.nominal_ms, "nominal", .flags = FIELD_WALL_TIME,
          .about = "Scheduled time of the run, without jitter, or null for a manual run."),
    FIELD(2, TIME, run_view, run.at_ms, "fired", .flags = FIELD_WALL_TIME,
          .about = "Time at which the run was processed."),
    FIELD(3, CHOICE, run_view, run.outcome, "outcome", .choices = run_outcome_choices,
          .about = "Outcome of the run. `fired` and `manual` created a task. With `skipped_overlap`, the "
                   "task in `blocked_by` had not finished, and with `skipped_misfire`, the time was missed. "
                   "With `deduplicated`, an unfinished task held the schedule's `key`. With `refused`, the "
                   "queue was full or draining, or the identity that set the schedule may no longer use it."),
    FIELD(4, TEXT, run_view, task, "task", .flags = FIELD_NULL,
          .about = "ID of the task, or null if the run created none."),
    FIELD(5, UINT, run_view, run.count, "count",
          .about = "Number of scheduled times that this item covers. It exceeds 1 only for missed runs that "
                   "were skipped together."),
    FIELD(6, TEXT, run_view, run.detail, "detail", .flags = FIELD_NULL,
          .about = "Why the queue or access control rejected the task."),
    FIELD(7, TEXT, run_view, blocked_by, "blocked_by", .flags = FIELD_NULL, .level = 11,
          .about = "ID of the unfinished task because of which the run was skipped."),
    FIELD(8, CHOICE, run_view, task_state, "task_state", .choices = task_state_choices, .level = 11,
          .about = "State of the task. It is null in events, and if the task has been deleted, except for "
                   "the task that ended last."),
};
static const struct record run_record = RECORD("schedule_run", run_view, run_fields);

static struct run_view view_run(const struct schedule *schedule, const struct run *run)
{
    struct run_view view = {.run = *run};
    if (run->task) view.task = task_id_text(schedule->apply, run->task);
    if (run->blocked_by) view.blocked_by = task_id_text(schedule->apply, run->blocked_by);
    return view;
}

static uint64_t state_of(const struct schedule *schedule, uint64_t task)
{
    if (!task || !rule_holds(schedule->apply, RULE_SCHEDULE_SLOT)) return 0;
    uint64_t state = queue_task_state(schedule->apply, task);
    if (state) return state;
    struct slot_row slot = slot_get(schedule->apply, schedule->name);
    return slot.ended == task ? slot.ended_state : 0;
}

static struct list view_runs(const struct schedule *schedule)
{
    struct list runs = schedule->row.runs;
    struct run_view *views = arena_alloc(schedule->apply->arena, runs.count * sizeof *views);
    for (size_t i = 0; i < runs.count; i++) {
        views[i] = view_run(schedule, &((const struct run *)runs.items)[i]);
        views[i].task_state = state_of(schedule, views[i].run.task);
    }
    return (struct list){views, runs.count};
}

/* --- a schedule --- */

static const struct field counts_fields[] = {
    FIELD(1, UINT, schedule_row, fired, "fired", .about = "Number of scheduled runs that created a task."),
    FIELD(2, UINT, schedule_row, manual, "manual", .about = "Number of tasks that `schedule.run` created."),
    FIELD(3, UINT, schedule_row, skipped_overlap, "skipped_overlap",
          .about = "Number of runs that were skipped because an earlier task had not finished."),
    FIELD(4, UINT, schedule_row, skipped_misfire, "skipped_misfire",
          .about = "Number of missed runs that were skipped. At most 1,000 are counted per outage."),
    FIELD(5, UINT, schedule_row, deduplicated, "deduplicated",
          .about = "Number of runs that created no task because another task held the key."),
    FIELD(6, UINT, schedule_row, refused, "refused",
          .about = "Number of runs that the queue or access control rejected."),
};
static const struct record counts_record = RECORD("schedule_counts", schedule_row, counts_fields);

struct view {
    struct schedule_config config;
    struct schedule_row row;
    struct run last; /* zero: none */
    struct slice time_zone_rule;
    const struct schedule_row *counts;
    struct list runs, upcoming, rights;
};
static const struct field view_fields[] = {
    FIELD(1, NAME, view, config.schedule, "schedule", .about = "Name of the schedule."),
    FIELD(2, NAME, view, config.queue, "queue", .about = "Queue in which the schedule creates its tasks."),
    FIELD(3, CRON, view, config.cron, "cron", .flags = FIELD_NULL,
          .about = "Cron pattern, or null if the schedule uses `every`."),
    FIELD(4, UINT, view, config.every_ms, "every_ms", .flags = FIELD_NULL,
          .about = "Interval between runs in milliseconds, or null if the schedule uses `cron`."),
    FIELD(5, ZONE, view, config.time_zone, "time_zone",
          .about = "Time zone in which the cron pattern is evaluated."),
    FIELD(6, TEXT, view, time_zone_rule, "time_zone_rule",
          .about = "POSIX rule that describes the yearly clock changes of the time zone."),
    FIELD(7, JSON, view, config.task.content.payload, "payload",
          .about = "Payload of the tasks that the schedule creates."),
    FIELD(8, UINT, view, config.task.priority, "priority",
          .about = "Priority of the tasks; 0 is the most urgent."),
    FIELD(9, TEXT, view, config.task.key, "key", .flags = FIELD_NULL,
          .about = "Deduplication key of the tasks."),
    FIELD(10, TEXT, view, config.task.group, "group", .flags = FIELD_NULL,
          .about = "Task group of the tasks."),
    FIELD(11, UINT, view, config.task.ttl_ms, "ttl_ms", .flags = FIELD_NULL,
          .about = "TTL of the tasks in milliseconds, or null if the queue's setting applies."),
    FIELD(12, UINT, view, config.task.timeout_ms, "timeout_ms", .flags = FIELD_NULL,
          .about =
              "Maximum duration of one attempt in milliseconds, or null if the queue's setting applies."),
    FIELD(13, CHOICE, view, config.overlap, "overlap", .choices = overlap_choices,
          .about = "What happens when a run is due while a task of an earlier run has not finished."),
    FIELD(14, CHOICE, view, config.misfire, "misfire", .choices = misfire_choices,
          .about = "What happens to runs that were missed, for example while the cluster had no quorum."),
    FIELD(
        15, UINT, view, config.misfire_max, "misfire_max",
        .about =
            "With `misfire=all`, the maximum number of missed runs to catch up on. The newest ones are run."),
    FIELD(16, UINT, view, config.jitter_ms, "jitter_ms",
          .about = "Maximum delay in milliseconds that is added to each run."),
    FIELD(17, TIME, view, config.start_ms, "start", .flags = FIELD_WALL_TIME,
          .about = "Time before which the schedule does not run."),
    FIELD(18, TIME, view, config.end_ms, "end", .flags = FIELD_WALL_TIME,
          .about = "Time after which the schedule does not run."),
    FIELD(19, BOOL, view, config.paused, "paused", .about = "Whether the schedule is paused."),
    FIELD(
        20, TIME, view, row.next_ms, "next", .flags = FIELD_WALL_TIME,
        .about =
            "Next scheduled time, without jitter. It is null if the schedule is paused or has no more runs."),
    FIELD(21, RECORD, view, counts, "counts", .record = &counts_record,
          .about = "Number of runs by outcome since the schedule was created."),
    FIELD(22, LIST, view, runs, "runs", .record = &run_record, .about = "The last 20 runs, newest first."),
    FIELD(23, TIME, view, row.created_ms, "created", .about = "Time at which the schedule was created."),
    FIELD(24, UINT, view, row.revision, "revision", .about = "Revision of the last change to the schedule."),
    FIELD(30, TEXT, view, row.by, "by", .flags = FIELD_NULL, .level = 5,
          .about =
              "Identity that last set the schedule, and with whose permissions it runs, or null if unknown."),
    FIELD(31, JSON, view, config.task.content.headers, "headers", .flags = FIELD_STRING_MAP, .level = 6,
          .about = "Headers of the tasks that the schedule creates. The field is omitted if there are none."),
    FIELD(32, UINT, view, config.task.max_attempts, "max_attempts", .flags = FIELD_NULL, .level = 6,
          .about = "Maximum number of attempts of each task, or null if the queue's setting applies."),
    FIELD(33, BOOL, view, row.paused_by_operator, "paused_by_operator", .level = 8,
          .about = "Whether `schedule.pause` or `PATCH` paused the schedule, so that a `PUT` without "
                   "`paused` does not resume it."),
    FIELD(34, TEXTS, view, upcoming, "upcoming", .flags = FIELD_ON_REQUEST, .level = 8,
          .about = "The next five scheduled times, without jitter. The field is omitted if `next` is null."),
    FIELD(35, LIST, view, rights, "rights", .flags = FIELD_ON_REQUEST, .level = 9,
          .record = &configuration_rights_record,
          .about = "A list with one item: the permissions with which the schedule runs. Present only in the "
                   "response to a `GET` while access control is on."),
    TASK_CONTENT_FIELDS(view, config.task.content) /* 50 to 59 */
};
const struct record schedule_view_record = RECORD("schedule", view, view_fields);

static struct view view_of(const struct schedule *schedule)
{
    struct view view = {.config = *schedule->row.config, .row = schedule->row};
    if (view.row.runs.count) view.last = *(const struct run *)view.row.runs.items;
    return view;
}

static struct list upcoming_times(struct schedule schedule)
{
    struct arena *arena = schedule.apply->arena;
    struct slice *times = arena_alloc(arena, SCHEDULE_UPCOMING * sizeof *times);
    size_t count = 0;
    for (uint64_t ms = schedule.row.next_ms; ms && count < SCHEDULE_UPCOMING;
         ms = schedule_after(&schedule, ms)) {
        struct buffer quoted = {0};
        json_time(&(struct json){.out = &quoted}, ms);
        times[count++] = arena_copy(arena, slice_of(quoted.data + 1, quoted.size - 2));
        buffer_free(&quoted);
    }
    return (struct list){times, count};
}

const void *schedule_view(const struct schedule *schedule)
{
    struct view *view = arena_alloc(schedule->apply->arena, sizeof *view);
    *view = view_of(schedule);
    view->time_zone_rule = zone_rule(view->config.time_zone);
    view->counts = &view->row;
    view->runs = view_runs(schedule);
    if (rule_holds(schedule->apply, RULE_UPCOMING_SHOWN)) view->upcoming = upcoming_times(*schedule);
    view->rights = configuration_rights_shown(schedule->apply, view->row.caller, view->config.queue);
    if (schedule->changed) view->row.revision = schedule->apply->index;
    return view;
}

void schedule_get(struct apply *apply, const void *arguments)
{
    const struct schedule_name_args *args = arguments;
    struct schedule schedule;
    schedule_load(&schedule, apply, args->schedule);
    if (schedule.exists)
        apply_answer(apply, OUTCOME_OK, &schedule_view_record, schedule_view(&schedule));
    else
        apply_answer(apply, OUTCOME_SCHEDULE_NOT_FOUND, NULL, NULL);
}

/* --- lists --- */

const struct record schedule_list_args_record = PAGE_ARGS("schedule_list_args");

static const struct field item_fields[] = {
    FIELD(1, NAME, view, config.schedule, "schedule", .about = "Name of the schedule."),
    FIELD(2, NAME, view, config.queue, "queue", .about = "Queue in which the schedule creates its tasks."),
    FIELD(3, CRON, view, config.cron, "cron", .flags = FIELD_NULL,
          .about = "Cron pattern, or null if the schedule uses `every`."),
    FIELD(4, UINT, view, config.every_ms, "every_ms", .flags = FIELD_NULL,
          .about = "Interval between runs in milliseconds, or null if the schedule uses `cron`."),
    FIELD(5, ZONE, view, config.time_zone, "time_zone",
          .about = "Time zone in which the cron pattern is evaluated."),
    FIELD(6, BOOL, view, config.paused, "paused", .about = "Whether the schedule is paused."),
    FIELD(
        7, TIME, view, row.next_ms, "next", .flags = FIELD_WALL_TIME,
        .about =
            "Next scheduled time, without jitter. It is null if the schedule is paused or has no more runs."),
    FIELD(8, TIME, view, last.at_ms, "last", .flags = FIELD_WALL_TIME,
          .about = "Time of the most recent run, or null if there has been none."),
    FIELD(9, CHOICE, view, last.outcome, "last_outcome", .choices = run_outcome_choices,
          .about = "Outcome of the most recent run."),
    FIELD(10, UINT, view, row.revision, "revision", .about = "Revision of the last change to the schedule."),
};
static const struct record item_record = RECORD("schedule_item", view, item_fields);
static const struct field list_fields[] = {
    PAGE_FIELDS("schedules", item_record, "The items, ordered by name.")};
const struct record schedule_list_record = RECORD("schedules", page, list_fields);

void schedule_list(struct apply *apply, const void *arguments)
{
    struct page *page = page_new(apply, arguments, key_of(KEY_SCHEDULE), sizeof(struct view));
    struct view *views = page->items.items;
    struct schedule schedule;
    struct slice name;
    while (page_next(page, &name)) {
        if (!name.size) continue; /* how many there are */
        schedule_load(&schedule, apply, name);
        views[page->items.count++] = view_of(&schedule);
    }
    apply_answer(apply, OUTCOME_OK, &schedule_list_record, page);
}

/* --- events; codes are for ever --- */

static const struct field changed_fields[] = {
    FIELD(1, NAME, view, config.queue, "queue", .about = "Queue in which the schedule creates its tasks."),
    FIELD(2, CRON, view, config.cron, "cron", .flags = FIELD_NULL,
          .about = "Cron pattern, or null if the schedule uses `every`."),
    FIELD(3, UINT, view, config.every_ms, "every_ms", .flags = FIELD_NULL,
          .about = "Interval between runs in milliseconds, or null if the schedule uses `cron`."),
    FIELD(4, ZONE, view, config.time_zone, "time_zone",
          .about = "Time zone in which the cron pattern is evaluated."),
    FIELD(5, BOOL, view, config.paused, "paused", .about = "Whether the schedule is paused."),
    FIELD(
        6, TIME, view, row.next_ms, "next", .flags = FIELD_WALL_TIME,
        .about =
            "Next scheduled time, without jitter. It is null if the schedule is paused or has no more runs."),
};
static const struct record changed_record = RECORD("schedule_changed", view, changed_fields);

const struct event_kind schedule_events[SCHEDULE_EVENTS] = {
    {.code = SCHEDULE_SET, .name = "set", .kept = &changed_record},
    {.code = SCHEDULE_FIRED, .name = "fired", .kept = &run_record},
    {.code = SCHEDULE_SKIPPED, .name = "skipped", .kept = &run_record},
    {.code = SCHEDULE_PAUSED, .name = "paused", .kept = &changed_record},
    {.code = SCHEDULE_RESUMED, .name = "resumed", .kept = &changed_record},
    {.code = SCHEDULE_REMOVED, .name = "removed", .kept = &changed_record},
};

static void tell(const struct schedule *schedule, enum schedule_event event, const void *data)
{
    struct slice path = arena_printf(schedule->apply->arena, "/schedules/%.*s", SLICE_ARGS(schedule->name));
    event_add(schedule->apply, &schedule_primitive, (uint8_t)event, path, data, 0);
}

void schedule_emit(const struct schedule *schedule, enum schedule_event event)
{
    struct view *data = arena_alloc(schedule->apply->arena, sizeof *data);
    *data = view_of(schedule);
    tell(schedule, event, data);
}

void schedule_tell_run(const struct schedule *schedule, const struct run *run)
{
    struct run_view *data = arena_alloc(schedule->apply->arena, sizeof *data);
    *data = view_run(schedule, run);
    tell(schedule, run->task ? SCHEDULE_FIRED : SCHEDULE_SKIPPED, data);
}
