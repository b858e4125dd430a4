#include "coord/primitive/group/contract/group_results.h"

/* --- groups and members --- */

static const struct field refused_fields[] = {
    FIELD(1, NAME, group_refused, group, "group", .about = "Name of the group."),
    FIELD(2, TEXT, group_refused, id, "id", .flags = FIELD_NULL, .about = "ID of the member."),
    FIELD(3, CHOICE, group_refused, state, "state", .choices = member_shown_choices,
          .about = "Current state of the member."),
    FIELD(4, UINT, group_refused, token, "token", .flags = FIELD_NULL | FIELD_OF_HOLDER,
          .about = "Always null, because this request was granted nothing."),
    FIELD(5, TIME, group_refused, since_ms, "since",
          .about = "Time at which the member entered its current state."),
    FIELD(6, UINT, group_refused, members, "members",
          .about = "Number of alive and suspect members in the group."),
};
const struct record group_refused_record = RECORD("group_refused", group_refused, refused_fields);

static const struct field joined_fields[] = {
    FIELD(1, NAME, group_joined, group, "group", .about = "Name of the group."),
    FIELD(2, NAME, group_joined, id, "id", .about = "ID of the member."),
    FIELD(3, UINT, group_joined, token, "token",
          .about = "Fencing token of the membership. Heartbeats must include it."),
    FIELD(4, CHOICE, group_joined, state, "state", .choices = member_shown_choices,
          .about = "Current state of the member. `recovered` means that it is on probation after a failure."),
    FIELD(5, LEASE, group_joined, lease, "lease",
          .about = "Lease of the membership. Locks, claims and keys can be attached to it."),
    FIELD(6, UINT, group_joined, ttl_ms, "ttl_ms",
          .about = "Milliseconds without a heartbeat after which the member fails."),
    FIELD(7, UINT, group_joined, heartbeat_ms, "heartbeat_in_ms",
          .about = "Milliseconds after which the member should send its next heartbeat."),
    FIELD(8, REMAINING, group_joined, expires_in_ms, "expires_in_ms",
          .about = "Milliseconds until the membership expires without another heartbeat, counted from when "
                   "the request was sent."),
    FIELD(9, BOOL, group_joined, replaced, "replaced", .flags = FIELD_HIDDEN, .level = 6),
    FIELD(10, UINT, group_joined, cluster_level, "cluster_level", .flags = FIELD_NULL, .level = 7,
          .about = "Cluster feature level, which shows which parameters the member can use."),
    NEXT_GRANT_FIELD(11, group_joined, former_wait),
};
const struct record group_joined_record = RECORD("group_member_joined", group_joined, joined_fields);

static const struct field forced_fields[] = {
    FIELD(1, NAME, group_forced, group, "group", .about = "Name of the group."),
    FIELD(2, UINT, group_forced, failed, "failed",
          .about = "Number of members that this request marked as failed."),
    FIELD(3, UINT, group_forced, left, "left",
          .about =
              "Number of guarded members that remain and will be marked as failed immediately afterwards."),
};
const struct record group_forced_record = RECORD("group_forced", group_forced, forced_fields);

static const struct field waited_fields[] = {
    FIELD(1, NAME, group_waited, group, "group", .about = "Name of the group."),
    FIELD(2, UINT, group_waited, count, "count", .about = "Current number of matching members."),
    FIELD(3, UINT, group_waited, version, "version",
          .about = "Revision of the last change to the group's members or settings."),
    FIELD(4, UINT, group_waited, revision, "revision", .about = "Revision of the state that was read."),
};
const struct record group_wait_record = RECORD("group_waited", group_waited, waited_fields);

/* --- heartbeats --- */

