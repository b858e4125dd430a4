/* See headroom.h. The format of a report is fixed, so an occupancy travels as a symptom whose code names no finding.
 * Its detail is "USED/LIMIT". */
#include "coord/primitive/diagnosis/headroom.h"

#include "base/min_max.h"
#include "coord/primitive/cluster.h"

static const struct {
    const char *code, *name;
} resources[CLIENT_RESOURCES] = {
    [HEADROOM_CONNECTIONS] = {"used_connections", "connections"},
    [HEADROOM_WAITS] = {"used_waits", "waiting requests"},
    [HEADROOM_STREAMS] = {"used_streams", "streams and watches"},
};

void headroom_report(struct symptom_report *report, struct arena *arena, enum client_resource resource,
                     struct occupancy occupancy)
{
    struct symptom *symptom =
        SYMPTOM(report, arena, FINDING_CAPACITY_LOW, "%llu/%llu", (unsigned long long)occupancy.used,
                (unsigned long long)occupancy.limit);
    symptom->code = slice_text(resources[resource].code);
}

static struct occupancy parse(struct slice text)
{
    struct occupancy occupancy = {0};
    uint64_t *number = &occupancy.used;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == '/')
            number = &occupancy.limit;
        else if (text.data[i] >= '0' && text.data[i] <= '9')
            *number = *number * 10 + (uint64_t)(text.data[i] - '0');
        else
            return (struct occupancy){0};
    }
    return occupancy;
}

/* The limit is 0 if the member has reported none. */
static struct occupancy occupancy_of(const struct cluster_member *member, enum client_resource resource,
                                     struct arena *arena)
{
    struct list list = symptom_report_decode(member->symptoms, arena).symptoms;
    const struct symptom *symptoms = list.items;
    for (size_t i = 0; i < list.count; i++)
        if (slice_is(symptoms[i].code, resources[resource].code)) return parse(symptoms[i].detail);
    return (struct occupancy){0};
}

/* Fewer than three members do not survive a failure anyway. A member that has not reported has unknown room. */
static void check(const struct cluster_view *view, enum client_resource resource, struct arena *arena,
                  struct findings *findings)
{
    const struct cluster_member *members = view->members.items;
    uint64_t used = 0, room = 0, largest = 0, reports = 0;
    for (size_t i = 0; i < view->members.count; i++) {
        struct occupancy occupancy = occupancy_of(&members[i], resource, arena);
        if (!occupancy.limit && members[i].healthy) return;
        reports += occupancy.limit > 0;
        used += occupancy.used;
        room += occupancy.limit;
        largest = larger(largest, occupancy.limit);
    }
    if (reports < 3 || used <= room - largest) return;
    struct finding *finding = arena_alloc(arena, sizeof *finding);
    finding->code = FINDING_CAPACITY_LOW;
    finding->detail = arena_printf(
        arena, "Clients have %llu %s, but after one failure the members may have room for only %llu.",
        (unsigned long long)used, resources[resource].name, (unsigned long long)(room - largest));
    findings_add(findings, finding);
}

void headroom_check(const struct cluster_view *view, struct arena *arena, struct findings *findings)
{
    for (enum client_resource resource = 0; resource < CLIENT_RESOURCES; resource++)
        check(view, resource, arena, findings);
}
