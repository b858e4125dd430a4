/* Schedules enqueue tasks at set times. This header has the declarations that their files share.
 *
 * A schedule has nominal times. They are the matches of its cron pattern in its time zone, or multiples of
 * a fixed interval after its start time (default: its creation time). Exactly one log entry handles each
 * nominal time, even across leader changes. Only the next nominal time has a timer, and the entry that
 * handles it sets the following timer, computed from the nominal time. Nominal times depend only on the
 * row, and not on how the tasks are consumed.
 *
 * Rows:
 *     KEY_SCHEDULE name -> schedule_row
 *     KEY_SCHEDULE      -> the number of schedules
 *     KEY_TZDATA        -> the newest tzdata version that any leader has had
 *
 * The tag of a schedule's timer is the name, a zero byte and the nominal time (8 bytes).
 *
 * A nominal time is a misfire if its log entry is later than the grace period allows. The grace period is
 * SCHEDULE_GRACE_MS or the interval to the following nominal time, whichever is shorter. Jitter delays a
 * nominal time by less than that interval, and the delay for a given nominal time is always the same.
 *
 * All times except created_ms are wall-clock times (wall_time.h). schedule_clock.c describes what happens
 * to them when the clock is set.
 *
 * Invariants:
 *
 * 1. next_ms is a nominal time that no entry has handled yet, and timer_ms is the time of its timer. Both
 *    are 0 while the schedule is paused or has no more nominal times. The schedule has no other timer.
 * 2. Nominal times are handled in order and once each, by firing or by skipping.
 * 3. Below RULE_SCHEDULE_SLOT, `tasks` lists the newest tasks that the schedule created or that already had its
 *    deduplication key. Deferred work empties the list when the level rises (schedule_update_slot). */
#ifndef COORDD_COORD_PRIMITIVE_SCHEDULE_H
#define COORDD_COORD_PRIMITIVE_SCHEDULE_H

#include "coord/calendar/cron.h"
#include "coord/wall_time.h"
#include "coord/event.h"
#include "coord/object/object.h"
#include "coord/primitive/queue/contract/task_options.h"

enum {
    SCHEDULE_CODE = 10,
    SCHEDULES_MAX = 10000,
    SCHEDULE_PAYLOAD_MAX = 64 * 1024, /* Every firing writes the payload again. */
    SCHEDULE_EVERY_MIN_MS = 1000,
    SCHEDULE_GRACE_MS = 60 * 1000,
    SCHEDULE_MISFIRES_MAX = 1000,
    /* Of the nominal times that one entry skips, at most this many are counted. */
    SCHEDULE_SKIPS_COUNTED = 1000,
    SCHEDULE_RUNS = 20,
    SCHEDULE_UPCOMING = 5,
    SCHEDULE_TASKS = 16
};
#define SCHEDULE_DURATION_MAX_MS (366ull * 24 * 3600 * 1000)

enum overlap { OVERLAP_ALLOW = 1, OVERLAP_SKIP, OVERLAP_QUEUE_ONE, OVERLAP_CANCEL_RUNNING };
enum misfire { MISFIRE_SKIP = 1, MISFIRE_ONCE, MISFIRE_ALL };
extern const char *const overlap_choices[], *const misfire_choices[];

/* The result of handling a nominal time or a schedule.run request. */
enum run_outcome {
    RUN_FIRED = 1,
    RUN_MANUAL,
    RUN_SKIPPED_OVERLAP,
    RUN_SKIPPED_MISFIRE,
    RUN_DEDUPLICATED, /* A live task already had the deduplication key, so no task was created. */
    RUN_REFUSED,      /* The queue or access control rejected the task. */
    RUN_OUTCOMES = RUN_REFUSED
};
extern const char *const run_outcome_choices[];

/* The arguments of schedule.put, which are stored unchanged. An omitted argument is 0 or empty. */
struct schedule_config {
    struct slice schedule, queue, cron, time_zone;
    struct task_options task; /* The options that schedule_config_record omits are 0. */
    uint64_t every_ms, overlap, misfire, misfire_max, jitter_ms, start_ms, end_ms;
    bool paused;
    bool default_paused;      /* The request omitted `paused`; false in rows. */
    uint64_t if_match, given; /* used only in requests; 0 in rows */
};
extern const struct record schedule_config_record;