static const struct field beaten_fields[] = {
    FIELD(1, NAME, group_beaten, group, "group", .about = "Name of the group."),
    FIELD(2, NAME, group_beaten, id, "id", .about = "ID of the member."),
    FIELD(3, UINT, group_beaten, token, "token",
          .about = "Fencing token of the membership, as returned by the join."),
    FIELD(4, CHOICE, group_beaten, state, "state", .choices = member_shown_choices,
          .about = "Current state of the member. If it is `suspect`, this heartbeat makes it `alive` again "
                   "shortly."),
    FIELD(5, REMAINING, group_beaten, lease, "expires_in_ms",
          .about = "Milliseconds until the membership expires without another heartbeat, counted from when "
                   "the request was sent."),
    FIELD(6, UINT, group_beaten, heartbeat_ms, "heartbeat_in_ms",
          .about = "Milliseconds after which the member should send its next heartbeat."),
    FIELD(7, UINT, group_beaten, version, "version",
          .about = "Revision of the last change to the group's members or settings."),
    FIELD(8, BOOL, group_beaten, draining, "draining",
          .about = "Whether the member is draining, so that it receives no new work."),
    FIELD(9, BOOL, group_beaten, leads, "leads", .about = "Whether the member is the group leader."),
    FIELD(10, UINT, group_beaten, broadcasts, "broadcasts",
          .about = "Number of broadcasts that the member has not acknowledged."),
    FIELD(11, UINT, group_beaten, leader_token, "leader_token", .flags = FIELD_NULL, .level = 2,
          .about = "Fencing token of the member's leadership. If it is set while `leads` is false, the "
                   "member must stop leading and acknowledge that with this token."),
    FIELD(12, UINT, group_beaten, cluster_level, "cluster_level", .flags = FIELD_NULL, .level = 7,
          .about = "Cluster feature level, which shows which parameters the member can use."),
};
const struct record group_beaten_record = RECORD("group_heartbeat_result", group_beaten, beaten_fields);

static const struct field ok_fields[] = {
    FIELD(1, NAME, group_beat_ok, group, "group", .about = "Name of the group."),
    FIELD(2, NAME, group_beat_ok, id, "id", .about = "ID of the member."),
    FIELD(3, UINT, group_beat_ok, expires_in_ms, "expires_in_ms",
          .about = "Milliseconds until the membership expires without another heartbeat, counted from when "
                   "the request was sent."),
};
static const struct record ok_record = RECORD("group_heartbeat_ok", group_beat_ok, ok_fields);

static const struct field gone_fields[] = {
    FIELD(1, NAME, group_beat_gone, group, "group", .about = "Name of the group."),
    FIELD(2, NAME, group_beat_gone, id, "id", .about = "ID of the member."),
    FIELD(3, TEXT, group_beat_gone, code, "code",
          .about = "Why the heartbeat failed. After `member_unknown` or `member_gone`, join again. After "
                   "`member_fenced`, stop, because another process has taken over the ID."),
};
static const struct record gone_record = RECORD("group_heartbeat_gone", group_beat_gone, gone_fields);

static const struct field beat_refused_fields[] = {
    FIELD(1, TEXT, group_beat_refused, group, "group", .flags = FIELD_NULL,
          .about = "Name of the group, or null if the item did not specify it."),
    FIELD(2, TEXT, group_beat_refused, id, "id", .flags = FIELD_NULL,
          .about = "ID of the member, or null if the item did not specify it."),
    FIELD(3, TEXT, group_beat_refused, detail, "detail",
          .about = "Description of the error, including the field that caused it."),
};
static const struct record beat_refused_record =
    RECORD("group_heartbeat_refused", group_beat_refused, beat_refused_fields);

static const struct field beats_result_fields[] = {
    FIELD(1, LIST, group_beats_result, ok, "ok", .record = &ok_record,
          .about = "The members whose memberships were renewed."),
    FIELD(2, LIST, group_beats_result, gone, "gone", .record = &gone_record,
          .about = "The members whose memberships have ended or have been taken over."),
    FIELD(3, UINT, group_beats_result, heartbeat_ms, "heartbeat_in_ms",
          .about = "Milliseconds after which the next batch should be sent."),
    FIELD(4, LIST, group_beats_result, refused, "refused", .level = 3, .record = &beat_refused_record,
          .about = "The items that contained an invalid field. If such an item identifies a member, the "
                   "member also appears in `ok` or `gone`."),
};
const struct record group_beats_result_record =
    RECORD("group_heartbeats_result", group_beats_result, beats_result_fields);

/* --- load balancing and discovery --- */

