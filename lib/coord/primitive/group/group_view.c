/* Groups and members as they are shown. */
#include "base/check.h"
#include "coord/coord.h"
#include "coord/level.h"
#include "coord/primitive/group/member_load.h"
#include "coord/object/page.h"
#include "coord/watch/watch.h"

/* --- groups --- */

struct view {
    struct slice group;
    struct group_row row;
    const struct group_config *config;
    uint64_t eligible, unhealthy;
};
static const struct field view_fields[] = {
    FIELD(1, NAME, view, group, "group", .about = "Name of the group."),
    FIELD(2, UINT, view, row.counts[MEMBER_ALIVE], "alive",
          .about = "Number of alive members, including those that are recovered or draining."),
    FIELD(3, UINT, view, row.counts[MEMBER_SUSPECT], "suspect", .about = "Number of suspect members."),
    FIELD(4, UINT, view, row.counts[MEMBER_FAILED], "failed",
          .about = "Number of failed members that are still listed."),
    FIELD(5, UINT, view, row.counts[MEMBER_LEFT], "left",
          .about = "Number of members that have left and are still listed."),
    FIELD(6, TEXT, view, row.leader, "leader", .flags = FIELD_NULL,
          .about = "ID of the group leader, or null if there is none."),
    FIELD(7, UINT, view, row.leader_token, "leader_token", .flags = FIELD_NULL,
          .about = "Fencing token of the group leader, which increases with each new leader."),
    FIELD(8, UINT, view, row.guarded, "guarded",
          .about =
              "Number of members whose TTL has expired and that the mass-failure guard is keeping suspect."),
    FIELD(9, TIME, view, row.guarded_ms, "guarded_since",
          .about = "Time at which the mass-failure guard became active, or null if it is not active."),
    FIELD(10, RECORD, view, config, "config", .record = &group_config_record,
          .about = "Settings of the group."),
    FIELD(11, TIME, view, row.created_ms, "created", .about = "Time at which the group was created."),
    FIELD(12, UINT, view, row.version, "version",
          .about = "Revision of the last change to the group's members or settings."),
    FIELD(13, UINT, view, row.revision, "revision", .about = "Revision of the last change to the group."),
    FIELD(14, UINT, view, row.ejected, "ejected",
          .about = "Number of members that are ejected because calls to them failed."),
    FIELD(15, UINT, view, row.half_open, "half_open",
          .about = "Number of members whose ejection has ended and that receive only probes."),
    FIELD(16, CHOICE, view, row.guard_cause, "guarded_for", .choices = guard_cause_choices,
          .about = "Which mass-failure guard is active: that of this group, or the one across all groups."),
    FIELD(17, TEXT, view, row.former, "former_leader", .flags = FIELD_NULL, .level = 2,
          .about = "ID of the member that must stop leading before the next leader starts, or null if there "
                   "is none."),
    FIELD(18, UINT, view, eligible, "eligible", .level = 6,
          .about = "Number of members that can be picked and can receive shards."),
    FIELD(19, UINT, view, unhealthy, "unhealthy", .level = 7,
          .about = "Number of alive members that have the health `fail`, are ejected or are half-open. "
                   "Draining members do not count."),
};
const struct record group_view_record = RECORD("group", view, view_fields);

static struct view view_of(struct group *group)
{
    struct group_config *config = arena_alloc(group->apply->arena, sizeof *config);
    *config = group->config;
    struct view view = {.group = group->name, .row = group->row, .config = config};
    view.eligible = group_eligible(&group->row);
    if (rule_holds(group->apply, RULE_MEMBERS_RANKED)) view.unhealthy = group_unhealthy(&group->row);
    if (!view.row.leader.size) view.row.leader_token = 0;
    return view;
}

const void *group_view_of(struct group *group)
{
    struct view *view = arena_alloc(group->apply->arena, sizeof *view);
    *view = view_of(group);
    return view;
}

void group_get(struct apply *apply, const void *arguments)
{
    const struct group_name_args *args = arguments;
    struct group group;
    if (group_require(&group, apply, args->group))
        apply_answer(apply, OUTCOME_OK, &group_view_record, group_view_of(&group));
}

const struct record group_list_args_record = PAGE_ARGS("group_list_args");

static const struct field list_fields[] = {
    PAGE_FIELDS("groups", group_view_record, "The groups, ordered by name.")};
const struct record group_list_record = RECORD("groups", page, list_fields);

