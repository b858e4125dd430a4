/* Figures of groups: of all members together, and of the largest and busiest groups. What happened is counted
 * from the events of applied entries, how it stands is looked up in the rows. */
#include "api/metrics/figures.h"
#include "coord/primitive/group/contract/group_events.h"
#include "coord/primitive/group/rows/group_row.h"
#include "coord/primitive/group/rows/group_totals.h"
#include "coord/primitive/group/rows/ranking.h"

enum { SHOWN = 50, STEP = 500, STATES = 5 };
static const char *const state_names[STATES] = {"alive", "suspect", "failed", "left", "draining"};

struct group_counts {
    struct busiest_name name; /* its weight: events of members */
    uint64_t events[GROUP_EVENTS];
    uint64_t members[STATES], is_guarded, guarded, ejected, eligible, unhealthy, shards_free, shards_moving;
};

struct groups {
    uint64_t events[GROUP_EVENTS], members[STATES];
    struct group_sums sums;
};

/* What happens to members, and to the group's guard; not to its leader, shards, broadcasts and settings. */
static bool counts(uint8_t event)
{
    return event <= GROUP_UNGUARDED || event == GROUP_HALF_OPEN;
}

/* "/groups/NAME", or of a member "/groups/NAME/members/ID"; both may have slashes. */
static struct slice group_of(const struct event *event)
{
    struct slice name = slice_skip(event->path, sizeof "/groups/" - 1);
    const struct field *field = record_field(event->shape, SLICE("group"));
    if (field) memcpy(&name, (const char *)event->data + field->offset, sizeof name);
    return name;
}

static void count(struct figures_kept *kept, const struct event *event)
{
    uint8_t code = event->kind->code;
    if (code == GROUP_REMOVED) busiest_use(kept->names, group_of(event)); /* The next refresh drops it. */
    if (!counts(code)) return;
    ((struct groups *)kept->all)->events[code - 1]++;
    struct group_counts *group = busiest_use(kept->names, group_of(event));
    if (!group) return;
    group->events[code - 1]++;
    group->name.weight++;
}

/* --- looking --- */

/* Those that drain are not counted among those that are alive. */
static void by_state(const uint64_t *counts, uint64_t draining, uint64_t shown[STATES])
{
    for (size_t state = MEMBER_ALIVE; state <= MEMBER_STATES; state++) shown[state - 1] = counts[state];
    shown[0] -= draining;
    shown[STATES - 1] = draining;
}

static void read_group(struct apply *apply, struct slice name, void *object)
{
    struct group_counts *found = object;
    struct group group;
    group_load(&group, apply, name);
    const struct group_row *row = &group.row;
    found->name.state = found->name.exists = group.exists;
    found->name.extent = group_count(row);
    by_state(row->counts, row->draining, found->members);
    found->is_guarded = row->guarded_ms > 0;
    found->guarded = row->guarded;
    found->ejected = row->ejected;
    found->eligible = group_eligible(row);
    found->unhealthy = group_unhealthy(row);
    found->shards_free = row->shards_free;
    found->shards_moving = row->shards_moving;
    bool degraded = found->unhealthy || row->counts[MEMBER_SUSPECT] || row->counts[MEMBER_FAILED];
    found->name.trouble = found->is_guarded || group_is_unavailable(row) ? 2 : degraded;
}

static void look(struct figures_kept *kept, struct rows *rows)
{
    struct groups *groups = kept->all;
    struct arena arena = {0};
    struct apply apply;
    apply_begin(&apply, rows, &arena, 0, 0, 0);
    struct group_sums sums = group_totals(&apply).sums;
    pthread_mutex_lock(&kept->mutex);
    groups->sums = sums;
    by_state(groups->sums.counts, groups->sums.draining, groups->members);
    pthread_mutex_unlock(&kept->mutex);
    arena_free(&arena);
}

/* --- showing --- */

#define ALL(member) .offset = offsetof(struct groups, member)
static const struct figure all[] = {
    {"members", "Members of all groups, by state.", ALL(members), .count = STATES, .label = "state",
     .values = state_names},
    {"groups", "Groups that have members.", ALL(sums.groups)},
    {"groups_guarded", "Groups whose mass-failure guard is active.", ALL(sums.guarded_groups)},
    {"members_guarded", "Members that have missed their TTL but are kept suspect by a mass-failure guard.",
     ALL(sums.guarded)},
    {"members_ejected", "Members that are ejected because their callers reported failures.",
     ALL(sums.ejected)},
    {"members_half_open", "Ejected members that are being picked again on trial (half-open).",
     ALL(sums.half_open)},
    {"heartbeats_total", "Heartbeats of group members that this node has processed as leader.",
     .offset = offsetof(struct node_view, heartbeats), FIGURE_OF_NODE},
    {"member_events_total", "Member and guard events of all groups that this node has applied, by type.",
     ALL(events), .count = GROUP_EVENTS, .label = "event", .events = group_events, .sparse = true},
    {0},
};

#define OF(member) .offset = offsetof(struct group_counts, member)
static const struct figure each[] = {
    {"group_members",
     "Members of the group, by state. Unavailable and guarded groups are listed first, then those with "
     "unhealthy, suspect or failed members, and the largest and busiest.",
     OF(members), .count = STATES, .label = "state", .values = state_names},
    {"group_guarded", "1 while the group's mass-failure guard is active; otherwise 0.", OF(is_guarded)},
    {"group_members_guarded", "Members of the group that its mass-failure guard keeps suspect.", OF(guarded)},
    {"group_members_ejected",
     "Members of the group that are ejected because their callers reported failures.", OF(ejected)},
    {"group_members_eligible", "Members of the group that can receive work.", OF(eligible)},
    {"group_members_unhealthy",
     "Alive members of the group that report the health fail, are ejected or are half-open.", OF(unhealthy)},
    {"group_shards_free", "Shards of the group that have no owner.", OF(shards_free)},
    {"group_shards_moving", "Shards of the group that their owners have been asked to release.",
     OF(shards_moving)},
    {"group_events_total", "Member and guard events of the group that this node has applied, by type.",
     OF(events), .count = GROUP_EVENTS, .label = "event", .events = group_events, .sparse = true},
    {0},
};

const struct figures_kind group_figures = {
    .primitive = GROUP_CODE,
    .label = "group",
    .size = sizeof(struct group_counts),
    .all_size = sizeof(struct groups),
    .shown = SHOWN,
    .each = each,
    .all = all,
    .count = count,
    .rows = KEY_GROUP,
    .scan_step = STEP,
    .read = read_group,
    .look = look,
};
