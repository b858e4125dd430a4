#include "coord/primitive/group/operations/group_join.h"

#include "coord/access/access_later.h"
#include "coord/grant/grant.h"
#include "coord/legacy/details.h"
#include "coord/level.h"
#include "coord/primitive/group/contract/group_arguments.h"
#include "coord/primitive/group/contract/group_results.h"
#include "coord/primitive/group/operations/group_heartbeat.h"
#include "coord/primitive/group/operations/group_response.h"
#include "coord/primitive/group/rows/group_row.h"
#include "coord/primitive/group/rows/group_totals.h"
#include "coord/primitive/group/rows/member_condition.h"
#include "coord/primitive/group/rows/member_row.h"
#include "coord/primitive/group/transitions/group_forget.h"
#include "coord/primitive/group/transitions/group_former.h"
#include "coord/primitive/group/transitions/group_state.h"

/* --- join --- */

static struct group_joined *joined(struct group *group, const struct member *member)
{
    struct group_joined *result = arena_alloc(group->apply->arena, sizeof *result);
    struct member_totals member_totals = group_totals(group->apply);
    *result = (struct group_joined){.group = group->name,
                                    .id = member->id,
                                    .token = member->token,
                                    .lease = member->lease,
                                    .state = member_shown(member, group->apply->time_ms),
                                    .ttl_ms = member->ttl_ms,
                                    .heartbeat_ms =
                                        group_asks_in_ms(group, member, member_totals_up(&member_totals)),
                                    .expires_in_ms = member->lease,
                                    .cluster_level = group_level_shown(group->apply),
                                    .former_wait = member->former_wait};
    return result;
}

const struct grant_kind group_grant_kind = {.token = GRANT_AT(group_joined, token),
                                            .lease = GRANT_AT(group_joined, lease),
                                            .expires_in_ms = GRANT_AT(group_joined, expires_in_ms)};

static void say(struct apply *apply, struct member *member, const struct group_join_args *args)
{
    if (apply->restricted && rule_holds(apply, RULE_RIGHTS_RECHECKED))
        member->caller = access_credential_to_store(apply);
    member->address = args->address;
    member->zone = args->zone;
    member->version = args->version;
    member->meta = args->meta;
    member->tags = args->tags;
    member->weight = args->weight;
}

static void update(struct group *group, struct member *member, const struct group_join_args *args)
{
    if (args->ttl_ms && args->ttl_ms != member->ttl_ms) {
        group_refuse(
            group, member, OUTCOME_SENSELESS,
            slice_text(DETAIL(
                group->apply, OLD_MEMBER_TTL,
                "ttl cannot be changed after joining; to use a different ttl, join again without token")));
        return;
    }
    if (!lease_touch(group->apply, member->lease)) {
        group_refuse(group, member, OUTCOME_MEMBER_GONE, slice_of(NULL, 0));
        return;
    }
    say(group->apply, member, args);
    member_store(group, member, GROUP_UPDATED);
    apply_answer(group->apply, OUTCOME_OK, &group_joined_record, joined(group, member));
}

static uint64_t remembered(const struct group *group)
{
    return group->row.counts[MEMBER_FAILED] + group->row.counts[MEMBER_LEFT];
}

/* Those that are gone do not count, but are forgotten before there are more than max_members of all: those
 * that left first. Two for each that comes, should the limit have been lowered. A sticky drain keeps its place. */
static bool make_room(struct group *group)
{
    uint64_t up = group->row.counts[MEMBER_ALIVE] + group->row.counts[MEMBER_SUSPECT];
    uint64_t most = group->config.max_members;
    if (!rule_holds(group->apply, RULE_GONE_MEMBERS_EVICTED)) return up + remembered(group) < most;
    if (up >= most) return false;
    for (int i = 0; i < 2 && remembered(group) && up + remembered(group) >= most; i++)
        if (!member_forget_oldest(group, MEMBER_LEFT) && !member_forget_oldest(group, MEMBER_FAILED))
            return i > 0;
    return true;
}

static void reject_full(struct group *group)
{
    uint64_t up = group->row.counts[MEMBER_ALIVE] + group->row.counts[MEMBER_SUSPECT];
    struct slice detail = {0};
    if (up < group->config.max_members && rule_holds(group->apply, RULE_DRAINS_KEPT))
        detail = SLICE("members with a sticky drain keep their places; undo a drain, or raise max_members");
    group_refuse(group, NULL, OUTCOME_GROUP_FULL, detail);
}

/* An explicit on_conflict=takeover is a declaration too. */
static uint64_t assumes_dead(const struct group_join_args *args)
{
    bool takes_over = !args->token && args->on_conflict == OBJECT_TAKEOVER && args->explicit_on_conflict;
    return !args->assume_dead && takes_over ? ASSUME_DEAD : args->assume_dead;
}

