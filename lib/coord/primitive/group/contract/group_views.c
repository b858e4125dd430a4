#include "coord/primitive/group/contract/group_views.h"

#include "coord/primitive/group/contract/group_settings.h"

/* --- groups and members --- */

static const struct field group_fields[] = {
    FIELD(1, NAME, group_view, group, "group", .about = "Name of the group."),
    FIELD(2, UINT, group_view, row.counts[MEMBER_ALIVE], "alive",
          .about = "Number of alive members, including those that are recovered or draining."),
    FIELD(3, UINT, group_view, row.counts[MEMBER_SUSPECT], "suspect", .about = "Number of suspect members."),
    FIELD(4, UINT, group_view, row.counts[MEMBER_FAILED], "failed",
          .about = "Number of failed members that are still listed."),
    FIELD(5, UINT, group_view, row.counts[MEMBER_LEFT], "left",
          .about = "Number of members that have left and are still listed."),
    FIELD(6, TEXT, group_view, row.leader, "leader", .flags = FIELD_NULL,
          .about = "ID of the group leader, or null if there is none."),
    FIELD(7, UINT, group_view, row.leader_token, "leader_token", .flags = FIELD_NULL,
          .about = "Fencing token of the group leader, which increases with each new leader."),
    FIELD(8, UINT, group_view, row.guarded, "guarded",
          .about =
              "Number of members whose TTL has expired and that the mass-failure guard is keeping suspect."),
    FIELD(9, TIME, group_view, row.guarded_ms, "guarded_since",
          .about = "Time at which the mass-failure guard became active, or null if it is not active."),
    FIELD(10, RECORD, group_view, config, "config", .flags = FIELD_SETTINGS, .record = &group_config_record,
          .about = "Settings of the group."),
    FIELD(11, TIME, group_view, row.created_ms, "created", .about = "Time at which the group was created."),
    FIELD(12, UINT, group_view, row.version, "version",
          .about = "Revision of the last change to the group's members or settings."),
    FIELD(13, UINT, group_view, row.revision, "revision",
          .about = "Revision of the last change to the group."),
    FIELD(14, UINT, group_view, row.ejected, "ejected",
          .about = "Number of members that are ejected because calls to them failed."),
    FIELD(15, UINT, group_view, row.half_open, "half_open",
          .about = "Number of members whose ejection has ended and that receive only probes."),
    FIELD(16, CHOICE, group_view, row.guard_cause, "guarded_for", .choices = guard_cause_choices,
          .about = "Which mass-failure guard is active: that of this group, or the one across all groups."),
    FIELD(17, TEXT, group_view, row.former, "former_leader", .flags = FIELD_NULL, .level = 2,
          .about = "ID of the member that must stop leading before the next leader starts, or null if there "
                   "is none."),
    FIELD(18, UINT, group_view, eligible, "eligible", .level = 6,
          .about = "Number of members that can be picked and can receive shards."),
    FIELD(19, UINT, group_view, unhealthy, "unhealthy", .level = 7,
          .about = "Number of alive members that have the health `fail`, are ejected or are half-open. "
                   "Draining members do not count."),
    NEXT_GRANT_FIELD(20, group_view, former_wait),
};
const struct record group_view_record = RECORD("group", group_view, group_fields);

static const struct field groups_fields[] = {
    PAGE_FIELDS("groups", group_view_record, "The groups, ordered by name.")};
const struct record group_list_record = RECORD("groups", page, groups_fields);

static const struct field calls_fields[] = {
    FIELD(1, UINT, calls_view, picked, "picked", .about = "Number of times the member was picked."),
    FIELD(2, UINT, calls_view, ok, "ok", .about = "Number of successful calls that clients reported."),
    FIELD(3, UINT, calls_view, failed, "failed", .about = "Number of failed calls that clients reported."),
    FIELD(4, UINT, calls_view, slow, "slow", .about = "Number of calls that clients reported as too slow."),
};
const struct record member_calls_record = RECORD("group_member_calls", calls_view, calls_fields);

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
    NEXT_GRANT_FIELD(33, member_view, member.former_wait),
};
const struct record member_view_record = RECORD("group_member", member_view, member_fields);

static const struct field members_fields[] = {
    FIELD(1, NAME, member_page, group, "group", .about = "Name of the group."),
    PAGE_ITEMS(2, "members", member_view_record, "The members, ordered by ID."),
    PAGE_END(3),
    FIELD(4, UINT, member_page, version, "version",
          .about = "Revision of the last change to the group's members or settings."),
    PAGE_REVISION(5),
};
const struct record member_list_record = RECORD("group_members", member_page, members_fields);

/* --- histories --- */

static const struct field span_fields[] = {
    FIELD(1, JSON, group_availability, percent, "percent",
          .about = "Uptime as a percentage of uptime plus downtime, or null if both are 0."),
    FIELD(2, UINT, group_availability, up_ms, "up_ms", .about = "Milliseconds spent alive or suspect."),
    FIELD(3, UINT, group_availability, down_ms, "down_ms",
          .about = "Milliseconds spent in the failed state."),
};
static const struct record span_record = RECORD("group_availability", group_availability, span_fields);