void group_list(struct apply *apply, const void *arguments)
{
    struct page *page = page_new(apply, arguments, key_of(KEY_GROUP), sizeof(struct view));
    struct view *views = page->items.items;
    struct group group;
    struct slice name;
    while (page_next(page, &name)) {
        group_load(&group, apply, name);
        if (group.exists) views[page->items.count++] = view_of(&group);
    }
    apply_answer(apply, OUTCOME_OK, &group_list_record, page);
}

/* --- members --- */

static const struct field calls_fields[] = {
    FIELD(1, UINT, calls_view, picked, "picked", .about = "Number of times the member was picked."),
    FIELD(2, UINT, calls_view, ok, "ok", .about = "Number of successful calls that clients reported."),
    FIELD(3, UINT, calls_view, failed, "failed", .about = "Number of failed calls that clients reported."),
    FIELD(4, UINT, calls_view, slow, "slow", .about = "Number of calls that clients reported as too slow."),
};
const struct record member_calls_record = RECORD("group_member_calls", calls_view, calls_fields);

struct member_view {
    struct member member;
    struct { /* From the member's latest heartbeat. */
        uint64_t load, inflight, capacity, reported_ms;
        struct slice metrics, health_reason;
    } said;
    uint64_t state, expires_in_ms, probation_ms, flaps, breaker;
    bool eligible, leads, sticky;
    const struct calls_view *calls;
};
static const struct field member_fields[] = {
    FIELD(1, NAME, member_view, member.id, "id", .about = "ID of the member."),
    FIELD(2, CHOICE, member_view, state, "state", .choices = member_shown_choices,
          .about = "Current state of the member. `recovered` means that it is alive but on probation after a "
                   "failure."),
    FIELD(3, TEXT, member_view, member.address, "address", .flags = FIELD_NULL,
          .about = "Address at which the member can be reached."),
    FIELD(4, UINT, member_view, member.weight, "weight",
          .about = "Weight of the member, which determines its share of picks, keys and shards."),
    FIELD(5, TEXT, member_view, member.zone, "zone", .flags = FIELD_NULL,
          .about = "Zone in which the member runs."),
    FIELD(6, TEXT, member_view, member.version, "version", .flags = FIELD_NULL,
          .about = "Version of the software that the member runs."),
    FIELD(7, TEXTS, member_view, member.tags, "tags", .about = "Tags of the member."),
    FIELD(8, JSON, member_view, member.meta, "meta",
          .about = "JSON value that the member provided when it joined."),
    FIELD(9, UINT, member_view, said.load, "load", .flags = FIELD_FRACTION,
          .about = "Load that the member reported in its latest heartbeat."),
    FIELD(10, CHOICE, member_view, member.health, "health", .choices = member_health_choices,
          .about = "Effective health of the member, after the `rise` and `fall` thresholds."),
    FIELD(11, UINT, member_view, said.inflight, "inflight", .flags = FIELD_FRACTION,
          .about = "Number of requests in flight that the member reported in its latest heartbeat."),
    FIELD(12, UINT, member_view, said.capacity, "capacity", .flags = FIELD_FRACTION,
          .about = "Capacity that the member reported in its latest heartbeat."),
    FIELD(13, JSON, member_view, said.metrics, "metrics",
          .about = "Metrics that the member reported in its latest heartbeat."),
    FIELD(14, TIME, member_view, said.reported_ms, "as_of",
          .about = "Time of the latest heartbeat, or null if the current Raft leader has received none."),
    FIELD(15, UINT, member_view, member.token, "token",
          .about = "Fencing token of the membership, as returned by the join."),
    FIELD(16, LEASE, member_view, member.lease, "lease",
          .about = "Lease of the membership, or null if the membership has ended."),
    FIELD(17, REMAINING, member_view, expires_in_ms, "expires_in_ms",
          .about = "Milliseconds until the membership expires without another heartbeat."),
    FIELD(18, UINT, member_view, member.ttl_ms, "ttl_ms",
          .about = "Milliseconds without a heartbeat after which the member fails."),
    FIELD(19, TIME, member_view, member.joined_ms, "joined",
          .about = "Time at which the current membership started."),
    FIELD(20, TIME, member_view, member.since_ms, "since",
          .about = "Time at which the member entered its current state."),
    FIELD(21, BOOL, member_view, eligible, "eligible",
          .about = "Whether the member can receive work: it is alive, not draining, its "
                   "health is not `fail`, and its circuit breaker is closed. A member on probation is "
                   "eligible only if no other member is."),
    FIELD(22, BOOL, member_view, member.guarded, "guarded",
          .about = "Whether the member's TTL has expired and the mass-failure guard is keeping it suspect."),
    FIELD(23, BOOL, member_view, leads, "leads", .about = "Whether the member is the group leader."),
    FIELD(24, TIME, member_view, probation_ms, "probation_until",
          .about = "Time at which the member's probation ends, or null if it is not on probation."),
    FIELD(25, TIME, member_view, member.ejected_ms, "ejected_until",
          .about = "Time at which the member's ejection ends, or null if it is not ejected."),
    FIELD(26, UINT, member_view, flaps, "flaps",
          .about = "Number of recent failures after which the member has restarted."),
    FIELD(27, CHOICE, member_view, breaker, "breaker", .choices = member_breaker_choices,
          .about = "State of the member's circuit breaker: `open` while it is ejected, and `half_open` while "
                   "it receives only probes."),
    FIELD(28, TIME, member_view, member.half_open_ms, "half_open_until",
          .about =
              "Time at which the half-open state ends, or null if the circuit breaker is not half-open."),
    FIELD(29, RECORD, member_view, calls, "calls", .level = 3, .record = &member_calls_record,
          .about = "Picks and reported calls since the member joined or the Raft leader changed. It is null "
                   "if the responding node does not have them."),
    FIELD(30, BOOL, member_view, sticky, "sticky", .level = 7,
          .about = "Whether the member has a drain that outlasts restarts."),
    FIELD(31, BOOL, member_view, member.starting, "starting", .level = 7,
          .about = "Whether the member has not been healthy since it joined, so that it receives no work."),
    FIELD(32, TEXT, member_view, said.health_reason, "health_reason", .flags = FIELD_NULL, .level = 8,
          .about = "Reason that the member gave with its latest health report, or null if it gave none."),
};
const struct record member_view_record = RECORD("group_member", member_view, member_fields);

