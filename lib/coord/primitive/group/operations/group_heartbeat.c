#include "coord/primitive/group/operations/group_heartbeat.h"

#include "base/check.h"
#include "coord/level.h"
#include "coord/primitive/group/contract/group_arguments.h"
#include "coord/primitive/group/contract/group_results.h"
#include "coord/primitive/group/operations/group_response.h"
#include "coord/primitive/group/rows/broadcast_row.h"
#include "coord/primitive/group/rows/group_formers.h"
#include "coord/primitive/group/rows/group_row.h"
#include "coord/primitive/group/rows/group_totals.h"
#include "coord/primitive/group/rows/member_condition.h"
#include "coord/primitive/group/rows/member_row.h"
#include "coord/primitive/group/rows/rendezvous.h"

enum { HEARTBEAT_MIN_MS = 100, BEATS_PER_TTL = 3, BEATS_PER_SECOND = 20000, HEARTBEAT_MS_MAX = 60000 };

uint64_t group_heartbeat_ms(const struct member *member, uint64_t up)
{
    uint64_t asked_ms = member->ttl_ms / BEATS_PER_TTL, most_ms = member->ttl_ms * 2 / 5;
    uint64_t raised_ms = up * 1000 / BEATS_PER_SECOND;
    if (raised_ms <= asked_ms) return asked_ms;
    uint64_t jitter = group_draw(member->id, slice_of(&member->token, sizeof member->token)) % 401;
    raised_ms = raised_ms * (800 + jitter) / 1000;
    if (raised_ms < asked_ms) return asked_ms;
    return raised_ms < most_ms ? raised_ms : most_ms;
}

uint64_t group_asks_in_ms(const struct group *group, const struct member *member, uint64_t up)
{
    uint64_t asked_ms = group_heartbeat_ms(member, up), most_ms = group->config.suspect_ms / 2;
    if (!most_ms || most_ms >= asked_ms || !rule_holds(group->apply, RULE_HEARD_IN_TIME)) return asked_ms;
    return most_ms > HEARTBEAT_MIN_MS ? most_ms : HEARTBEAT_MIN_MS;
}

/* An item with an invalid field still renews the membership, and its previous report remains. */
static void renew(struct apply *apply, const struct group_beat_args *args, uint64_t lease)
{
    if (args->complaint.size) {
        apply_renews(apply, lease);
        return;
    }
    struct heartbeat_note note = {.said = true,
                                  .load = args->load,
                                  .inflight = args->inflight,
                                  .capacity = args->capacity,
                                  .health = args->health,
                                  .stalled = args->stalled,
                                  .health_reason = args->health_reason,
                                  .metrics = args->metrics};
    uint8_t room[256];
    struct buffer bytes = BUFFER_ON(room);
    record_encode_at(&heartbeat_note_record, &note, apply->level, &bytes); /* The leader may be older. */
    apply_renews_noting(apply, lease, arena_copy(apply->arena, buffer_slice(&bytes)));
    buffer_free(&bytes);
}

/* --- a single heartbeat --- */

void group_beat_renews(struct apply *apply, const void *arguments)
{
    const struct group_beat_args *args = arguments;
    struct group group;
    struct member member;
    group_load(&group, apply, args->group);
    if (group_member_holds(&group, args->id, args->token, &member)) renew(apply, args, member.lease);
}

/* Returns the token of the leadership that the member has or must give up, or 0. */
static uint64_t leader_token(const struct group *group, const struct member *member)
{
    const struct group_row *row = &group->row;
    if (slice_equal(row->leader, member->id)) return row->leader_token;
    return slice_equal(row->former, member->id) ? row->former_token : 0;
}

void group_beat_renewed(struct apply *apply, const void *arguments, const struct renewal *renewals,
                        size_t count)
{
    const struct group_beat_args *args = arguments;
    struct group group;
    struct member member;
    CHECK(count == 1);
    group_load(&group, apply, args->group);
    if (!group_member_holds(&group, args->id, args->token, &member)) return;
    if (!renewals[0].renewed) {
        group_refuse(&group, &member, OUTCOME_MEMBER_GONE, slice_of(NULL, 0));
        return;
    }
    struct group_beaten *result = arena_alloc(apply->arena, sizeof *result);
    struct member_totals member_totals = group_totals(apply);
    *result = (struct group_beaten){
        .group = args->group,
        .id = args->id,
        .token = member.token,
        .state = member_shown(&member, apply->time_ms),
        .lease = member.lease,
        .heartbeat_ms = group_asks_in_ms(&group, &member, member_totals_up(&member_totals)),
        .version = group.row.version,
        .draining = member.draining,
        .leads = slice_equal(group.row.leader, member.id),
        .leader_token = leader_token(&group, &member),
        .cluster_level = group_level_shown(apply),
        .broadcasts = group.row.broadcasts ? group_broadcasts_open(&group, &member) : 0};
    apply_answer(apply, OUTCOME_OK, &group_beaten_record, result);
}