static const struct field move_fields[] = {
    FIELD(1, TIME, transition, at_ms, "at", .about = "Time of the transition."),
    FIELD(2, CHOICE, transition, from, "from", .choices = member_shown_choices,
          .about = "State before the transition, or null for the first join."),
    FIELD(3, CHOICE, transition, to, "to", .choices = member_shown_choices,
          .about = "State after the transition."),
    FIELD(4, CHOICE, transition, reason, "reason", .choices = member_reason_choices,
          .about = "Cause of the transition."),
};
static const struct record move_record = RECORD("group_transition", transition, move_fields);

static const struct field day_fields[] = {
    FIELD(1, TIME, group_day, begins_ms, "day", .flags = FIELD_WALL_TIME,
          .about = "Start of the day in UTC."),
    FIELD(2, UINT, group_day, up_ms, "up_ms",
          .about = "Milliseconds spent alive or suspect on that day, not counting the period that is still "
                   "in progress."),
    FIELD(3, UINT, group_day, down_ms, "down_ms",
          .about = "Milliseconds spent in the failed state on that day, not counting the period that is "
                   "still in progress."),
    FIELD(4, UINT, group_day, failures, "failures", .about = "Number of failures on that day."),
};
static const struct record day_record = RECORD("group_day", group_day, day_fields);

#define WINDOW(position, member, label, phrase)                                                              \
    FIELD(position, RECORD, member_history, member, label, .record = &span_record, .about = (phrase))
static const struct field past_fields[] = {
    FIELD(1, TEXT, member_history, id, "id", .flags = FIELD_NULL,
          .about = "ID of the member, or null in the summary of all members."),
    FIELD(2, CHOICE, member_history, state, "state", .choices = member_shown_choices,
          .about = "Current state of the member."),
    FIELD(3, TIME, member_history, since_ms, "since",
          .about = "Time at which the member entered its current state."),
    FIELD(4, TIME, member_history, first_ms, "first_joined",
          .about = "Time of the member's earliest recorded join."),
    FIELD(5, UINT, member_history, uptime_ms, "uptime_ms",
          .about = "Milliseconds for which the member has been up without interruption."),
    FIELD(6, UINT, member_history, failures, "failures", .about = "Total number of failures."),
    FIELD(7, UINT, member_history, recoveries, "recoveries",
          .about = "Number of times the member rejoined after a failure."),
    FIELD(8, UINT, member_history, mttf_ms, "mttf_ms", .flags = FIELD_NULL,
          .about = "Mean time to failure in milliseconds, or null if there has been no failure."),
    FIELD(9, UINT, member_history, mttr_ms, "mttr_ms", .flags = FIELD_NULL,
          .about = "Mean time to recovery in milliseconds, or null if there has been no recovery."),
    FIELD(10, UINT, member_history, longest_outage_ms, "longest_outage_ms",
          .about = "Duration of the longest outage in milliseconds, including one that is in progress."),
    FIELD(11, UINT, member_history, guarded_ms, "guarded_ms",
          .about = "Milliseconds that counted as uptime only because of the mass-failure guard."),
    FIELD(12, UINT, member_history, flaps, "flaps",
          .about = "Number of recent failures from which the member has recovered."),
    WINDOW(13, hour, "last_1h", "Availability in the last hour."),
    WINDOW(14, day, "last_24h", "Availability in the last 24 hours."),
    WINDOW(15, week, "last_7d", "Availability in the last 7 days."),
    WINDOW(16, month, "last_30d", "Availability in the last 30 days."),
    WINDOW(17, ever, "ever", "Availability since the first join."),
    FIELD(18, LIST, member_history, transitions, "transitions", .record = &move_record,
          .about =
              "The last 64 state transitions, newest first. They are included only if the request has `id`."),
    FIELD(
        19, LIST, member_history, days, "days", .record = &day_record,
        .about =
            "The last 90 days that have data, newest first. They are included only if the request has `id`."),
};
static const struct record past_record = RECORD("group_member_history", member_history, past_fields);

static const struct field history_fields[] = {
    FIELD(1, NAME, group_history, group, "group", .about = "Name of the group."),
    FIELD(2, RECORD, group_history, all, "all", .record = &past_record,
          .about = "Summary of the members on this page."),
    PAGE_ITEMS(3, "members", past_record, "The members, ordered by ID."),
    PAGE_END(4),
    FIELD(5, UINT, group_history, guarded_ms, "guarded_ms",
          .about = "Total milliseconds for which the group's mass-failure guard was active."),
    PAGE_REVISION(6),
};
const struct record group_history_record = RECORD("group_history", group_history, history_fields);

/* --- shards and broadcasts --- */