static void join_anew(struct group *group, struct member *member, bool known,
                      const struct group_join_args *args)
{
    bool alive = known && member->lease;
    if (alive && args->on_conflict == OBJECT_REJECT) {
        group_refuse(group, member, OUTCOME_MEMBER_ALIVE, slice_of(NULL, 0));
    } else if (alive && !lease_is_own(group->apply, member->lease)) {
        return;
    } else if (known && member->token == group->apply->index) {
        group_refuse(group, member, OUTCOME_SENSELESS,
                     slice_text(DETAIL(
                         group->apply, OLD_JOINED_TWICE,
                         "a member can join only once per transaction; remove the repeated group.join")));
    } else if (!known && !make_room(group)) {
        reject_full(group);
    } else {
        bool had_details =
            known && (member->address.size || member->zone.size || member->version.size ||
                      member->meta.size || member->tags.count || member->weight != GROUP_WEIGHT_DEFAULT);
        if (alive && former_must_wait(group->apply, assumes_dead(args)))
            member_take_away(group, member, END_TRANSFERRED);
        if (!known) member->former_wait = member_former_wait(group, args->id);
        member->id = args->id;
        member->ttl_ms = args->ttl_ms ? args->ttl_ms : group->config.ttl_ms;
        member->caller = NULL;
        say(group->apply, member, args);
        member_begin(group, member,
                     alive   ? MEMBER_TAKEN_OVER
                     : known ? MEMBER_REJOINED
                             : MEMBER_JOINED,
                     args->health ? (enum member_health)args->health : HEALTH_PASS, args->resume);
        if (!alive) group_forget_refresh(group); /* the one that went first may be another */
        struct group_joined *result = joined(group, member);
        result->replaced = had_details;
        apply_answer(group->apply, OUTCOME_CREATED, &group_joined_record, result);
    }
}

static bool find_or_forget(struct group *group, struct slice id, struct member *member)
{
    bool known = member_get(group, id, member);
    if (!known || !member_is_forgotten(group, member)) return known;
    member_forget(group, member);
    *member = (struct member){.id = id};
    return false;
}

/* Ends the earlier processes of a member that has just received its response, unless that is an error. */
static void end_wait(struct apply *apply, const struct group_join_args *args)
{
    struct answer *answer = apply->answers.last;
    if (answer->shape != &group_joined_record) return;
    former_processes_end(apply, (struct former_processes){args->group, args->id, .own = true});
    struct group_joined *result = arena_alloc(apply->arena, sizeof *result);
    *result = *(const struct group_joined *)answer->data;
    result->former_wait = former_wait(apply, member_formers(apply, args->group, args->id));
    answer->data = result;
}

bool group_join_starts_lease(const void *arguments)
{
    const struct group_join_args *args = arguments;
    return !args->token;
}

void group_join(struct apply *apply, const void *arguments)
{
    const struct group_join_args *args = arguments;
    struct group group;
    struct member member = {0};
    if (args->token && args->health) {
        apply_invalid(
            apply,
            SLICE("initial_health cannot be combined with token; report health in heartbeats instead"));
        return;
    }
    if (args->token && args->resume) {
        apply_invalid(apply, SLICE("resume cannot be combined with token; omit token to join again"));
        return;
    }
    group_load(&group, apply, args->group);
    if (args->token) {
        if (group_member_holds(&group, args->id, args->token, &member)) update(&group, &member, args);
    } else {
        bool known = find_or_forget(&group, args->id, &member);
        join_anew(&group, &member, known, args);
    }
    group_save(&group);
    if (member.former_wait && former_is_declared_dead(apply, assumes_dead(args))) end_wait(apply, args);
}

/* --- leave --- */

/* Of members of others; else the request is answered. */
static bool may_manage(struct apply *apply, struct slice group, struct slice id)
{
    return access_allows(
        apply, MAY_MANAGE,
        arena_printf(apply->arena, "/groups/%.*s/members/%.*s", SLICE_ARGS(group), SLICE_ARGS(id)));
}

bool group_leave_manages(const void *args)
{
    return ((const struct group_leave_args *)args)->force;
}

static void remove_member(struct group *group, struct member *member, bool waits)
{
    bool failed = member->state == MEMBER_FAILED && rule_holds(group->apply, RULE_FAILED_MEMBERS_REMOVED);
    if (!failed && !member_is_up(member->state)) return;
    if (waits) member_take_away(group, member, END_RELEASED);
    member_enter(group, member, MEMBER_LEFT, MEMBER_REMOVED);
    if (failed) group_forget_refresh(group);
}

static void force_leave(struct group *group, struct member *member, const struct group_leave_args *args)
{
    struct apply *apply = group->apply;
    bool waits = former_must_wait(apply, args->assume_dead);
    if (!waits) former_answer(apply, 0, slice_of(NULL, 0));
    remove_member(group, member, waits);
    group_save(group);
    if (waits)
        former_answer(apply, member->former_wait, slice_of(NULL, 0));
    else
        former_processes_end(apply, (struct former_processes){.group = args->group, .id = args->id});
}

