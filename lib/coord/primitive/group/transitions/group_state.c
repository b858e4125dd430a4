#include "coord/primitive/group/transitions/group_state.h"

#include "base/check.h"
#include "coord/level.h"
#include "coord/primitive/group/rows/group_past.h"
#include "coord/primitive/group/rows/group_tags.h"
#include "coord/primitive/group/rows/member_condition.h"
#include "coord/primitive/group/rows/member_row.h"
#include "coord/primitive/group/transitions/group_event.h"
#include "coord/primitive/group/transitions/group_forget.h"
#include "coord/primitive/group/transitions/group_guard.h"
#include "coord/primitive/group/transitions/group_leader.h"
#include "coord/primitive/group/transitions/group_shard.h"

enum { PROBATION_MAX_MS = 30 * 60 * 1000 };

/* Closes the breaker because the membership has ended. */
static void group_breaker_forget(struct group *group, struct member *member)
{
    if (member_breaker(member) != BREAKER_CLOSED) member_set_breaker(group, member, 0, 0);
}

static void sooner(uint64_t *timer_ms, uint64_t at_ms)
{
    if (!*timer_ms || at_ms < *timer_ms) *timer_ms = at_ms;
}

static uint64_t next_timer_ms(const struct group *group, const struct member *member)
{
    uint64_t timer_ms = 0, now_ms = group->apply->time_ms;
    if (!member_is_up(member->state)) return member_forget_ms(group, member);
    /* The second case is a probation that has ended but whose timer has not fired yet. */
    if (member_on_probation(member, now_ms) || (member->timer_ms && member->timer_ms == member->probation_ms))
        sooner(&timer_ms, member->probation_ms);
    if (group_breaker_turns_ms(member)) sooner(&timer_ms, group_breaker_turns_ms(member));
    return timer_ms;
}

static struct slice lease_tag(struct group *group, const struct member *member)
{
    return object_tag(group->apply, group->name, GROUP_ATTACHED_MEMBER, member->id);
}

static void depart(struct group *group, struct member *member)
{
    group->row.guarded -= member->guarded;
    member->guarded = false;
    struct key key = member_state_key(group->name, member);
    CHECK(rows_delete(group->apply->rows, key_slice(&key)) && group->row.counts[member->state]);
    group->row.counts[member->state]--;
}

static void arrive(struct group *group, struct member *member, enum member_state state,
                   enum group_event event)
{
    struct apply *apply = group->apply;
    member->state = state;
    member->order = apply->index;
    member->since_ms = apply->time_ms;
    struct key key = member_state_key(group->name, member);
    rows_put(apply->rows, key_slice(&key), slice_of(NULL, 0));
    group->row.counts[state]++;
    group->row.version = apply->index;
    group->changed = true;
    member_set_timer(group, member, next_timer_ms(group, member));
    member_put(group, member);
    group_emit(group, member, event);
}

/* Ending the lease also releases everything else that is attached to it, such as locks and claims. */
static void end_lease(struct group *group, struct member *member, enum end_reason reason)
{
    struct lease_row lease;
    uint64_t gone = member->lease;
    if (!gone) return;
    member->lease = 0;
    lease_detach(group->apply, gone, GROUP_CODE, lease_tag(group, member));
    if (!lease_get_running(group->apply, gone, &lease)) return;
    if (lease.taken)
        lease_release_taken(group->apply, gone);
    else
        lease_end(group->apply, gone, reason);
}

static void put_on_probation(struct group *group, struct member *member)
{
    uint64_t now_ms = group->apply->time_ms, span_ms = group->config.probation_ms;
    member->flaps = member_flaps(member, now_ms);
    uint64_t max_ms = span_ms > PROBATION_MAX_MS ? span_ms : PROBATION_MAX_MS;
    for (uint64_t i = 0; i < member->flaps && span_ms && span_ms < max_ms; i++) span_ms *= 2;
    member->flaps++;
    member->flap_ms = now_ms;
    member->probation_ms = !span_ms ? 0 : now_ms + (span_ms < max_ms ? span_ms : max_ms);
}

void group_refresh(struct group *group)
{
    group_guard_look(group);
    group_leader_refresh(group);
    group_shards_look(group);
}