static struct member_view view_member(const struct group *group, const struct member *member)
{
    const struct heartbeats *heartbeats = group->apply->heartbeats;
    const struct member_status *said =
        heartbeats ? heartbeats_status(heartbeats, group->name, member->id) : NULL;
    uint64_t now_ms = group->apply->time_ms;
    struct member_view view = {.member = *member,
                               .state = member_shown(member, now_ms),
                               .expires_in_ms = member->lease,
                               .probation_ms = member_on_probation(member, now_ms) ? member->probation_ms : 0,
                               .flaps = member_flaps(member, now_ms),
                               .breaker = member_breaker(member),
                               .eligible = member_may_work(group, member),
                               .sticky = member->sticky != 0,
                               .leads = group->row.leader.size && slice_equal(group->row.leader, member->id)};
    if (said && said->token == member->token) {
        struct calls_view *calls = arena_alloc(group->apply->arena, sizeof *calls);
        *calls =
            (struct calls_view){said->calls.picked, said->calls.ok, said->calls.failed, said->calls.slow};
        view.said.load = said->load;
        view.said.inflight = said->inflight;
        view.said.capacity = said->capacity;
        view.said.reported_ms = said->reported_ms;
        view.said.metrics = said->metrics;
        view.said.health_reason = said->health_reason;
        view.calls = calls;
    }
    return view;
}

const void *member_view_unreported(const struct group *group, const struct member *member)
{
    static const struct calls_view no_calls;
    struct member_view *view = arena_alloc(group->apply->arena, sizeof *view);
    *view = view_member(group, member);
    view->expires_in_ms = member->lease ? member->ttl_ms : RECORD_UNKNOWN;
    view->calls = &no_calls;
    return view;
}

void group_get_member(struct apply *apply, const void *arguments)
{
    const struct group_member_args *args = arguments;
    struct group group;
    struct member member;
    if (!group_require(&group, apply, args->group)) return;
    if (!member_find(&group, args->id, &member)) {
        group_refuse(&group, &(struct member){.id = args->id}, OUTCOME_MEMBER_UNKNOWN, slice_of(NULL, 0));
    } else {
        struct member_view *view = arena_alloc(apply->arena, sizeof *view);
        *view = view_member(&group, &member);
        apply_answer(apply, OUTCOME_OK, &member_view_record, view);
    }
}