struct run {
    uint64_t nominal_ms; /* 0 for schedule.run; the first nominal time if several were skipped */
    uint64_t at_ms, outcome, task;
    uint64_t count;      /* the number of nominal times that this run represents */
    struct slice detail; /* the reason for RUN_REFUSED */
    uint64_t blocked_by; /* the task that caused RUN_SKIPPED_OVERLAP */
};

struct schedule_task {
    uint64_t id;
};

struct schedule_row {
    const struct schedule_config *config;
    uint64_t created_ms;   /* in entry time, not wall-clock time */
    uint64_t revision;     /* the log index of the last change */
    uint64_t set_revision; /* the log index of the last change of settings; 0 if that was below level 3 */
    uint64_t next_ms, timer_ms;
    uint64_t left_ms; /* While the schedule is paused, this holds what next_ms would be. See schedule_next. */
    /* The offset of the wall clock from entry time with which the row's times were computed (wall_time.h). */
    uint64_t ahead_ms;
    /* After a large backward clock step: all nominal times before met_ms were handled under a clock whose
     * offset was met_ahead_ms. See schedule_clock.c. */
    uint64_t met_ms, met_ahead_ms;
    uint64_t fired, manual, skipped_overlap, skipped_misfire, deduplicated, refused; /* lifetime totals */
    struct list runs;            /* struct run, newest first */
    struct list tasks;           /* struct schedule_task */
    struct slice by;             /* The identity that last set it; empty if that is unknown. */
    const struct caller *caller; /* It fires only while this caller may use the queue; NULL means always. */
    bool paused_by_operator;     /* A PUT that omits `paused` keeps this pause. */
    /* The latest consecutive runs that were due and created no task, and the entry time of the first. */
    uint64_t idle_runs, idle_since_ms;
};

/* A schedule that one log entry loads, changes and saves. */
struct schedule {
    struct apply *apply;
    struct slice name;
    struct schedule_row row;
    bool exists, changed;
    const struct schedule_config *timed; /* the configuration from which `cron` and `zone` were parsed */
    struct cron cron;
    struct zone zone;
};

/* --- schedule_row.c --- */
void schedule_load(struct schedule *schedule, struct apply *apply, struct slice name);
/* Stores the schedule if it has changed, with the current log index as its revision. */
void schedule_save(struct schedule *schedule);
void schedule_remove(struct schedule *schedule);
uint64_t schedule_count(struct rows *rows);
/* Returns the first nominal time after `after_ms`, or 0 if there is none. */
uint64_t schedule_after(struct schedule *schedule, uint64_t after_ms);
/* Returns whether the schedule has a fixed interval or a cron pattern that matches every hour, as opposed
 * to particular times of day. */
bool schedule_keeps_pace(struct schedule *schedule);
/* Returns when the timer of a nominal time fires, which is the nominal time plus its jitter. */
uint64_t schedule_timer_ms(struct schedule *schedule, uint64_t nominal_ms);
/* Returns the next nominal time, or 0 if there is none. For a paused schedule, this is the first nominal
 * time whose timer would fire after `now_ms`. It is unknown, and thus also 0, if the schedule was paused
 * below level 4. */
uint64_t schedule_next(struct schedule *schedule, uint64_t now_ms);
/* Makes `nominal_ms` the next nominal time (0 for none) and moves the timer, which fires no earlier than
 * `from_ms`. A paused schedule has no timer. */
void schedule_set_next(struct schedule *schedule, uint64_t nominal_ms, uint64_t from_ms);
/* Returns the tag of the timer for a nominal time. */
struct slice schedule_tag(const struct schedule *schedule, uint64_t nominal_ms);
bool schedule_parse_tag(struct slice tag, struct slice *name, uint64_t *nominal_ms);
void schedule_check(struct rows *rows, struct arena *arena);

/* --- schedule_clock.c ---
 *
 * schedule_clock_set starts adjusting all schedules after the wall clock was set. */