/* A member that is over already has left, if that was its token. */
void group_leave(struct apply *apply, const void *arguments)
{
    const struct group_leave_args *args = arguments;
    struct group group;
    struct member member;
    if (args->force && args->failed) {
        apply_invalid(apply, SLICE("failed cannot be combined with force; pass token, or use group.fail"));
        return;
    }
    /* An earlier process reports in this way that it has stopped. */
    if (!args->force && args->token)
        former_processes_end(apply,
                             (struct former_processes){args->group, args->id, args->token, .own = true});
    group_load(&group, apply, args->group);
    if (!member_find(&group, args->id, &member)) {
        enum outcome outcome = group.exists ? OUTCOME_MEMBER_UNKNOWN : OUTCOME_GROUP_NOT_FOUND;
        group_refuse(&group, &(struct member){.id = args->id}, outcome, slice_of(NULL, 0));
        return;
    }
    if (!args->force && member.token != args->token) {
        group_refuse(&group, &member, OUTCOME_MEMBER_FENCED, slice_of(NULL, 0));
        return;
    }
    if (args->force) {
        if (may_manage(apply, args->group, args->id)) force_leave(&group, &member, args);
        return;
    }
    if (!lease_is_own(apply, member.lease)) return;
    apply_answer(apply, OUTCOME_NOTHING, NULL, NULL);
    if (member_is_up(member.state))
        member_enter(&group, &member, args->failed ? MEMBER_FAILED : MEMBER_LEFT,
                     args->failed ? MEMBER_CRASHED : MEMBER_LEAVES);
    group_save(&group);
}

/* --- drain --- */

bool group_drain_manages(const void *args)
{
    return !((const struct group_drain_args *)args)->token;
}

/* Finds the member, or responds with an error. An operator needs no current membership to change a drain
 * that outlasts memberships. */
static bool find_drained(struct group *group, const struct group_drain_args *args, struct member *member)
{
    uint64_t token = args->token;
    if (!token && !may_manage(group->apply, args->group, args->id)) return false;
    if (!token && member_get(group, args->id, member)) {
        token = member->token;
        bool outlasts =
            args->undo ? member->draining && rule_holds(group->apply, RULE_DRAINS_KEPT) : args->sticky;
        if (outlasts && !member_is_forgotten(group, member) && (!args->if_token || args->if_token == token))
            return true;
    }
    if (!group_member_is(group, args->id, token, member)) return false;
    if (args->if_token && !group_member_is(group, args->id, args->if_token, member)) return false;
    return !args->token || lease_is_own(group->apply, member->lease);
}

static uint64_t sticky_after(const struct group_drain_args *args, const struct member *member)
{
    if (args->undo) return 0;
    if (!args->sticky || member->sticky == STICKY_BY_OPERATOR) return member->sticky;
    return args->token ? STICKY_BY_MEMBER : STICKY_BY_OPERATOR;
}

static void end_probation(struct group *group, struct member *member)
{
    if (!rule_holds(group->apply, RULE_PROBATION_ENDED)) return;
    if (!member_is_up(member->state) || !member_on_probation(member, group->apply->time_ms)) return;
    member->probation_ms = member->flaps = 0;
    member_store(group, member, GROUP_STEADY);
}

void group_drain(struct apply *apply, const void *arguments)
{
    const struct group_drain_args *args = arguments;
    struct group group;
    struct member member;
    group_load(&group, apply, args->group);
    if (!find_drained(&group, args, &member)) return;
    if (args->undo && args->token && member.sticky == STICKY_BY_OPERATOR) {
        group_refuse(&group, &member, OUTCOME_SENSELESS,
                     SLICE("an operator has set a sticky drain; to undo it, omit token"));
        return;
    }
    member_set_drain(&group, &member, !args->undo, sticky_after(args, &member));
    if (args->undo && !args->token) end_probation(&group, &member);
    apply_answer(apply, OUTCOME_OK, &group_joined_record, joined(&group, &member));
    group_save(&group);
}

/* --- an operator knows that it is dead --- */

void group_fail(struct apply *apply, const void *arguments)
{
    const struct group_fail_args *args = arguments;
    struct group group;
    struct member member;
    group_load(&group, apply, args->group);
    bool known = member_find(&group, args->id, &member);
    struct former_processes earlier = {args->group, args->id, args->token, .own = false};
    bool is_selected = known && (!args->token || args->token == member.token);
    if (!(is_selected && member_is_up(member.state)) && former_processes_exist(apply, earlier)) {
        apply_answer(apply, OUTCOME_NOTHING, NULL, NULL);
        former_processes_end(apply, earlier);
        return;
    }
    uint64_t token = args->token || !known ? args->token : member.token;
    if (!(is_selected && member.guarded) && !group_member_is(&group, args->id, token, &member)) return;
    apply_answer(apply, OUTCOME_NOTHING, NULL, NULL);
    member_enter(&group, &member, MEMBER_FAILED, MEMBER_FORCED);
    group_save(&group);
    former_processes_end(apply, earlier);
}