struct members_args {
    struct page_args page;
    struct slice group;
    struct member_filter filter;
    uint64_t state, breaker;
    bool eligible, serving;
};
static const struct field members_args_fields[] = {
    FIELD(1, NAME, members_args, group, "group", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the group."),
    FIELD(2, CHOICE, members_args, state, "state", .choices = member_shown_choices,
          .about = "List only the members in this state."),
    FIELD(3, TEXT, members_args, filter.zone, "zone", .max = 64,
          .about = "List only the members in this zone."),
    FIELD(4, TEXT, members_args, filter.tag, "tag", .max = 255,
          .about = "List only the members that have this tag."),
    FIELD(5, BOOL, members_args, eligible, "eligible",
          .about = "List only the members that can receive work."),
    PAGE_LIMIT(6, "Maximum number of items to return."),
    PAGE_CURSOR(7, GROUP_ID_MAX),
    FIELD(8, CHOICE, members_args, breaker, "breaker", .choices = member_breaker_choices,
          .about = "List only the members whose circuit breaker is in this state."),
    MEMBER_VERSION_FIELD(9, members_args),
    FIELD(10, BOOL, members_args, serving, "serving", .level = 7,
          .about =
              "List only the members that should receive traffic now, among those that match `zone`, `tag` "
              "and `version`. Like `group.pick`, this takes standbys and panic mode into account."),
};
const struct record member_list_args_record = RECORD("group_members_args", members_args, members_args_fields);

struct members {
    struct page page;
    struct slice group;
    uint64_t version;
};
static const struct field members_fields[] = {
    FIELD(1, NAME, members, group, "group", .about = "Name of the group."),
    PAGE_ITEMS(2, "members", member_view_record, "The members, ordered by ID."),
    PAGE_END(3),
    FIELD(4, UINT, members, version, "version",
          .about = "Revision of the last change to the group's members or settings."),
    PAGE_REVISION(5),
};
const struct record member_list_record = RECORD("group_members", members, members_fields);

static bool is_wanted(const struct group *group, const struct members_args *args, const struct member *member)
{
    if (args->state && member_shown(member, group->apply->time_ms) != args->state) return false;
    if (args->breaker && member_breaker(member) != args->breaker) return false;
    return member_filter_matches(&args->filter, member) &&
           (!args->eligible || member_may_work(group, member));
}

static unsigned serving_standings(const struct group *group, const struct member_filter *filter)
{
    const struct member_list *all = heartbeats_members(group->apply->heartbeats, group->name);
    struct member_list matching = member_filter_apply(filter, all, group->apply->arena);
    struct census census = member_list_census(&matching);
    return census_serving(&census, group->config.panic_percent);
}

static bool has_standing(const struct group *group, struct slice id, unsigned standings)
{
    const struct member_status *status = heartbeats_status(group->apply->heartbeats, group->name, id);
    return status && (standings & standing_bit(status->standing));
}

/* Members differ in size, so a page also ends when the next member might not fit into the result. */
enum { MEMBERS_PAGE_BYTES = FORWARDED_RESULT_MAX - 64 * 1024 };

/* Returns an upper bound on the encoded size of the view. */
static size_t size_of(const struct member_view *view)
{
    enum { NUMBERS_BYTES = 384, TAG_BYTES = 2 };
    const struct member *member = &view->member;
    const struct slice *tags = member->tags.items;
    size_t size = NUMBERS_BYTES + member->id.size + member->address.size + member->zone.size +
                  member->version.size + member->meta.size + view->said.metrics.size;
    for (size_t i = 0; i < member->tags.count; i++) size += TAG_BYTES + tags[i].size;
    return size;
}

void group_members(struct apply *apply, const void *arguments)
{
    const struct members_args *args = arguments;
    struct group group;
    struct member member;
    struct slice id;
    if (!group_require(&group, apply, args->group)) return;
    if (args->serving && !apply->heartbeats) {
        group_refuse(&group, NULL, OUTCOME_SENSELESS,
                     SLICE("only the Raft leader can list the serving members; omit consistency=stale"));
        return;
    }
    unsigned serving = args->serving ? serving_standings(&group, &args->filter) : 0;
    struct members *members = arena_alloc(apply->arena, sizeof *members);
    *members = (struct members){
        .page = *page_new(apply, &args->page, key_named(KEY_MEMBER, args->group), sizeof(struct member_view)),
        .group = args->group,
        .version = group.row.version};
    struct page *page = &members->page;
    struct member_view *views = page->items.items;
    for (size_t bytes = 0; page_next(page, &id);) {
        if (args->serving && !has_standing(&group, id, serving)) continue;
        if (!member_find(&group, id, &member) || !is_wanted(&group, args, &member)) continue;
        views[page->items.count] = view_member(&group, &member);
        bytes += size_of(&views[page->items.count++]);
        if (bytes > MEMBERS_PAGE_BYTES) page->limit = page->items.count;
    }
    apply_answer(apply, OUTCOME_OK, &member_list_record, members);
}