static const struct field one_fields[] = {
    FIELD(1, TEXT, group_picked_one, id, "id", .about = "ID of the member."),
    FIELD(2, TEXT, group_picked_one, address, "address", .flags = FIELD_NULL,
          .about = "Address at which the member can be reached."),
    FIELD(3, TEXT, group_picked_one, zone, "zone", .flags = FIELD_NULL,
          .about = "Zone in which the member runs."),
    FIELD(4, UINT, group_picked_one, token, "token",
          .about = "Fencing token of the membership, as returned by the join."),
    FIELD(5, BOOL, group_picked_one, probe, "probe",
          .about = "Whether this pick is a probe of a member whose circuit breaker is half-open."),
};
static const struct record one_record = RECORD("group_picked_one", group_picked_one, one_fields);

static const struct field picked_fields[] = {
    FIELD(1, TEXT, group_picked, id, "id", .about = "ID of the member."),
    FIELD(2, TEXT, group_picked, address, "address", .flags = FIELD_NULL,
          .about = "Address at which the member can be reached."),
    FIELD(3, TEXT, group_picked, zone, "zone", .flags = FIELD_NULL,
          .about = "Zone in which the member runs."),
    FIELD(4, UINT, group_picked, token, "token",
          .about = "Fencing token of the membership, as returned by the join."),
    FIELD(
        5, BOOL, group_picked, panic, "panic",
        .about =
            "Whether too few members were eligible, so that the pick also considered members that are not."),
    FIELD(6, UINT, group_picked, candidates, "candidates",
          .about = "Number of members from which the pick was made."),
    FIELD(7, LIST, group_picked, all, "all", .record = &one_record,
          .about = "All picked members, starting with the first choice."),
    FIELD(8, UINT, group_picked, revision, "revision",
          .about = "Revision of the last change to the group's members or settings."),
    FIELD(9, BOOL, group_picked, probe, "probe",
          .about = "Whether this pick is a probe of a member whose circuit breaker is half-open."),
};
const struct record group_picked_record = RECORD("group_picked", group_picked, picked_fields);

static const struct field owner_fields[] = {
    FIELD(1, TEXT, group_owner, id, "id", .about = "ID of the member."),
    FIELD(2, TEXT, group_owner, address, "address", .flags = FIELD_NULL,
          .about = "Address at which the member can be reached."),
    FIELD(3, UINT, group_owner, token, "token",
          .about = "Fencing token of the membership, as returned by the join."),
};
static const struct record owner_record = RECORD("group_owner", group_owner, owner_fields);

static const struct field owners_fields[] = {
    FIELD(1, TEXT, group_owners, key, "key", .about = "Key whose owners are returned."),
    FIELD(2, TEXTS, group_owners, owners, "owners",
          .about = "IDs of the owners, starting with the current one."),
    FIELD(3, LIST, group_owners, members, "members", .record = &owner_record,
          .about = "The owners with their addresses, in the same order as `owners`."),
    FIELD(4, UINT, group_owners, revision, "revision",
          .about = "Revision of the last change to the group's members or settings."),
};
const struct record group_owners_record = RECORD("group_owners", group_owners, owners_fields);

static const struct field report_refused_fields[] = {
    FIELD(1, TEXT, group_report_refused, id, "id", .flags = FIELD_NULL,
          .about = "ID of the member, or null if the item did not specify it."),
    FIELD(2, TEXT, group_report_refused, detail, "detail",
          .about = "Description of the error, including the field that caused it."),
};
static const struct record report_refused_record =
    RECORD("group_call_results_refused", group_report_refused, report_refused_fields);

static const struct field reported_fields[] = {
    FIELD(1, NAME, group_reported, group, "group", .about = "Name of the group."),
    FIELD(2, UINT, group_reported, taken, "taken", .about = "Number of results that were recorded."),
    FIELD(3, TEXTS, group_reported, unknown, "unknown",
          .about = "IDs of members that are neither alive nor suspect. Their results were ignored."),
    FIELD(4, LIST, group_reported, refused, "refused", .level = 3, .record = &report_refused_record,
          .about = "The results that were ignored because they contained an invalid field."),
};
const struct record group_reported_record = RECORD("group_reported", group_reported, reported_fields);

static const struct field text_fields[] = {
    FIELD(1, BYTES, group_text, value, "value", .about = "The exported member list."),
};
const struct record group_text_record = RECORD("group_text", group_text, text_fields);
