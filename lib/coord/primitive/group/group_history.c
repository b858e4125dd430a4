/* How available members were: from the transitions that every replica has applied. A member is up while it is
 * alive or suspect, down while it is failed; after leaving it is neither. */
#include "base/check.h"
#include "coord/legacy/legacy.h"
#include "coord/level.h"
#include "coord/primitive/group/group.h"
#include "coord/object/page.h"

enum { PPM = 1000000 };
#define HOUR_MS (3600ull * 1000)
#define DAY_MS (24 * HOUR_MS)

/* --- spans --- */

struct span {
    struct slice percent; /* JSON: a number with four digits behind the point; empty: null */
    uint64_t up_ms, down_ms;
};
static const struct field span_fields[] = {
    FIELD(1, JSON, span, percent, "percent",
          .about = "Uptime as a percentage of uptime plus downtime, or null if both are 0."),
    FIELD(2, UINT, span, up_ms, "up_ms", .about = "Milliseconds spent alive or suspect."),
    FIELD(3, UINT, span, down_ms, "down_ms", .about = "Milliseconds spent in the failed state."),
};
static const struct record span_record = RECORD("group_availability", span, span_fields);

static uint64_t overlap(uint64_t from, uint64_t to, uint64_t since, uint64_t until)
{
    uint64_t first = from > since ? from : since, last = to < until ? to : until;
    return first < last ? last - first : 0;
}

/* What the changes say of the time between since_ms and until_ms. The last stretch goes on, until now_ms:
 * days do not have it yet. */
static struct span told(const struct member_past *past, uint64_t since_ms, uint64_t until_ms, uint64_t now_ms)
{
    struct span span = {.up_ms = 0};
    const struct transition *changes = past->changes.items;
    uint64_t end_ms = now_ms;
    for (size_t i = 0; i < past->changes.count && end_ms > since_ms; end_ms = changes[i++].at_ms) {
        uint64_t here = overlap(changes[i].at_ms, end_ms, since_ms, until_ms);
        if (changes[i].to == MEMBER_ALIVE) span.up_ms += here;
        if (changes[i].to == MEMBER_FAILED) span.down_ms += here;
    }
    return span;
}

static uint64_t less(uint64_t all, uint64_t part)
{
    return all > part ? all - part : 0;
}

/* What the days hold of the time between since_ms and until_ms, where the changes begin. A day's figures,
 * less those that the changes tell, are taken to be spread evenly over the rest of it. */
static void add_days(struct span *span, const struct member_past *past, uint64_t since_ms, uint64_t until_ms)
{
    const struct member_day *days = past->days.items;
    uint64_t written_ms = ((const struct transition *)past->transitions.items)->at_ms; /* the last one */
    for (size_t i = 0; i < past->days.count; i++) {
        uint64_t begins = days[i].day * DAY_MS - past->ahead_ms, ends = begins + DAY_MS;
        uint64_t here = overlap(begins, ends, since_ms, until_ms);
        if (!here) continue;
        struct span known = {.up_ms = 0};
        if (ends > until_ms) known = told(past, until_ms, ends, written_ms);
        uint64_t rest = overlap(begins, ends, past->first_ms, until_ms);
        if (rest < here) rest = here;
        span->up_ms += less(days[i].up_ms, known.up_ms) * here / rest;
        span->down_ms += less(days[i].down_ms, known.down_ms) * here / rest;
    }
}

static void add_percent(struct span *span, struct arena *arena)
{
    uint64_t all = span->up_ms + span->down_ms;
    if (!all) return;
    uint64_t ppm = span->up_ms * PPM / all;
    span->percent = arena_printf(arena, "%llu.%04llu", (unsigned long long)(ppm / 10000),
                                 (unsigned long long)(ppm % 10000));
}

static struct span span_since(const struct member_past *past, uint64_t since_ms, uint64_t now_ms,
                              bool below_3)
{
    struct span span = told(past, since_ms, now_ms, now_ms);
    const struct transition *changes = past->changes.items;
    uint64_t begin_ms = past->changes.count ? changes[past->changes.count - 1].at_ms : now_ms;
    if (begin_ms > since_ms && below_3)
        group_add_days_below_3(past, since_ms, begin_ms, &span.up_ms, &span.down_ms);
    else if (begin_ms > since_ms && begin_ms > past->first_ms)
        add_days(&span, past, since_ms, begin_ms);
    return span;
}