void member_begin(struct group *group, struct member *member, enum member_reason reason,
                  enum member_health health, bool resumes)
{
    struct apply *apply = group->apply;
    bool failed = member->state == MEMBER_FAILED;
    member_remember(group, member, MEMBER_ALIVE, reason);
    if (member_is_up(member->state)) {
        if (rule_holds(apply, RULE_SHARDS_INHERITED) && !lease_is_taken(apply, member->lease))
            group_shards_pass_on(group, member);
        else
            group_shards_let_go(group, member);
    }
    if (member->state) depart(group, member);
    end_lease(group, member, END_TRANSFERRED);
    if (failed && !resumes) put_on_probation(group, member);
    member->token = apply->index;
    member->joined_ms = apply->time_ms;
    member->draining = member->draining && (resumes || member->sticky);
    member->health = health;
    member->starting = health == HEALTH_FAIL && rule_holds(apply, RULE_MEMBERS_RANKED);
    member->stalled = false;
    group_breaker_forget(group, member);
    member->lease = lease_start(apply, LEASE_MEMBER, member->ttl_ms, member->id, slice_of(NULL, 0));
    lease_attach(apply, member->lease, GROUP_CODE, lease_tag(group, member));
    arrive(group, member, MEMBER_ALIVE, failed ? GROUP_RECOVERED : GROUP_JOINED);
    if (failed) group_shards_return(group, member);
    group_refresh(group);
}

static enum group_event event_of(enum member_state state)
{
    switch (state) {
    case MEMBER_ALIVE:
        return GROUP_CLEARED;
    case MEMBER_SUSPECT:
        return GROUP_SUSPECTED;
    case MEMBER_FAILED:
        return GROUP_FAILED;
    case MEMBER_LEFT:
        break;
    }
    return GROUP_LEFT;
}

void member_enter(struct group *group, struct member *member, enum member_state state,
                  enum member_reason reason)
{
    member_remember(group, member, state, reason);
    depart(group, member);
    if (state == MEMBER_SUSPECT && reason == MEMBER_EXPIRED) {
        member->guarded = true;
        group->row.guarded++;
    }
    if (!member_is_up(state)) {
        if (!rule_holds(group->apply, RULE_DRAINS_KEPT)) member->draining = false;
        member->caller = NULL;
        group_breaker_forget(group, member);
        end_lease(group, member, state == MEMBER_LEFT ? END_RELEASED : END_EXPIRED);
    }
    arrive(group, member, state, event_of(state));
    if (!member_is_up(state)) group_shards_let_go(group, member);
    group_refresh(group);
}

void member_store(struct group *group, struct member *member, enum group_event event)
{
    group->row.version = group->apply->index;
    group->changed = true;
    member_set_timer(group, member, next_timer_ms(group, member));
    member_put(group, member);
    group_emit(group, member, event);
    group_refresh(group);
}

void member_set_drain(struct group *group, struct member *member, bool draining, uint64_t sticky)
{
    if (member->draining == draining && member->sticky == sticky) return;
    struct key before = member_state_key(group->name, member);
    member->draining = draining;
    member->sticky = sticky;
    if (!draining) group->row.drained = 0;
    member_store(group, member, draining ? GROUP_DRAINING : GROUP_UPDATED);
    if (member_is_up(member->state)) return;
    struct key after = member_state_key(group->name, member);
    CHECK(rows_delete(group->apply->rows, key_slice(&before)));
    rows_put(group->apply->rows, key_slice(&after), slice_of(NULL, 0));
    group_forget_refresh(group);
}

void member_set_health(struct group *group, struct member *member, uint64_t health)
{
    bool ranked = rule_holds(group->apply, RULE_MEMBERS_RANKED), stalled = ranked && health == HEALTH_STALLED;
    if (stalled) health = HEALTH_FAIL;
    if (health < HEALTH_PASS || health > HEALTH_FAIL) return;
    if (health == member->health && stalled == member->stalled) return;
    member->health = health;
    member->stalled = stalled;
    if (ranked && health != HEALTH_FAIL) {
        member->starting = false;
        /* The search for a leader may have skipped this member. */
        if (!member->draining && member->order < group->row.drained) group->row.drained = member->order;
    }
    member_store(group, member, GROUP_HEALTH);
}