void schedule_clock_set(struct apply *apply);
/* Adjusts the schedule to the current wall clock. Call it before reading or changing the schedule's times. */
void schedule_follow_clock(struct schedule *schedule);
void schedule_level_raised(struct apply *apply, uint64_t old_level);
void schedule_deferred(struct apply *apply, struct slice tag);

/* --- schedule_overlap.c ---
 *
 * schedule_update_slot passes `overlap`, and the tasks from before RULE_SCHEDULE_SLOT, to the schedule's slot. */
void schedule_update_slot(struct schedule *schedule);
/* Call this before a run. It frees the slot of tasks that are overdue or unclaimed in a former queue. */
void schedule_catch_up(struct schedule *schedule);
/* Returns the task because of which a run is skipped, or 0. */
uint64_t schedule_blocker(struct schedule *schedule, enum overlap overlap);
/* Cancels the tasks that have been attempted. Call it only if they have a successor. */
void schedule_cancel_running(struct schedule *schedule);

/* --- schedule_fire.c --- */
void schedule_timer(struct apply *apply, uint64_t at_ms, struct slice tag);
/* Returns the first of the last `keep` nominal times between `nominal_ms` and `horizon_ms`, using binary
 * search. If `keep` is 0, returns the first nominal time after the horizon. */
uint64_t schedule_newest(struct schedule *schedule, uint64_t nominal_ms, uint64_t horizon_ms, uint64_t keep);
/* Returns whether the identity that last set the schedule may still use its queue. */
bool schedule_is_authorized(const struct schedule *schedule);
struct slice schedule_queue_path(const struct schedule *schedule);
struct slice schedule_origin(const struct schedule *schedule); /* The `origin` of its tasks. */
/* schedule_run_now enqueues a task immediately, which may have to wait for the slot. `made` receives its ID and
 * state. */
struct enqueued;
enum outcome schedule_run_now(struct schedule *schedule, struct enqueued *made, struct slice *detail);

/* --- schedule_zone.c: applies updated time zone rules to existing schedules --- */
struct schedule_zone {
    struct slice schedule, time_zone; /* `time_zone` is in the stored form of zone.h. */
};
struct schedule_zones_args {
    /* The tzdata version of the rules. The command changes nothing if a newer version was applied before. */
    struct slice version;
    struct list items; /* struct schedule_zone */
};
extern const struct record schedule_zones_record;
extern const struct operation *const operation_schedule_zones;
void schedule_set_zones(struct apply *apply, const void *args);
/* Compares a batch of schedules with this node's time zone data, starting at the cursor `from`. The cursor
 * advances, and becomes empty again after the last schedule. Returns true if `args` should be proposed. */
bool schedule_outdated_zones(struct apply *apply, struct key *from, struct schedule_zones_args *args);

/* --- schedule_view.c --- */
enum schedule_event {
    SCHEDULE_SET = 1,
    SCHEDULE_FIRED,
    SCHEDULE_SKIPPED,
    SCHEDULE_PAUSED,
    SCHEDULE_RESUMED,
    SCHEDULE_REMOVED,
    SCHEDULE_EVENTS = SCHEDULE_REMOVED
};
extern const struct event_kind schedule_events[SCHEDULE_EVENTS];
struct schedule_name_args {
    struct slice schedule;
};
extern const struct record schedule_name_record, schedule_list_args_record;
extern const struct record schedule_view_record, schedule_list_record;
const void *schedule_view(const struct schedule *schedule); /* Returns the data for schedule_view_record. */
/* Emits SCHEDULE_SET, SCHEDULE_PAUSED, SCHEDULE_RESUMED or SCHEDULE_REMOVED. */
void schedule_emit(const struct schedule *schedule, enum schedule_event event);
/* Emits SCHEDULE_FIRED or SCHEDULE_SKIPPED. */
void schedule_tell_run(const struct schedule *schedule, const struct run *run);
void schedule_get(struct apply *apply, const void *args);
void schedule_list(struct apply *apply, const void *args);

extern const struct primitive schedule_primitive;

#endif
