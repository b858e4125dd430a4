#include "coord/primitive/diagnosis/incidents.h"

#include "base/check.h"
#include "base/json.h"
#include "base/min_max.h"
#include "base/units.h"

#include <stdio.h>

#define MEMBERS "/cluster/members/"

static const struct rule {
    enum journal_kind event;
    const char *parent, *reasons[2];
    const char *before, *after;       /* The words around the subject. */
    enum finding_code repeated, rare; /* FINDING_CODES means no problem. */
} rules[INCIDENT_KINDS] = {
    /* A transfer of leadership and the first election after a start have other reasons. */
    [INCIDENT_ELECTION] = {JOURNAL_LEADER,
                           MEMBERS,
                           {"leader_gone", "leader_silent"},
                           "The cluster",
                           "lost its leader",
                           FINDING_ELECTIONS_FREQUENT,
                           FINDING_CODES},
    [INCIDENT_CRASH] = {JOURNAL_MEMBER,
                        MEMBERS,
                        {"crashed"},
                        "",
                        "crashed, was killed or lost power",
                        FINDING_MEMBER_CRASHING,
                        FINDING_MEMBER_CRASHED},
    [INCIDENT_PAUSE] =
        {JOURNAL_MEMBER, MEMBERS, {"paused"}, "", "froze", FINDING_MEMBER_PAUSING, FINDING_CODES},
    [INCIDENT_RECONNECTION] = {JOURNAL_MEMBER,
                               "/cluster/links/",
                               {"reconnected"},
                               "The link ",
                               "was interrupted",
                               FINDING_LINK_FLAPPING,
                               FINDING_CODES},
};

struct journal_entry incident_event(struct arena *arena, enum incident_kind kind, struct slice subject)
{
    CHECK(kind < INCIDENT_KINDS);
    return (struct journal_entry){.kind = rules[kind].event,
                                  .path =
                                      arena_printf(arena, "%s%.*s", rules[kind].parent, SLICE_ARGS(subject)),
                                  .reason = slice_text(rules[kind].reasons[0])};
}

static bool is_series(const struct incident_series *series, enum incident_kind kind, struct slice subject)
{
    return series->kind == kind && slice_is(subject, series->subject);
}

static size_t recent_count(const struct incident_series *series, uint64_t now_ms)
{
    size_t count = 0;
    for (size_t i = 0; i < INCIDENT_TIMES; i++)
        count += series->times_ms[i] && now_ms < series->times_ms[i] + INCIDENT_WINDOW_MS;
    return count;
}

/* A new series replaces the one that has been quiet for longest. */
static struct incident_series *series_for(struct incidents *incidents, enum incident_kind kind,
                                          struct slice subject)
{
    struct incident_series *oldest = incidents->series;
    for (struct incident_series *each = oldest; each < incidents->series + INCIDENT_SERIES; each++) {
        if (is_series(each, kind, subject)) return each;
        if (each->times_ms[0] < oldest->times_ms[0]) oldest = each;
    }
    *oldest = (struct incident_series){.kind = kind};
    snprintf(oldest->subject, sizeof oldest->subject, "%.*s", SLICE_ARGS(subject));
    return oldest;
}

static bool matches(const struct rule *rule, const struct journal_entry *entry)
{
    return entry->kind == rule->event && slice_starts_with(entry->path, slice_text(rule->parent)) &&
           (slice_is(entry->reason, rule->reasons[0]) ||
            (rule->reasons[1] && slice_is(entry->reason, rule->reasons[1])));
}

void incidents_read(struct incidents *incidents, const struct journal_entry *entry)
{
    for (enum incident_kind kind = 0; kind < INCIDENT_KINDS; kind++) {
        if (!matches(&rules[kind], entry)) continue;
        struct slice subject = slice_skip(entry->path, strlen(rules[kind].parent));
        struct incident_series *series =
            series_for(incidents, kind, kind == INCIDENT_ELECTION ? SLICE("") : subject);
        struct slice reporter = slice_take_until(&subject, '/');
        memmove(series->times_ms + 1, series->times_ms, sizeof series->times_ms - sizeof *series->times_ms);
        series->times_ms[0] = entry->time_ms;
        snprintf(series->latest, sizeof series->latest, "%.*s %.*s", SLICE_ARGS(reporter),
                 SLICE_ARGS(entry->detail));
        series->latest[utf8_size(slice_text(series->latest))] = 0;
    }
}

bool incidents_need(const struct incidents *incidents, enum incident_kind kind, struct slice subject,
                    uint64_t now_ms)
{
    for (const struct incident_series *each = incidents->series; each < incidents->series + INCIDENT_SERIES;
         each++)
        if (is_series(each, kind, subject))
            return recent_count(each, now_ms) < INCIDENT_TIMES ||
                   now_ms >= each->times_ms[0] + INCIDENT_WINDOW_MS / INCIDENT_TIMES;
    return true;
}

bool incidents_repeat(const struct incidents *incidents, const char *member, const char *other,
                      uint64_t now_ms)
{
    for (const struct incident_series *each = incidents->series; each < incidents->series + INCIDENT_SERIES;
         each++) {
        if (!each->subject[0] || recent_count(each, now_ms) < INCIDENT_REPEATS) continue;
        struct slice second = slice_text(each->subject), first = slice_take_until(&second, '/');
        if ((slice_is(first, member) && slice_is(second, other)) ||
            (slice_is(first, other) && slice_is(second, member)))
            return true;
    }
    return false;
}

void incidents_report(const struct incidents *incidents, const struct apply *apply, struct findings *findings)
{
    for (const struct incident_series *each = incidents->series; each < incidents->series + INCIDENT_SERIES;
         each++) {
        const struct rule *rule = &rules[each->kind];
        size_t count = each->times_ms[0] ? recent_count(each, apply->time_ms) : 0;
        enum finding_code code = count >= INCIDENT_REPEATS ? rule->repeated : rule->rare;
        if (!count || code == FINDING_CODES) continue;
        struct slice subject = arena_copy(apply->arena, slice_text(each->subject));
        struct finding *finding = arena_alloc(apply->arena, sizeof *finding);
        *finding = (struct finding){.code = code, .score = count};
        if (subject.size) finding->member = slice_take_until(&subject, '/');
        finding->detail = arena_printf(
            apply->arena, "%s%s %s %s%zu time%s in the last 10 minutes. %s ago, %s.", rule->before,
            each->subject, rule->after, count == INCIDENT_TIMES ? "at least " : "", count,
            count == 1 ? "" : "s",
            units_duration(apply->time_ms - lesser(apply->time_ms, each->times_ms[0])).text, each->latest);
        findings_add(findings, finding);
    }
}
