#include "coord/primitive/group/operations/group_history.h"

#include "coord/legacy/legacy.h"
#include "coord/level.h"
#include "coord/object/page.h"
#include "coord/primitive/group/contract/group_arguments.h"
#include "coord/primitive/group/contract/group_views.h"
#include "coord/primitive/group/operations/group_response.h"
#include "coord/primitive/group/rows/group_past.h"
#include "coord/primitive/group/rows/member_condition.h"
#include "coord/primitive/group/rows/member_row.h"

enum { PPM = 1000000 };

#define HOUR_MS (3600ull * 1000)
#define DAY_MS (24 * HOUR_MS)

/* --- spans --- */

static uint64_t overlap(uint64_t from, uint64_t to, uint64_t since, uint64_t until)
{
    uint64_t first = from > since ? from : since, last = to < until ? to : until;
    return first < last ? last - first : 0;
}

/* What the changes say of the time between since_ms and until_ms. The last stretch goes on, until now_ms:
 * days do not have it yet. */
static struct group_availability told(const struct member_past *past, uint64_t since_ms, uint64_t until_ms,
                                      uint64_t now_ms)
{
    struct group_availability span = {.up_ms = 0};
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
static void add_days(struct group_availability *span, const struct member_past *past, uint64_t since_ms,
                     uint64_t until_ms)
{
    const struct member_day *days = past->days.items;
    uint64_t written_ms = ((const struct transition *)past->transitions.items)->at_ms; /* the last one */
    for (size_t i = 0; i < past->days.count; i++) {
        uint64_t begins = days[i].day * DAY_MS - past->ahead_ms, ends = begins + DAY_MS;
        uint64_t here = overlap(begins, ends, since_ms, until_ms);
        if (!here) continue;
        struct group_availability known = {.up_ms = 0};
        if (ends > until_ms) known = told(past, until_ms, ends, written_ms);
        uint64_t rest = overlap(begins, ends, past->first_ms, until_ms);
        if (rest < here) rest = here;
        span->up_ms += less(days[i].up_ms, known.up_ms) * here / rest;
        span->down_ms += less(days[i].down_ms, known.down_ms) * here / rest;
    }
}

static void add_percent(struct group_availability *span, struct arena *arena)
{
    uint64_t all = span->up_ms + span->down_ms;
    if (!all) return;
    uint64_t ppm = span->up_ms * PPM / all;
    span->percent = arena_printf(arena, "%llu.%04llu", (unsigned long long)(ppm / 10000),
                                 (unsigned long long)(ppm % 10000));
}

static struct group_availability span_since(const struct member_past *past, uint64_t since_ms,
                                            uint64_t now_ms, bool below_3)
{
    struct group_availability span = told(past, since_ms, now_ms, now_ms);
    const struct transition *changes = past->changes.items;
    uint64_t begin_ms = past->changes.count ? changes[past->changes.count - 1].at_ms : now_ms;
    if (begin_ms > since_ms && below_3)
        group_add_days_below_3(past, since_ms, begin_ms, &span.up_ms, &span.down_ms);
    else if (begin_ms > since_ms && begin_ms > past->first_ms)
        add_days(&span, past, since_ms, begin_ms);
    return span;
}

/* --- one member --- */

/* What is closed, and the stretch that goes on. */
static struct group_availability ever(const struct member *member, const struct member_past *past,
                                      uint64_t now_ms)
{
    struct group_availability span = {.up_ms = past->up_ms, .down_ms = past->down_ms};
    if (member_is_up(member->state)) span.up_ms += now_ms - member->since_ms;
    if (member->state == MEMBER_FAILED) span.down_ms += now_ms - member->since_ms;
    return span;
}

static struct group_availability *kept(struct arena *arena, struct group_availability span)
{
    struct group_availability *copy = arena_alloc(arena, sizeof *copy);
    *copy = span;
    add_percent(copy, arena);
    return copy;
}

static uint64_t uptime_ms(const struct member *member, const struct member_past *past, uint64_t now_ms)
{
    const struct transition *changes = past->changes.items;
    return member_is_up(member->state) && past->changes.count ? now_ms - changes[0].at_ms : 0;
}

static void add_details(struct member_history *view, const struct member_past *past, struct arena *arena)
{
    struct group_day *days = arena_alloc(arena, past->days.count * sizeof *days);
    for (size_t i = 0; i < past->days.count; i++) {
        const struct member_day *each = &((const struct member_day *)past->days.items)[i];
        days[i] = (struct group_day){each->day * DAY_MS, each->up_ms, each->down_ms, each->failures};
    }
    view->transitions = past->transitions;
    view->days = (struct list){days, past->days.count};
}

struct sums {
    bool below_3; /* the cluster's level is */
    struct group_availability windows[5];
    uint64_t failures, recoveries, flaps, down_closed_ms, longest_ms, guarded_ms, first_ms;
};
static const uint64_t window_ms[] = {HOUR_MS, DAY_MS, 7 * DAY_MS, 30 * DAY_MS};

static void add_member(struct sums *sums, const struct member *member, const struct member_past *past,
                       uint64_t now_ms)
{
    for (size_t i = 0; i < 5; i++) {
        uint64_t since_ms = i < 4 && now_ms > window_ms[i] ? now_ms - window_ms[i] : 0;
        struct group_availability span =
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

static struct member_history view_of(const struct sums *sums, struct arena *arena)
{
    const struct group_availability *windows = sums->windows;
    return (struct member_history){.first_ms = sums->first_ms,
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

static struct member_history view_member(struct group *group, const struct member *member,
                                         const struct member_past *past)
{
    struct sums sums = {.below_3 = !rule_holds(group->apply, RULE_HISTORY_DAYS_EXACT)};
    uint64_t now_ms = group->apply->time_ms;
    add_member(&sums, member, past, now_ms);
    struct member_history view = view_of(&sums, group->apply->arena);
    view.id = member->id;
    view.state = member_shown(member, now_ms);
    view.since_ms = member->since_ms;
    view.uptime_ms = uptime_ms(member, past, now_ms);
    return view;
}

/* --- the query --- */

static uint64_t guarded_ms(const struct group *group)
{
    uint64_t now = group->row.guarded_ms ? group->apply->time_ms - group->row.guarded_ms : 0;
    return group->row.guarded_total_ms + now;
}

static void add_one(struct group *group, struct page *page, struct sums *sums, const struct member *member,
                    bool details)
{
    struct member_past past;
    struct member_history *view = &((struct member_history *)page->items.items)[page->items.count++];
    member_past_get(group, member->id, &past);
    add_member(sums, member, &past, group->apply->time_ms);
    *view = view_member(group, member, &past);
    if (details) add_details(view, &past, group->apply->arena);
}

void group_history(struct apply *apply, const void *arguments)
{
    const struct group_history_args *args = arguments;
    struct group group;
    struct member member;
    struct slice id;
    struct sums sums = {.below_3 = !rule_holds(apply, RULE_HISTORY_DAYS_EXACT)};
    if (!group_require(&group, apply, args->group)) return;
    if (args->id.size && !member_find(&group, args->id, &member)) {
        group_refuse(&group, &(struct member){.id = args->id}, OUTCOME_MEMBER_UNKNOWN, slice_of(NULL, 0));
        return;
    }
    struct group_history *history = arena_alloc(apply->arena, sizeof *history);
    struct member_history *all = arena_alloc(apply->arena, sizeof *all);
    *history =
        (struct group_history){.page = *page_new(apply, &args->page, key_named(KEY_MEMBER, args->group),
                                                 sizeof(struct member_history)),
                               .group = args->group,
                               .all = all,
                               .guarded_ms = guarded_ms(&group)};
    if (args->id.size) add_one(&group, &history->page, &sums, &member, true);
    while (!args->id.size && page_next(&history->page, &id))
        if (member_find(&group, id, &member)) add_one(&group, &history->page, &sums, &member, false);
    *all = view_of(&sums, apply->arena);
    apply_answer(apply, OUTCOME_OK, &group_history_record, history);
}
