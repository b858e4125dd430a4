/* Schedules: tasks made by the clock. What their files share (README.md).
 *
 * A schedule has nominal times: those of its cron pattern in its time zone, or every so many ms from its
 * start (its making, when it gives none). Each is met by exactly one entry, whoever leads: a timer is set for
 * the next one alone, and the entry that meets it sets the one after it, reckoned from the nominal time.
 * Nominal times follow from the row alone; nothing of how tasks are consumed moves them.
 *
 * Rows:
 *     KEY_SCHEDULE name -> schedule_row
 *     KEY_SCHEDULE      -> how many there are
 *     KEY_TZDATA        -> the newest version of tzdata that a leader has had
 *
 * `tag` of its timer: name 0 nominal time (8 bytes).
 *
 * A nominal time is late when its entry comes more than the grace after it (SCHEDULE_GRACE_MS or the time
 * until the following one, whichever is less): a misfire. Jitter puts a time off by less than the time until
 * the following one, always by the same.
 *
 * All its times are times of day (daytime.h), but for created_ms. When the clock is set, schedule_clock.c
 * says what becomes of them.
 *
 * Invariants:
 *
 * 1. next_ms is a nominal time that no entry has met yet, and timer_ms the time of its timer; both are 0
 * while the schedule is paused, or has no more times. There is no other timer.
 * 2. Nominal times are met in their order, each once: fired or skipped.
 * 3. `tasks` are the newest tasks that were made, or had the key already, without those found over. Of these
 * the ones that clients made do not count: they are found out by their origin. */
#ifndef COORDD_COORD_PRIMITIVE_SCHEDULE_H
#define COORDD_COORD_PRIMITIVE_SCHEDULE_H

#include "coord/calendar/cron.h"
#include "coord/wall_time.h"
#include "coord/event.h"
#include "coord/primitive/object.h"

enum {
    SCHEDULE_CODE = 10,
    SCHEDULES_MAX = 10000,
    SCHEDULE_PAYLOAD_MAX = 64 * 1024, /* it is written with every firing */
    SCHEDULE_EVERY_MIN_MS = 1000,
    SCHEDULE_GRACE_MS = 60 * 1000,
    SCHEDULE_MISFIRES_MAX = 1000,
    SCHEDULE_SKIPS_COUNTED = 1000, /* of the nominal times that one entry skips */
    SCHEDULE_RUNS = 20,
    SCHEDULE_TASKS = 16
};
#define SCHEDULE_DURATION_MAX_MS (366ull * 24 * 3600 * 1000)

enum overlap { OVERLAP_ALLOW = 1, OVERLAP_SKIP, OVERLAP_QUEUE_ONE, OVERLAP_CANCEL_RUNNING };
enum misfire { MISFIRE_SKIP = 1, MISFIRE_ONCE, MISFIRE_ALL };
extern const char *const overlap_choices[], *const misfire_choices[];

/* What a nominal time, or a call to run, came to. */
enum run_outcome {
    RUN_FIRED = 1,
    RUN_MANUAL,
    RUN_SKIPPED_OVERLAP,
    RUN_SKIPPED_MISFIRE,
    RUN_DEDUPLICATED, /* a live task had the key: no new one */
    RUN_REFUSED,      /* by the queue, or by access control */
    RUN_OUTCOMES = RUN_REFUSED
};
extern const char *const run_outcome_choices[];

/* The arguments of schedule.put, kept as they are. 0, "": not given. */
struct schedule_config {
    struct slice schedule, queue, cron, time_zone, payload, key, group;
    uint64_t every_ms, priority, ttl_ms, timeout_ms;
    uint64_t overlap, misfire, misfire_max, jitter_ms, start_ms, end_ms;
    bool paused;
    uint64_t if_match, given; /* of requests: 0 in rows */
};
extern const struct record schedule_config_record;

struct run {
    uint64_t nominal_ms; /* 0: asked for by schedule.run. Of several that were skipped the first */
    uint64_t at_ms, outcome, task;
    uint64_t count;      /* how many nominal times it stands for */
    struct slice detail; /* of a refusal */
};

struct schedule_task {
    uint64_t id;
};