static const struct field shard_fields[] = {
    FIELD(1, UINT, group_shard_view, number, "number", .about = "Number of the shard, starting at 0."),
    FIELD(2, CHOICE, group_shard_view, state, "state", .choices = shard_state_choices,
          .about = "State of the shard. `revoking` means that its owner must stop working on it and "
                   "acknowledge that."),
    FIELD(3, TEXT, group_shard_view, owner, "owner", .flags = FIELD_NULL,
          .about = "ID of the member that owns the shard."),
    FIELD(4, UINT, group_shard_view, token, "token", .flags = FIELD_NULL,
          .about = "Fencing token of the shard's current or most recent owner."),
    FIELD(5, TEXT, group_shard_view, next, "next", .flags = FIELD_NULL,
          .about = "ID of the member that the shard is moving to."),
    FIELD(6, TIME, group_shard_view, since_ms, "since",
          .about = "Time at which the shard entered its current state."),
    NEXT_GRANT_FIELD(7, group_shard_view, former_wait),
};
const struct record group_shard_record = RECORD("group_shard", group_shard_view, shard_fields);

static const struct field shards_fields[] = {
    FIELD(1, NAME, group_shards, group, "group", .about = "Name of the group."),
    FIELD(2, LIST, group_shards, shards, "shards", .record = &group_shard_record,
          .about = "The shards, ordered by number."),
    FIELD(3, UINT, group_shards, free, "free", .about = "Number of shards without an owner."),
    FIELD(4, UINT, group_shards, moving, "moving",
          .about = "Number of shards that are moving to another member."),
    FIELD(5, UINT, group_shards, version, "version",
          .about = "Revision of the last change to the group's members or settings."),
    FIELD(6, UINT, group_shards, revision, "revision", .about = "Revision of the state that was read."),
};
const struct record group_shards_record = RECORD("group_shards", group_shards, shards_fields);

static const struct field acked_fields[] = {
    FIELD(1, TEXT, group_broadcast_acked, id, "id", .about = "ID of the member."),
    FIELD(2, TIME, group_broadcast_acked, ack.at_ms, "at", .about = "Time of the acknowledgment."),
    FIELD(3, JSON, group_broadcast_acked, ack.response, "response",
          .about = "JSON value that the member sent with its acknowledgment."),
};
static const struct record acked_record =
    RECORD("group_broadcast_acked", group_broadcast_acked, acked_fields);

static const struct field broadcast_fields[] = {
    FIELD(1, NAME, group_broadcast_view, group, "group", .about = "Name of the group."),
    FIELD(2, UINT, group_broadcast_view, sent.number, "number",
          .about = "Number of the broadcast. Later broadcasts have higher numbers."),
    FIELD(3, TEXT, group_broadcast_view, sent.name, "name", .about = "Name of the broadcast."),
    FIELD(4, JSON, group_broadcast_view, sent.payload, "payload", .about = "Payload of the broadcast."),
    FIELD(
        5, CHOICE, group_broadcast_view, sent.state, "state", .choices = broadcast_state_choices,
        .about =
            "Current state of the broadcast. `satisfied` means that enough recipients have acknowledged it."),
    FIELD(6, TIME, group_broadcast_view, sent.sent_ms, "sent",
          .about = "Time at which the broadcast was sent."),
    FIELD(7, TIME, group_broadcast_view, sent.ends_ms, "ends",
          .about = "Time at which the broadcast becomes `partial` or `expired` unless it is satisfied."),
    FIELD(8, UINT, group_broadcast_view, sent.targeted, "targeted",
          .about = "Number of recipients, which are the matching members that were alive or suspect when it "
                   "was sent."),
    FIELD(9, UINT, group_broadcast_view, sent.wanted, "wanted",
          .about = "Number of acknowledgments that satisfy the broadcast."),
    FIELD(10, UINT, group_broadcast_view, sent.acked, "acked",
          .about = "Number of recipients that have acknowledged the broadcast."),
    FIELD(11, JSON, group_broadcast_view, coverage, "coverage",
          .about = "Percentage of the recipients that have acknowledged the broadcast."),
    FIELD(12, LIST, group_broadcast_view, acks, "acks", .record = &acked_record,
          .about = "The first 1,000 acknowledgments, ordered by member ID."),
    FIELD(13, TEXTS, group_broadcast_view, missing, "missing",
          .about = "IDs of the first 1,000 recipients that have not acknowledged the broadcast."),
    FIELD(14, UINT, group_broadcast_view, revision, "revision",
          .about = "Revision of the state that was read."),
};
const struct record group_broadcast_view_record =
    RECORD("group_broadcast", group_broadcast_view, broadcast_fields);

static const struct field broadcasts_fields[] = {
    FIELD(1, NAME, group_broadcasts, group, "group", .about = "Name of the group."),
    FIELD(2, LIST, group_broadcasts, broadcasts, "broadcasts", .record = &group_broadcast_view_record,
          .about = "The broadcasts, oldest first, without the contents of `acks` and `missing`."),
    FIELD(3, UINT, group_broadcasts, revision, "revision", .about = "Revision of the state that was read."),
};
const struct record group_broadcasts_record = RECORD("group_broadcasts", group_broadcasts, broadcasts_fields);