/* --- one member --- */

static const struct field move_fields[] = {
    FIELD(1, TIME, transition, at_ms, "at", .about = "Time of the transition."),
    FIELD(2, CHOICE, transition, from, "from", .choices = member_shown_choices,
          .about = "State before the transition, or null for the first join."),
    FIELD(3, CHOICE, transition, to, "to", .choices = member_shown_choices,
          .about = "State after the transition."),
    FIELD(4, CHOICE, transition, reason, "reason", .choices = member_reason_choices,
          .about = "Cause of the transition."),
};
static const struct record move_record = RECORD("group_transition", transition, move_fields);

struct day {
    uint64_t begins_ms, up_ms, down_ms, failures;
};
static const struct field day_fields[] = {
    FIELD(1, TIME, day, begins_ms, "day", .flags = FIELD_WALL_TIME, .about = "Start of the day in UTC."),
    FIELD(2, UINT, day, up_ms, "up_ms",
          .about = "Milliseconds spent alive or suspect on that day, not counting the period that is still "
                   "in progress."),
    FIELD(3, UINT, day, down_ms, "down_ms",
          .about = "Milliseconds spent in the failed state on that day, not counting the period that is "
                   "still in progress."),
    FIELD(4, UINT, day, failures, "failures", .about = "Number of failures on that day."),
};
static const struct record day_record = RECORD("group_day", day, day_fields);

struct past_view {
    struct slice id;
    uint64_t state, since_ms, first_ms, uptime_ms, failures, recoveries;
    uint64_t mttf_ms, mttr_ms, longest_outage_ms, guarded_ms, flaps;
    struct span *hour, *day, *week, *month, *ever;
    struct list transitions, days;
};
#define WINDOW(position, member, label, phrase)                                                              \
    FIELD(position, RECORD, past_view, member, label, .record = &span_record, .about = phrase)
static const struct field past_fields[] = {
    FIELD(1, TEXT, past_view, id, "id", .flags = FIELD_NULL,
          .about = "ID of the member, or null in the summary of all members."),
    FIELD(2, CHOICE, past_view, state, "state", .choices = member_shown_choices,
          .about = "Current state of the member."),
    FIELD(3, TIME, past_view, since_ms, "since",
          .about = "Time at which the member entered its current state."),
    FIELD(4, TIME, past_view, first_ms, "first_joined",
          .about = "Time of the member's earliest recorded join."),
    FIELD(5, UINT, past_view, uptime_ms, "uptime_ms",
          .about = "Milliseconds for which the member has been up without interruption."),
    FIELD(6, UINT, past_view, failures, "failures", .about = "Total number of failures."),
    FIELD(7, UINT, past_view, recoveries, "recoveries",
          .about = "Number of times the member rejoined after a failure."),
    FIELD(8, UINT, past_view, mttf_ms, "mttf_ms", .flags = FIELD_NULL,
          .about = "Mean time to failure in milliseconds, or null if there has been no failure."),
    FIELD(9, UINT, past_view, mttr_ms, "mttr_ms", .flags = FIELD_NULL,
          .about = "Mean time to recovery in milliseconds, or null if there has been no recovery."),
    FIELD(10, UINT, past_view, longest_outage_ms, "longest_outage_ms",
          .about = "Duration of the longest outage in milliseconds, including one that is in progress."),
    FIELD(11, UINT, past_view, guarded_ms, "guarded_ms",
          .about = "Milliseconds that counted as uptime only because of the mass-failure guard."),
    FIELD(12, UINT, past_view, flaps, "flaps",
          .about = "Number of recent failures from which the member has recovered."),
    WINDOW(13, hour, "last_1h", "Availability in the last hour."),
    WINDOW(14, day, "last_24h", "Availability in the last 24 hours."),
    WINDOW(15, week, "last_7d", "Availability in the last 7 days."),
    WINDOW(16, month, "last_30d", "Availability in the last 30 days."),
    WINDOW(17, ever, "ever", "Availability since the first join."),
    FIELD(18, LIST, past_view, transitions, "transitions", .record = &move_record,
          .about =
              "The last 64 state transitions, newest first. They are included only if the request has `id`."),
    FIELD(
        19, LIST, past_view, days, "days", .record = &day_record,
        .about =
            "The last 90 days that have data, newest first. They are included only if the request has `id`."),
};
static const struct record past_record = RECORD("group_member_history", past_view, past_fields);

