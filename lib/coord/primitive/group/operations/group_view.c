#include "coord/primitive/group/operations/group_view.h"

#include "coord/coord.h"
#include "coord/level.h"
#include "coord/object/page.h"
#include "coord/primitive/group/contract/group_arguments.h"
#include "coord/primitive/group/contract/group_views.h"
#include "coord/primitive/group/operations/group_response.h"
#include "coord/primitive/group/operations/member_search.h"
#include "coord/primitive/group/rows/group_formers.h"
#include "coord/primitive/group/rows/group_row.h"
#include "coord/primitive/group/rows/heartbeats_members.h"
#include "coord/primitive/group/rows/heartbeats_state.h"
#include "coord/primitive/group/rows/member_condition.h"
#include "coord/primitive/group/rows/member_filter.h"
#include "coord/primitive/group/rows/member_list.h"
#include "coord/primitive/group/rows/member_row.h"
#include "coord/primitive/group/rows/ranking.h"

/* --- groups --- */

static uint64_t leader_wait(const struct group *group)
{
    if (group->row.leader.size || group->apply->level < FORMER_LEVEL) return 0;
    uint64_t taken = group_former_wait(group, FORMER_LEADER);
    return taken ? taken : group->row.former_lease;
}

static struct group_view view_of(struct group *group)
{
    struct group_config *config = arena_alloc(group->apply->arena, sizeof *config);
    *config = group->config;
    struct group_view view = {.group = group->name, .row = group->row, .config = config};
    view.eligible = group_eligible(&group->row);
    if (rule_holds(group->apply, RULE_MEMBERS_RANKED)) view.unhealthy = group_unhealthy(&group->row);
    view.former_wait = leader_wait(group);
    if (!view.row.leader.size) view.row.leader_token = 0;
    return view;
}

const void *group_view_of(struct group *group)
{
    struct group_view *view = arena_alloc(group->apply->arena, sizeof *view);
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

void group_list(struct apply *apply, const void *arguments)
{
    struct page *page = page_new(apply, arguments, key_of(KEY_GROUP), sizeof(struct group_view));
    struct group_view *views = page->items.items;
    struct group group;
    struct slice name;
    while (page_next(page, &name)) {
        group_load(&group, apply, name);
        if (group.exists) views[page->items.count++] = view_of(&group);
    }
    apply_answer(apply, OUTCOME_OK, &group_list_record, page);
}

/* --- members --- */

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
    view->member.former_wait = 0;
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

static bool is_wanted(const struct group *group, const struct member_list_args *args,
                      const struct member *member)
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
    const struct member_list_args *args = arguments;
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
    struct member_page *members = arena_alloc(apply->arena, sizeof *members);
    *members = (struct member_page){
        .page = *page_new(apply, &args->page, key_named(KEY_MEMBER, args->group), sizeof(struct member_view)),
        .group = args->group,
        .version = group.row.version};
    struct page *page = &members->page;
    struct member_view *views = page->items.items;
    struct member_search search = member_search_begin(&group, args, page);
    for (size_t bytes = 0; member_search_next(&search, &id);) {
        if (args->serving && !has_standing(&group, id, serving)) continue;
        if (!member_find(&group, id, &member) || !is_wanted(&group, args, &member)) continue;
        views[page->items.count] = view_member(&group, &member);
        bytes += size_of(&views[page->items.count++]);
        if (bytes > MEMBERS_PAGE_BYTES) page->limit = page->items.count;
    }
    apply_answer(apply, OUTCOME_OK, &member_list_record, members);
}
