/* Heartbeats: renewals of the leases of members, alone or thousands at once, with what the members say of
 * themselves for the leader's memory (coord/primitive/group/heartbeats.h). Nothing of them is logged. */
#include "base/check.h"
#include "coord/primitive/group/heartbeats.h"
#include "coord/primitive/group/group.h"

enum { BATCH_MAX = 10000, METRICS_MAX = 1024, REASON_MAX = 1024, HEARTBEAT_MS_MAX = 60000 };

/* --- what a member says --- */

struct heartbeat_args {     /* alone, and in a batch */
    struct slice complaint; /* in a batch: what is wrong with it (FIELD_EACH) */
    struct slice group, id, metrics, health_reason;
    uint64_t token, load, inflight, capacity, health;
    bool stalled;
};
static const struct field heartbeat_fields[] = {
    FIELD(1, NAME, heartbeat_args, group, "group", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the group."),
    FIELD(2, NAME, heartbeat_args, id, "id", .flags = FIELD_REQUIRED, .max = GROUP_ID_MAX,
          .about = "ID of the member."),
    FIELD(3, UINT, heartbeat_args, token, "token", .flags = FIELD_REQUIRED, .min = 1,
          .about = "Fencing token of the membership, as returned by the join."),
    FIELD(4, UINT, heartbeat_args, load, "load", .flags = FIELD_FRACTION, .max = 1000000000,
          .about = "Current load, in a unit that all members of the group use. It may be a fraction such as "
                   "0.35, and is rounded to six decimal places."),
    FIELD(5, CHOICE, heartbeat_args, health, "health", .choices = member_health_choices,
          .about = "Health that the member reports. A change takes effect after the number of consecutive "
                   "heartbeats set by the group's `rise` or `fall`."),
    FIELD(6, UINT, heartbeat_args, inflight, "inflight", .flags = FIELD_FRACTION, .max = 1000000000,
          .about = "Number of requests that the member is processing. It may be a fraction, and is rounded "
                   "to six decimal places."),
    FIELD(7, UINT, heartbeat_args, capacity, "capacity", .flags = FIELD_FRACTION, .max = 1000000000,
          .about = "Number of requests that the member can process concurrently, or 0 if unknown. It may be "
                   "a fraction, and is rounded to six decimal places."),
    FIELD(8, JSON, heartbeat_args, metrics, "metrics", .max = METRICS_MAX,
          .about = "Any JSON value with further measurements, which is shown with the member."),
    FIELD(9, BOOL, heartbeat_args, stalled, "stalled", .level = 7,
          .about = "Report that the program is blocked. This counts as `health=fail`, but panic mode uses "
                   "the member only as a last resort."),
    FIELD(10, TEXT, heartbeat_args, health_reason, "health_reason", .max = REASON_MAX, .level = 8,
          .about = "Why the member has this health, such as the output of a failed check. It is shown with "
                   "the member until a heartbeat reports the health again."),
};
const struct record group_beat_record = RECORD("group_heartbeat", heartbeat_args, heartbeat_fields);

/* Who says something odd of itself is alive all the same; what it said before stays. */
static void renew(struct apply *apply, const struct heartbeat_args *args, uint64_t lease)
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

/* --- one --- */

struct beaten {
    struct slice group, id;
    uint64_t token, state, lease, heartbeat_ms, version, broadcasts, leader_token, cluster_level;
    bool draining, leads;
};
static const struct field beaten_fields[] = {
    FIELD(1, NAME, beaten, group, "group", .about = "Name of the group."),
    FIELD(2, NAME, beaten, id, "id", .about = "ID of the member."),
    FIELD(3, UINT, beaten, token, "token",
          .about = "Fencing token of the membership, as returned by the join."),
    FIELD(4, CHOICE, beaten, state, "state", .choices = member_shown_choices,
          .about = "Current state of the member. If it is `suspect`, this heartbeat makes it `alive` again "
                   "shortly."),
    FIELD(5, REMAINING, beaten, lease, "expires_in_ms",
          .about = "Milliseconds until the membership expires without another heartbeat, counted from when "
                   "the request was sent."),
    FIELD(6, UINT, beaten, heartbeat_ms, "heartbeat_in_ms",
          .about = "Milliseconds after which the member should send its next heartbeat."),
    FIELD(7, UINT, beaten, version, "version",
          .about = "Revision of the last change to the group's members or settings."),
    FIELD(8, BOOL, beaten, draining, "draining",
          .about = "Whether the member is draining, so that it receives no new work."),
    FIELD(9, BOOL, beaten, leads, "leads", .about = "Whether the member is the group leader."),
    FIELD(10, UINT, beaten, broadcasts, "broadcasts",
          .about = "Number of broadcasts that the member has not acknowledged."),
    FIELD(11, UINT, beaten, leader_token, "leader_token", .flags = FIELD_NULL, .level = 2,
          .about = "Fencing token of the member's leadership. If it is set while `leads` is false, the "
                   "member must stop leading and acknowledge that with this token."),
    FIELD(12, UINT, beaten, cluster_level, "cluster_level", .flags = FIELD_NULL, .level = 7,
          .about = "Cluster feature level, or null below 7. It shows which parameters the member can use."),
};
const struct record group_beaten_record = RECORD("group_heartbeat_result", beaten, beaten_fields);

void group_beat_renews(struct apply *apply, const void *arguments)
{
    const struct heartbeat_args *args = arguments;
    struct group group;
    struct member member;
    group_load(&group, apply, args->group);
    if (group_member_holds(&group, args->id, args->token, &member)) renew(apply, args, member.lease);
}

/* Of the leadership that it has, or that it is to let go of. */
static uint64_t leader_token(const struct group *group, const struct member *member)
{
    const struct group_row *row = &group->row;
    if (slice_equal(row->leader, member->id)) return row->leader_token;
    return slice_equal(row->former, member->id) ? row->former_token : 0;
}

void group_beat_renewed(struct apply *apply, const void *arguments, const struct renewal *renewals,
                        size_t count)
{
    const struct heartbeat_args *args = arguments;
    struct group group;
    struct member member;
    CHECK(count == 1);
    group_load(&group, apply, args->group);
    if (!group_member_holds(&group, args->id, args->token, &member)) return;
    if (!renewals[0].renewed) {
        group_refuse(&group, &member, OUTCOME_MEMBER_GONE, slice_of(NULL, 0));
        return;
    }
    struct beaten *result = arena_alloc(apply->arena, sizeof *result);
    struct member_totals member_totals = group_totals(apply);
    *result =
        (struct beaten){.group = args->group,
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

/* --- many --- */

struct heartbeats_args {
    struct list members; /* struct heartbeat_args */
};
static const struct field heartbeats_fields[] = {
    FIELD(1, LIST, heartbeats_args, members, "members", .flags = FIELD_REQUIRED | FIELD_EACH,
          .max = BATCH_MAX, .record = &group_beat_record, .about = "The heartbeats, one for each member."),
};
const struct record group_beats_record = RECORD("group_heartbeats", heartbeats_args, heartbeats_fields);

struct heartbeat_ok {
    struct slice group, id;
    uint64_t expires_in_ms;
};
static const struct field ok_fields[] = {
    FIELD(1, NAME, heartbeat_ok, group, "group", .about = "Name of the group."),
    FIELD(2, NAME, heartbeat_ok, id, "id", .about = "ID of the member."),
    FIELD(3, UINT, heartbeat_ok, expires_in_ms, "expires_in_ms",
          .about = "Milliseconds until the membership expires without another heartbeat, counted from when "
                   "the request was sent."),
};
static const struct record ok_record = RECORD("group_heartbeat_ok", heartbeat_ok, ok_fields);

struct heartbeat_gone {
    struct slice group, id, code;
};
static const struct field gone_fields[] = {
    FIELD(1, NAME, heartbeat_gone, group, "group", .about = "Name of the group."),
    FIELD(2, NAME, heartbeat_gone, id, "id", .about = "ID of the member."),
    FIELD(3, TEXT, heartbeat_gone, code, "code",
          .about = "Why the heartbeat failed. After `member_unknown` or `member_gone`, join again. After "
                   "`member_fenced`, stop, because another process has taken over the ID."),
};
static const struct record gone_record = RECORD("group_heartbeat_gone", heartbeat_gone, gone_fields);

struct heartbeat_refused {
    struct slice group, id, detail;
};
static const struct field refused_fields[] = {
    FIELD(1, TEXT, heartbeat_refused, group, "group", .flags = FIELD_NULL,
          .about = "Name of the group, or null if the item did not specify it."),
    FIELD(2, TEXT, heartbeat_refused, id, "id", .flags = FIELD_NULL,
          .about = "ID of the member, or null if the item did not specify it."),
    FIELD(3, TEXT, heartbeat_refused, detail, "detail",
          .about = "Description of the error, including the field that caused it."),
};
static const struct record refused_record =
    RECORD("group_heartbeat_refused", heartbeat_refused, refused_fields);

struct heartbeats_result {
    struct list ok, gone, refused;
    uint64_t heartbeat_ms;
};
static const struct field result_fields[] = {
    FIELD(1, LIST, heartbeats_result, ok, "ok", .record = &ok_record,
          .about = "The members whose memberships were renewed."),
    FIELD(2, LIST, heartbeats_result, gone, "gone", .record = &gone_record,
          .about = "The members whose memberships have ended or have been taken over."),
    FIELD(3, UINT, heartbeats_result, heartbeat_ms, "heartbeat_in_ms",
          .about = "Milliseconds after which the next batch should be sent."),
    FIELD(4, LIST, heartbeats_result, refused, "refused", .level = 3, .record = &refused_record,
          .about = "The items that contained an invalid field. If such an item identifies a member, the "
                   "member also appears in `ok` or `gone`."),
};
const struct record group_beats_result_record =
    RECORD("group_heartbeats_result", heartbeats_result, result_fields);

static bool names_member(const struct heartbeat_args *args)
{
    return args->group.size && args->id.size && args->token;
}

/* Thousands of one group come in one batch: only the member's own row is read. OUTCOME_OK: it may heartbeat.
 */
static enum outcome look(struct apply *apply, const struct heartbeat_args *args, struct member *member)
{
    if (!names_member(args) || !member_brief(apply, args->group, args->id, member))
        return OUTCOME_MEMBER_UNKNOWN;
    if (!member->lease) return OUTCOME_MEMBER_GONE;
    if (member->token != args->token) return OUTCOME_MEMBER_FENCED;
    return lease_belongs(apply, member->lease) ? OUTCOME_OK : OUTCOME_FORBIDDEN;
}

void group_beats_renew(struct apply *apply, const void *arguments)
{
    const struct heartbeats_args *args = arguments;
    const struct heartbeat_args *heartbeats = args->members.items;
    struct member member;
    for (size_t i = 0; i < args->members.count; i++) {
        enum outcome outcome = look(apply, &heartbeats[i], &member);
        if (outcome == OUTCOME_OK)
            renew(apply, &heartbeats[i], member.lease);
        else
            apply_renews(apply, 0); /* never renewed: counted as gone below */
        apply->renewals[i].outcome = outcome;
        apply->renewals[i].ttl_ms = outcome == OUTCOME_OK ? member.ttl_ms : 0;
    }
}

void group_beats_renewed(struct apply *apply, const void *arguments, const struct renewal *renewals,
                         size_t count)
{
    const struct heartbeats_args *args = arguments;
    const struct heartbeat_args *heartbeats = args->members.items;
    size_t ended = 0, odd = 0;
    for (size_t i = 0; i < count; i++) {
        ended += !renewals[i].renewed;
        odd += heartbeats[i].complaint.size > 0;
    }
    struct heartbeats_result *result = arena_alloc(apply->arena, sizeof *result);
    struct heartbeat_ok *ok = arena_alloc(apply->arena, count * sizeof *ok);
    struct heartbeat_gone *gone = arena_alloc(apply->arena, ended * sizeof *gone);
    struct heartbeat_refused *refused = arena_alloc(apply->arena, odd * sizeof *refused);
    *result = (struct heartbeats_result){{ok, 0}, {gone, 0}, {refused, 0}, HEARTBEAT_MS_MAX};
    struct member_totals member_totals = group_totals(apply);
    uint64_t up = member_totals_up(&member_totals);
    struct group group = {0}; /* most of a batch are of one */
    for (size_t i = 0; i < count; i++) {
        if (heartbeats[i].complaint.size)
            refused[result->refused.count++] =
                (struct heartbeat_refused){heartbeats[i].group, heartbeats[i].id, heartbeats[i].complaint};
        if (heartbeats[i].complaint.size && !names_member(&heartbeats[i])) continue;
        const struct member member = {
            .id = heartbeats[i].id, .token = heartbeats[i].token, .ttl_ms = renewals[i].ttl_ms};
        enum outcome outcome = renewals[i].outcome;
        if (outcome == OUTCOME_OK && !renewals[i].renewed) outcome = OUTCOME_MEMBER_GONE;
        if (outcome == OUTCOME_OK) {
            if (!group.apply || !slice_equal(group.name, heartbeats[i].group))
                group_load(&group, apply, heartbeats[i].group);
            uint64_t heartbeat_ms = group_asks_in_ms(&group, &member, up);
            if (heartbeat_ms < result->heartbeat_ms) result->heartbeat_ms = heartbeat_ms;
            ok[result->ok.count++] =
                (struct heartbeat_ok){heartbeats[i].group, heartbeats[i].id, member.ttl_ms};
        } else {
            gone[result->gone.count++] = (struct heartbeat_gone){heartbeats[i].group, heartbeats[i].id,
                                                                 slice_text(outcome_facts(outcome)->code)};
        }
    }
    apply_answer(apply, OUTCOME_OK, &group_beats_result_record, result);
}