/* What is closed, and the stretch that goes on. */
static struct span ever(const struct member *member, const struct member_past *past, uint64_t now_ms)
{
    struct span span = {.up_ms = past->up_ms, .down_ms = past->down_ms};
    if (member_is_up(member->state)) span.up_ms += now_ms - member->since_ms;
    if (member->state == MEMBER_FAILED) span.down_ms += now_ms - member->since_ms;
    return span;
}

static struct span *kept(struct arena *arena, struct span span)
{
    struct span *copy = arena_alloc(arena, sizeof *copy);
    *copy = span;
    add_percent(copy, arena);
    return copy;
}

static uint64_t uptime_ms(const struct member *member, const struct member_past *past, uint64_t now_ms)
{
    const struct transition *changes = past->changes.items;
    return member_is_up(member->state) && past->changes.count ? now_ms - changes[0].at_ms : 0;
}

static void add_details(struct past_view *view, const struct member_past *past, struct arena *arena)
{
    struct day *days = arena_alloc(arena, past->days.count * sizeof *days);
    for (size_t i = 0; i < past->days.count; i++) {
        const struct member_day *each = &((const struct member_day *)past->days.items)[i];
        days[i] = (struct day){each->day * DAY_MS, each->up_ms, each->down_ms, each->failures};
    }
    view->transitions = past->transitions;
    view->days = (struct list){days, past->days.count};
}

struct sums {
    bool below_3; /* the cluster's level is */
    struct span windows[5];
    uint64_t failures, recoveries, flaps, down_closed_ms, longest_ms, guarded_ms, first_ms;
};
static const uint64_t window_ms[] = {HOUR_MS, DAY_MS, 7 * DAY_MS, 30 * DAY_MS};

static void add_member(struct sums *sums, const struct member *member, const struct member_past *past,
                       uint64_t now_ms)
{
    for (size_t i = 0; i < 5; i++) {
        uint64_t since_ms = i < 4 && now_ms > window_ms[i] ? now_ms - window_ms[i] : 0;
        struct span span =
            i < 4 ? span_since(past, since_ms, now_ms, sums->below_3) : ever(member, past, now_ms);
        sums->windows[i].up_ms += span.up_ms;
        sums->windows[i].down_ms += span.down_ms;
    }
    uint64_t outage_ms = member->state == MEMBER_FAILED ? now_ms - member->since_ms : 0;
    if (past->longest_down_ms > outage_ms) outage_ms = past->longest_down_ms;
    if (outage_ms > sums->longest_ms) sums->longest_ms = outage_ms;
    if (!sums->first_ms || past->first_ms < sums->first_ms) sums->first_ms = past->first_ms;
    sums->failures += past->failures;
    sums->recoveries += past->recoveries;
    sums->flaps += member_flaps(member, now_ms);
    sums->down_closed_ms += past->down_ms;
    sums->guarded_ms += past->guarded_ms;
}

static struct past_view view_of(const struct sums *sums, struct arena *arena)
{
    const struct span *windows = sums->windows;
    return (struct past_view){.first_ms = sums->first_ms,
                              .failures = sums->failures,
                              .recoveries = sums->recoveries,
                              .mttf_ms = sums->failures ? windows[4].up_ms / sums->failures : 0,
                              .mttr_ms = sums->recoveries ? sums->down_closed_ms / sums->recoveries : 0,
                              .longest_outage_ms = sums->longest_ms,
                              .guarded_ms = sums->guarded_ms,
                              .flaps = sums->flaps,
                              .hour = kept(arena, windows[0]),
                              .day = kept(arena, windows[1]),
                              .week = kept(arena, windows[2]),
                              .month = kept(arena, windows[3]),
                              .ever = kept(arena, windows[4])};
}