struct schedule_row {
    const struct schedule_config *config;
    uint64_t created_ms;   /* in the time of entries */
    uint64_t revision;     /* index of the last change */
    uint64_t set_revision; /* the same of the settings; 0: before level 3 */
    uint64_t next_ms, timer_ms;
    uint64_t left_ms;              /* while it is paused: what next_ms would be, see schedule_next */
    uint64_t ahead_ms;             /* of the entries' time: the clock by which these are (daytime.h) */
    uint64_t met_ms, met_ahead_ms; /* schedule_clock.c: a clock that was so far ahead has met all before */
    uint64_t fired, manual, skipped_overlap, skipped_misfire, deduplicated, refused; /* ever */
    struct list runs;            /* struct run, newest first */
    struct list tasks;           /* struct schedule_task */
    struct slice by;             /* The identity that last set it; empty if that is unknown. */
    const struct caller *caller; /* It fires only while this caller may use the queue; NULL means always. */
};

/* A schedule in the hands of one entry: loaded, changed, saved. */
struct schedule {
    struct apply *apply;
    struct slice name;
    struct schedule_row row;
    bool exists, changed;
    const struct schedule_config *timed; /* that cron and zone were read of */
    struct cron cron;
    struct zone zone;
};

/* schedule_row.c */
void schedule_load(struct schedule *schedule, struct apply *apply, struct slice name);
void schedule_save(struct schedule *schedule); /* when it changed: the revision becomes the entry's index */
void schedule_remove(struct schedule *schedule);
uint64_t schedule_count(struct rows *rows);
/* The first nominal time after that time; 0: there is none. */
uint64_t schedule_after(struct schedule *schedule, uint64_t after_ms);
/* It fires every so often, or by a pattern of every hour: not at certain times of the day. */
bool schedule_keeps_pace(struct schedule *schedule);
/* When the timer of that nominal time is set to: later by the jitter. */
uint64_t schedule_timer_ms(struct schedule *schedule, uint64_t nominal_ms);
/* The next nominal time. While it is paused: the first that would not fire until then; 0 also when it was
 * paused below level 4, where that is not known. */
uint64_t schedule_next(struct schedule *schedule, uint64_t now_ms);
/* Moves the timer to that nominal time, but not before from_ms; 0: there is none. While it is paused there is
 * no timer. */
void schedule_set_next(struct schedule *schedule, uint64_t nominal_ms, uint64_t from_ms);
struct slice schedule_tag(const struct schedule *schedule, uint64_t nominal_ms); /* of its timer */
bool schedule_parse_tag(struct slice tag, struct slice *name, uint64_t *nominal_ms);
void schedule_check(struct rows *rows, struct arena *arena);

/* schedule_clock.c: after the clock was set. */
void schedule_clock_set(struct apply *apply);
/* Before its times are looked at or changed. */
void schedule_follow_clock(struct schedule *schedule);
void schedule_deferred(struct apply *apply, struct slice tag);

/* schedule_fire.c */
void schedule_timer(struct apply *apply, uint64_t at_ms, struct slice tag);
/* From that nominal time on, the one with which the newest `keep` up to the horizon begin; found by halving.
 */
uint64_t schedule_newest(struct schedule *schedule, uint64_t nominal_ms, uint64_t horizon_ms, uint64_t keep);
/* Whether the identity that last set the schedule may still use its queue. */
bool schedule_is_authorized(const struct schedule *schedule);
struct slice schedule_queue_path(const struct schedule *schedule);
/* Makes a task at once, whatever runs; its id and state in *made. */
struct enqueued;
enum outcome schedule_run_now(struct schedule *schedule, struct enqueued *made, struct slice *detail);

/* schedule_zone.c: the rules of time zones change while schedules stand. */
struct schedule_zone {
    struct slice schedule, time_zone; /* as zone.h stores it */
};
struct schedule_zones_args {
    struct slice version; /* of the tzdata that they are of: an older one than before changes nothing */
    struct list items;    /* struct schedule_zone */
};
extern const struct record schedule_zones_record;
extern const struct operation *const operation_schedule_zones;
void schedule_set_zones(struct apply *apply, const void *args);
/* Looks at some schedules behind `from`, which moves on, and is empty again behind the last. True: there is
 * something to propose, from what this node knows of time zones. */
bool schedule_outdated_zones(struct apply *apply, struct key *from, struct schedule_zones_args *args);

/* schedule_view.c */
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
const void *schedule_view(const struct schedule *schedule); /* of schedule_view_record */
/* SET, PAUSED, RESUMED, REMOVED. */
void schedule_emit(const struct schedule *schedule, enum schedule_event event);
void schedule_tell_run(const struct schedule *schedule, const struct run *run); /* FIRED, SKIPPED */
void schedule_get(struct apply *apply, const void *args);
void schedule_list(struct apply *apply, const void *args);

extern const struct primitive schedule_primitive;

#endif