/* --- a batch --- */

static bool names_member(const struct group_beat_args *args)
{
    return args->group.size && args->id.size && args->token;
}

/* Returns OUTCOME_OK if the membership may be renewed. A batch has thousands of items, so this reads only
 * the member's row. */
static enum outcome find_member(struct apply *apply, const struct group_beat_args *args,
                                struct member *member)
{
    if (!names_member(args) || !member_brief(apply, args->group, args->id, member))
        return OUTCOME_MEMBER_UNKNOWN;
    if (!member->lease) return OUTCOME_MEMBER_GONE;
    if (member->token != args->token) return OUTCOME_MEMBER_FENCED;
    return lease_belongs(apply, member->lease) ? OUTCOME_OK : OUTCOME_FORBIDDEN;
}

void group_beats_renew(struct apply *apply, const void *arguments)
{
    const struct group_beats_args *args = arguments;
    const struct group_beat_args *heartbeats = args->members.items;
    struct member member;
    for (size_t i = 0; i < args->members.count; i++) {
        enum outcome outcome = find_member(apply, &heartbeats[i], &member);
        if (outcome == OUTCOME_OK)
            renew(apply, &heartbeats[i], member.lease);
        else
            apply_renews(apply, 0); /* Lease 0 is never renewed, so the item is reported as gone. */
        apply->renewals[i].outcome = outcome;
        apply->renewals[i].ttl_ms = outcome == OUTCOME_OK ? member.ttl_ms : 0;
    }
}

void group_beats_renewed(struct apply *apply, const void *arguments, const struct renewal *renewals,
                         size_t count)
{
    const struct group_beats_args *args = arguments;
    const struct group_beat_args *heartbeats = args->members.items;
    size_t ended = 0, odd = 0;
    for (size_t i = 0; i < count; i++) {
        ended += !renewals[i].renewed;
        odd += heartbeats[i].complaint.size > 0;
    }
    struct group_beats_result *result = arena_alloc(apply->arena, sizeof *result);
    struct group_beat_ok *ok = arena_alloc(apply->arena, count * sizeof *ok);
    struct group_beat_gone *gone = arena_alloc(apply->arena, ended * sizeof *gone);
    struct group_beat_refused *refused = arena_alloc(apply->arena, odd * sizeof *refused);
    *result = (struct group_beats_result){{ok, 0}, {gone, 0}, {refused, 0}, HEARTBEAT_MS_MAX};
    struct member_totals member_totals = group_totals(apply);
    uint64_t up = member_totals_up(&member_totals);
    struct group group = {0}; /* Consecutive items often belong to one group. */
    struct member member = {0};
    bool has_formers = false;
    for (size_t i = 0; i < count; i++) {
        if (heartbeats[i].complaint.size)
            refused[result->refused.count++] =
                (struct group_beat_refused){heartbeats[i].group, heartbeats[i].id, heartbeats[i].complaint};
        if (heartbeats[i].complaint.size && !names_member(&heartbeats[i])) continue;
        member.id = heartbeats[i].id;
        member.token = heartbeats[i].token;
        member.ttl_ms = renewals[i].ttl_ms;
        enum outcome outcome = renewals[i].outcome;
        if (outcome == OUTCOME_OK && !renewals[i].renewed) outcome = OUTCOME_MEMBER_GONE;
        if (outcome == OUTCOME_OK && (!group.apply || !slice_equal(group.name, heartbeats[i].group))) {
            group_load(&group, apply, heartbeats[i].group);
            has_formers = former_exists(apply, group_formers(apply, group.name, FORMER_MEMBER));
        }
        /* The lease of a membership that has just been taken away is still running. */
        if (outcome == OUTCOME_OK && has_formers)
            outcome = find_member(apply, &heartbeats[i], &(struct member){0});
        if (outcome == OUTCOME_OK) {
            uint64_t heartbeat_ms = group_asks_in_ms(&group, &member, up);
            if (heartbeat_ms < result->heartbeat_ms) result->heartbeat_ms = heartbeat_ms;
            ok[result->ok.count++] =
                (struct group_beat_ok){heartbeats[i].group, heartbeats[i].id, member.ttl_ms};
        } else {
            gone[result->gone.count++] = (struct group_beat_gone){heartbeats[i].group, heartbeats[i].id,
                                                                  slice_text(outcome_facts(outcome)->code)};
        }
    }
    apply_answer(apply, OUTCOME_OK, &group_beats_result_record, result);
}