static struct past_view view_member(struct group *group, const struct member *member,
                                    const struct member_past *past)
{
    struct sums sums = {.below_3 = !rule_holds(group->apply, RULE_HISTORY_DAYS_EXACT)};
    uint64_t now_ms = group->apply->time_ms;
    add_member(&sums, member, past, now_ms);
    struct past_view view = view_of(&sums, group->apply->arena);
    view.id = member->id;
    view.state = member_shown(member, now_ms);
    view.since_ms = member->since_ms;
    view.uptime_ms = uptime_ms(member, past, now_ms);
    return view;
}

/* --- the query --- */

struct history_args {
    struct page_args page;
    struct slice group, id;
};
static const struct field args_fields[] = {
    FIELD(1, NAME, history_args, group, "group", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the group."),
    FIELD(2, TEXT, history_args, id, "id", .max = GROUP_ID_MAX,
          .about = "Return only this member, including its transitions and daily history."),
    PAGE_LIMIT(3, "Maximum number of members to return."),
    PAGE_CURSOR(4, GROUP_ID_MAX),
};
const struct record group_history_args_record = RECORD("group_history_args", history_args, args_fields);

struct history {
    struct page page;
    struct slice group;
    const struct past_view *all;
    uint64_t guarded_ms;
};
static const struct field history_fields[] = {
    FIELD(1, NAME, history, group, "group", .about = "Name of the group."),
    FIELD(2, RECORD, history, all, "all", .record = &past_record,
          .about = "Summary of the members on this page."),
    PAGE_ITEMS(3, "members", past_record, "The members, ordered by ID."),
    PAGE_END(4),
    FIELD(5, UINT, history, guarded_ms, "guarded_ms",
          .about = "Total milliseconds for which the group's mass-failure guard was active."),
    PAGE_REVISION(6),
};
const struct record group_history_record = RECORD("group_history", history, history_fields);

static uint64_t guarded_ms(const struct group *group)
{
    uint64_t now = group->row.guarded_ms ? group->apply->time_ms - group->row.guarded_ms : 0;
    return group->row.guarded_total_ms + now;
}

static void add_one(struct group *group, struct page *page, struct sums *sums, const struct member *member,
                    bool details)
{
    struct member_past past;
    struct past_view *view = &((struct past_view *)page->items.items)[page->items.count++];
    member_past_get(group, member->id, &past);
    add_member(sums, member, &past, group->apply->time_ms);
    *view = view_member(group, member, &past);
    if (details) add_details(view, &past, group->apply->arena);
}

void group_history(struct apply *apply, const void *arguments)
{
    const struct history_args *args = arguments;
    struct group group;
    struct member member;
    struct slice id;
    struct sums sums = {.below_3 = !rule_holds(apply, RULE_HISTORY_DAYS_EXACT)};
    if (!group_require(&group, apply, args->group)) return;
    if (args->id.size && !member_find(&group, args->id, &member)) {
        group_refuse(&group, &(struct member){.id = args->id}, OUTCOME_MEMBER_UNKNOWN, slice_of(NULL, 0));
        return;
    }
    struct history *history = arena_alloc(apply->arena, sizeof *history);
    struct past_view *all = arena_alloc(apply->arena, sizeof *all);
    *history = (struct history){
        .page = *page_new(apply, &args->page, key_named(KEY_MEMBER, args->group), sizeof(struct past_view)),
        .group = args->group,
        .all = all,
        .guarded_ms = guarded_ms(&group)};
    if (args->id.size) add_one(&group, &history->page, &sums, &member, true);
    while (!args->id.size && page_next(&history->page, &id))
        if (member_find(&group, id, &member)) add_one(&group, &history->page, &sums, &member, false);
    *all = view_of(&sums, apply->arena);
    apply_answer(apply, OUTCOME_OK, &group_history_record, history);
}
