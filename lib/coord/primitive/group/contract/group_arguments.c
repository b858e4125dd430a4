#include "coord/primitive/group/contract/group_arguments.h"

#include "coord/primitive/group/contract/group_settings.h"

enum {
    TTL_MIN_MS = 1000,
    BATCH_MAX = 10000,
    METRICS_MAX = 1024,
    REASON_MAX = 1024,
    OBSERVE_MAX = 1024,
    PICKS_MAX = 100,
    EXCLUDED_MAX = 32,
    OWNERS_MAX = 100,
    RESULTS_MAX = 1000,
    CALLS_MAX = 1000000,
    PERCENT = 100,
    TIMEOUT_MAX_MS = 24 * 3600 * 1000,
    TIMEOUT_MS = 60 * 1000
};

#define MEMBER_TAG_FIELD(place, structure)                                                                   \
    FIELD(place, TEXT, structure, filter.tag, "tag", .max = 255, .level = 7,                                 \
          .about = "Consider only the members that have this tag.")
#define MEMBER_VERSION_FIELD(place, structure)                                                               \
    FIELD(place, TEXT, structure, filter.version, "version", .max = 64, .level = 7,                          \
          .about = "Consider only the members that have exactly this version.")

/* --- groups --- */

static const struct field name_fields[] = {GROUP_NAME_FIELD(group_name_args)};
const struct record group_name_record = RECORD("group_name", group_name_args, name_fields);

const struct record group_list_args_record = PAGE_ARGS("group_list_args");

static const struct field delete_fields[] = {
    GROUP_NAME_FIELD(group_delete_args),
    FIELD(2, BOOL, group_delete_args, force, "force",
          .about = "Delete the group even if it has alive or suspect members. Their memberships end."),
    ASSUME_DEAD_FIELD(3, group_delete_args,
                      "Whether the members have stopped, so that their attachments and a new group with this "
                      "name do not wait for them (default: false)."),
};
const struct record group_delete_record = RECORD("group_delete", group_delete_args, delete_fields);

static const char *const counted_choices[] = {"alive", "eligible", NULL};
static const struct field wait_fields[] = {
    FIELD(1, NAME, group_wait_args, group, "group", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the group, which does not have to exist yet."),
    FIELD(2, UINT, group_wait_args, count, "count", .min = 1, .max = 1000000, .initial = 1,
          .about = "Minimum number of members to wait for."),
    FIELD(3, CHOICE, group_wait_args, state, "state", .initial = COUNT_ALIVE, .choices = counted_choices,
          .about = "Whether to count all alive members or only the eligible ones."),
    FIELD(4, DURATION, group_wait_args, wait_ms, "wait", .max = 600000, .initial = 60000,
          .about =
              "How long to wait. If there are still too few members by then, the request fails with 412."),
};
const struct record group_wait_args_record = RECORD("group_wait_args", group_wait_args, wait_fields);

static const struct field leader_ack_fields[] = {
    FIELD(1, NAME, group_leader_ack_args, group, "group", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the group."),
    FIELD(2, UINT, group_leader_ack_args, token, "token", .flags = FIELD_REQUIRED,
          .about = "The `leader_token` of the leadership that has ended."),
};
const struct record group_leader_ack_record =
    RECORD("group_leader_ack", group_leader_ack_args, leader_ack_fields);

/* --- members --- */

#define MEMBER_FIELDS(structure)                                                                             \
    FIELD(1, NAME, structure, group, "group", .flags = FIELD_REQUIRED, .max = 255,                           \
          .about = "Name of the group."),                                                                    \
        FIELD(2, NAME, structure, id, "id", .flags = FIELD_REQUIRED, .max = GROUP_ID_MAX,                    \
              .about = "ID of the member.")

static const struct field member_fields[] = {MEMBER_FIELDS(group_member_args)};
const struct record group_member_record = RECORD("group_member_name", group_member_args, member_fields);

static const struct field join_fields[] = {
    FIELD(1, NAME, group_join_args, group, "group", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the group, which is created on first use."),
    FIELD(2, NAME, group_join_args, id, "id", .flags = FIELD_REQUIRED, .max = GROUP_ID_MAX,
          .about = "ID of the member, which must be unique within the group."),
    FIELD(3, TEXT, group_join_args, address, "address", .flags = FIELD_CONTENT, .max = 255,
          .about = "Address at which the member can be reached, usually HOST:PORT."),
    FIELD(4, TEXT, group_join_args, zone, "zone", .flags = FIELD_CONTENT, .max = 64,
          .about = "Zone in which the member runs, such as an availability zone."),
    FIELD(5, TEXT, group_join_args, version, "version", .flags = FIELD_CONTENT, .max = 64,
          .about = "Version of the software that the member runs."),
    FIELD(6, JSON, group_join_args, meta, "meta", .flags = FIELD_CONTENT, .max = 4096,
          .about = "Any JSON value that describes the member."),
    FIELD(7, TEXTS, group_join_args, tags, "tags", .flags = FIELD_CONTENT, .max = 32,
          .about = "Tags by which member lists and broadcasts can select the member."),
    FIELD(8, UINT, group_join_args, weight, "weight", .flags = FIELD_CONTENT, .max = GROUP_WEIGHT_MAX,
          .initial = GROUP_WEIGHT_DEFAULT,
          .about = "Relative share of picks, keys and shards, as an integer. Use 50 for half the default "
                   "share, and 0 for a standby member."),
    FIELD(9, DURATION, group_join_args, ttl_ms, "ttl", .shown = "ttl_ms", .min = TTL_MIN_MS,
          .max = LEASE_TTL_MAX_MS,
          .about = "How long the member may go without a heartbeat before it fails. The default is the "
                   "group's `ttl`. It cannot be changed after joining."),
    FIELD(10, UINT, group_join_args, token, "token", .min = 1,
          .about = "Fencing token of the current membership, to update the member's details. If omitted, a "
                   "new membership starts."),
    FIELD(11, CHOICE, group_join_args, on_conflict, "on_conflict", .initial = OBJECT_TAKEOVER,
          .choices = object_conflict_choices,
          .about = "What happens if a member with this ID is alive. Without it, this process replaces that "
                   "member, but gets its leadership and shards only when it has left or its time has ended. "
                   "`takeover` declares it dead and skips that wait. `reject` fails with `member_alive`.",
          .flags = FIELD_DEFAULTED),
    FIELD(12, CHOICE, group_join_args, health, "initial_health", .level = 5, .choices = member_health_choices,
          .about =
              "Health with which a new membership starts. The default is `pass`. With `fail`, the member "
              "receives no work until its heartbeats have reported better health. It cannot be combined "
              "with `token`."),
    FIELD(13, BOOL, group_join_args, resume, "resume", .level = 7,
          .about =
              "Set this when the process has kept running since its previous membership ended. The member "
              "then gets no probation, and its drain continues. It cannot be combined with `token`."),
    ASSUME_DEAD_FIELD(14, group_join_args,
                      "Whether earlier processes with this ID have stopped, so that nothing waits for them. "
                      "With `token`, it ends a wait that has begun."),
    FIELD(15, BOOL, group_join_args, explicit_on_conflict, "explicit_on_conflict", .level = FORMER_LEVEL,
          .flags = FIELD_HIDDEN | FIELD_DROPPABLE | FIELD_DEFAULTED),
};
const struct record group_join_record = RECORD("group_join", group_join_args, join_fields);

static const struct field leave_fields[] = {
    MEMBER_FIELDS(group_leave_args),
    FIELD(3, UINT, group_leave_args, token, "token", .needs = "!force",
          .about = "Fencing token of the membership, as returned by the join."),
    FIELD(4, BOOL, group_leave_args, force, "force",
          .about = "Remove the member without its token, even if it has failed. This requires the `manage` "
                   "permission."),
    FIELD(5, BOOL, group_leave_args, failed, "failed", .level = 7,
          .about = "Report that the service has crashed, so that the member becomes `failed` instead of "
                   "`left`. It cannot be combined with `force`."),
    ASSUME_DEAD_FIELD(6, group_leave_args,
                      "With `force`, whether the member has stopped, so that its leadership, shards and "
                      "attachments pass on immediately (default: false)."),
};
const struct record group_leave_record = RECORD("group_leave", group_leave_args, leave_fields);

static const struct field drain_fields[] = {
    MEMBER_FIELDS(group_drain_args),
    FIELD(3, UINT, group_drain_args, token, "token", .min = 1,
          .about =
              "Fencing token of the membership. Without it, the request requires the `manage` permission."),
    FIELD(4, BOOL, group_drain_args, undo, "undo",
          .about = "End the drain, so that the member receives work again. Without `token`, this also ends "
                   "the member's probation."),
    FIELD(5, UINT, group_drain_args, if_token, "if_token", .level = 5, .min = 1,
          .about =
              "Act only if this is still the member's fencing token. Unlike `token`, it lets an operator "
              "drain a member of another identity."),
    FIELD(6, BOOL, group_drain_args, sticky, "sticky", .level = 7,
          .about = "Keep the ID out of service across restarts, until `undo`. Without `token`, the member "
                   "may also have failed or left, and cannot undo the drain itself. A member that stays away "
                   "is remembered for a year, and counts toward `max_members`."),
};
const struct record group_drain_record = RECORD("group_drain", group_drain_args, drain_fields);

static const struct field fail_fields[] = {
    MEMBER_FIELDS(group_fail_args),
    FIELD(3, UINT, group_fail_args, token, "token", .min = 1,
          .about = "Mark the member as failed only if this is still its fencing token."),
};
const struct record group_fail_record = RECORD("group_fail", group_fail_args, fail_fields);

static const struct field members_args_fields[] = {
    FIELD(1, NAME, member_list_args, group, "group", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the group."),
    FIELD(2, CHOICE, member_list_args, state, "state", .choices = member_shown_choices,
          .about = "List only the members in this state."),
    FIELD(3, TEXT, member_list_args, filter.zone, "zone", .max = 64,
          .about = "List only the members in this zone."),
    FIELD(4, TEXT, member_list_args, filter.tag, "tag", .max = 255,
          .about = "List only the members that have this tag."),
    FIELD(5, BOOL, member_list_args, eligible, "eligible",
          .about = "List only the members that can receive work."),
    PAGE_LIMIT(6, "Maximum number of items to return."),
    PAGE_CURSOR(7, GROUP_ID_MAX),
    FIELD(8, CHOICE, member_list_args, breaker, "breaker", .choices = member_breaker_choices,
          .about = "List only the members whose circuit breaker is in this state."),
    MEMBER_VERSION_FIELD(9, member_list_args),
    FIELD(10, BOOL, member_list_args, serving, "serving", .level = 7,
          .about =
              "List only the members that should receive traffic now, among those that match `zone`, `tag` "
              "and `version`. Like `group.pick`, this takes standbys and panic mode into account."),
};
const struct record member_list_args_record =
    RECORD("group_members_args", member_list_args, members_args_fields);

static const struct field history_args_fields[] = {
    FIELD(1, NAME, group_history_args, group, "group", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the group."),
    FIELD(2, TEXT, group_history_args, id, "id", .max = GROUP_ID_MAX,
          .about = "Return only this member, including its transitions and daily history."),
    PAGE_LIMIT(3, "Maximum number of members to return."),
    PAGE_CURSOR(4, GROUP_ID_MAX),
};
const struct record group_history_args_record =
    RECORD("group_history_args", group_history_args, history_args_fields);

/* --- heartbeats --- */

static const struct field heartbeat_fields[] = {
    FIELD(1, NAME, group_beat_args, group, "group", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the group."),
    FIELD(2, NAME, group_beat_args, id, "id", .flags = FIELD_REQUIRED, .max = GROUP_ID_MAX,
          .about = "ID of the member."),
    FIELD(3, UINT, group_beat_args, token, "token", .flags = FIELD_REQUIRED, .min = 1,
          .about = "Fencing token of the membership, as returned by the join."),
    FIELD(4, UINT, group_beat_args, load, "load", .flags = FIELD_FRACTION, .max = 1000000000,
          .about = "Current load, in a unit that all members of the group use. It may be a fraction such as "
                   "0.35, and is rounded to six decimal places."),
    FIELD(5, CHOICE, group_beat_args, health, "health", .choices = member_health_choices,
          .about = "Health that the member reports. A change takes effect after the number of consecutive "
                   "heartbeats set by the group's `rise` or `fall`."),
    FIELD(6, UINT, group_beat_args, inflight, "inflight", .flags = FIELD_FRACTION, .max = 1000000000,
          .about = "Number of requests that the member is processing. It may be a fraction, and is rounded "
                   "to six decimal places."),
    FIELD(7, UINT, group_beat_args, capacity, "capacity", .flags = FIELD_FRACTION, .max = 1000000000,
          .about = "Number of requests that the member can process concurrently, or 0 if unknown. It may be "
                   "a fraction, and is rounded to six decimal places."),
    FIELD(8, JSON, group_beat_args, metrics, "metrics", .max = METRICS_MAX,
          .about = "Any JSON value with further measurements, which is shown with the member."),
    FIELD(9, BOOL, group_beat_args, stalled, "stalled", .level = 7,
          .about = "Report that the program is blocked. This counts as `health=fail`, but panic mode uses "
                   "the member only as a last resort."),
    FIELD(10, TEXT, group_beat_args, health_reason, "health_reason", .max = REASON_MAX, .level = 8,
          .about = "Why the member has this health, such as the output of a failed check. It is shown with "
                   "the member until a heartbeat reports the health again."),
};
const struct record group_beat_record = RECORD("group_heartbeat", group_beat_args, heartbeat_fields);

static const struct field heartbeats_fields[] = {
    FIELD(1, LIST, group_beats_args, members, "members", .flags = FIELD_REQUIRED | FIELD_EACH,
          .max = BATCH_MAX, .record = &group_beat_record, .about = "The heartbeats, one for each member."),
};
const struct record group_beats_record = RECORD("group_heartbeats", group_beats_args, heartbeats_fields);

static const struct field note_fields[] = {
    FIELD(1, BOOL, heartbeat_note, said, "said"),
    FIELD(2, UINT, heartbeat_note, load, "load", .flags = FIELD_FRACTION, .max = 1000000000),
    FIELD(3, UINT, heartbeat_note, inflight, "inflight", .flags = FIELD_FRACTION, .max = 1000000000),
    FIELD(4, UINT, heartbeat_note, capacity, "capacity", .flags = FIELD_FRACTION, .max = 1000000000),
    FIELD(5, CHOICE, heartbeat_note, health, "health", .choices = member_health_choices),
    FIELD(6, JSON, heartbeat_note, metrics, "metrics"),
    FIELD(7, BOOL, heartbeat_note, stalled, "stalled", .level = 7),
    FIELD(8, TEXT, heartbeat_note, health_reason, "health_reason", .level = 8),
};
const struct record heartbeat_note_record = RECORD("beat_note", heartbeat_note, note_fields);

static const struct field item_fields[] = {
    FIELD(1, LEASE, observe_item, lease, "lease"),
    FIELD(2, UINT, observe_item, token, "token"),
    FIELD(3, UINT, observe_item, what, "what"),
    FIELD(4, UINT, observe_item, value, "value"),
};
static const struct record item_record = RECORD("group_observe_item", observe_item, item_fields);

static const struct field observe_fields[] = {
    FIELD(1, UINT, group_observe_args, term, "term"),
    FIELD(2, LIST, group_observe_args, items, "items", .record = &item_record, .max = OBSERVE_MAX),
};
const struct record group_observe_record = RECORD("group_observe", group_observe_args, observe_fields);

/* --- load balancing and discovery --- */

static const char *const policy_choices[] = {"two_choices",  "round_robin", "random", "weighted",
                                             "least_loaded", "hash",        NULL};
static const char *const zone_choices[] = {"prefer", "only", NULL};
static const struct field pick_fields[] = {
    FIELD(1, NAME, group_pick_args, group, "group", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the group."),
    FIELD(2, CHOICE, group_pick_args, policy, "policy", .initial = POLICY_TWO_CHOICES,
          .choices = policy_choices,
          .about = "Load-balancing policy. `two_choices` picks the less loaded of two members that are drawn "
                   "at random by weight. `round_robin` picks each member in turn, and `weighted` a random "
                   "one, both in proportion to weight. `random` ignores weights, and `hash` picks the owner "
                   "of `key`. `least_loaded` picks the least loaded of all members, which suits a small "
                   "number of long requests. It adds one request for each pick until the next heartbeat, so "
                   "use `two_choices` for measures such as CPU usage. A member's load is `inflight` divided "
                   "by `capacity` if it reports a capacity, otherwise `inflight` if that is above 0, and "
                   "otherwise `load`. A member with twice the `weight` is expected to carry twice the load."),
    FIELD(3, TEXT, group_pick_args, key, "key", .max = 480,
          .about = "With `policy=hash`, the key whose owner is picked."),
    FIELD(4, TEXT, group_pick_args, zone, "zone", .max = 64, .about = "Zone of the caller."),
    FIELD(5, CHOICE, group_pick_args, zone_rule, "zone_rule", .needs = "zone", .initial = ZONE_PREFER,
          .choices = zone_choices,
          .about = "Whether members in `zone` are preferred (`prefer`) or required (`only`)."),
    FIELD(6, UINT, group_pick_args, n, "n", .min = 1, .max = PICKS_MAX, .initial = 1,
          .about = "Number of different members to pick."),
    FIELD(7, TEXTS, group_pick_args, exclude, "exclude", .max = EXCLUDED_MAX,
          .about = "IDs of members not to pick, such as those that the caller has already tried."),
    MEMBER_TAG_FIELD(8, group_pick_args),
    MEMBER_VERSION_FIELD(9, group_pick_args),
};
const struct record group_pick_record = RECORD("group_pick", group_pick_args, pick_fields);

static const struct field owners_args_fields[] = {
    FIELD(1, NAME, group_owners_args, group, "group", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the group."),
    FIELD(2, TEXT, group_owners_args, key, "key", .flags = FIELD_REQUIRED, .max = 480,
          .about = "Key whose owners are returned."),
    FIELD(3, UINT, group_owners_args, n, "n", .min = 1, .max = OWNERS_MAX, .initial = 1,
          .about = "Number of owners to return: the current owner, followed by the members that would take "
                   "over from it."),
};
const struct record group_owners_args_record =
    RECORD("group_owners_args", group_owners_args, owners_args_fields);

static const struct field call_results_fields[] = {
    FIELD(1, NAME, group_call_results, id, "id", .flags = FIELD_REQUIRED, .max = GROUP_ID_MAX,
          .about = "ID of the member."),
    FIELD(2, UINT, group_call_results, ok, "ok", .max = CALLS_MAX,
          .about = "Number of successful calls since the previous report."),
    FIELD(3, UINT, group_call_results, failed, "failed", .max = CALLS_MAX,
          .about = "Number of failed calls since the previous report."),
    FIELD(4, UINT, group_call_results, slow, "slow", .max = CALLS_MAX,
          .about = "Number of calls since the previous report that were too slow to be useful. They count as "
                   "failures."),
    FIELD(5, TEXT, group_call_results, complaint, "complaint", .flags = FIELD_HIDDEN, .level = 3),
};
static const struct record call_results_record =
    RECORD("group_call_results", group_call_results, call_results_fields);

static const struct field report_fields[] = {
    FIELD(1, NAME, group_report_args, group, "group", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the group."),
    FIELD(
        2, NAME, group_report_args, reporter, "reporter", .flags = FIELD_REQUIRED, .max = 255,
        .about =
            "Name of the reporting client. Several clients must report failures before a member is ejected."),
    FIELD(3, LIST, group_report_args, results, "results", .flags = FIELD_REQUIRED | FIELD_EACH,
          .max = RESULTS_MAX, .record = &call_results_record,
          .about = "One result for each member that the client called."),
};
const struct record group_report_record = RECORD("group_report", group_report_args, report_fields);

static const struct field export_fields[] = {
    FIELD(1, NAME, group_export_args, group, "group", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the group."),
    MEMBER_TAG_FIELD(2, group_export_args),
    MEMBER_VERSION_FIELD(3, group_export_args),
};
const struct record group_export_record = RECORD("group_export", group_export_args, export_fields);

static const struct field export_all_fields[] = {
    FIELD(1, TEXT, group_export_args, group, "prefix", .max = 255,
          .about = "Export only the groups whose names start with this prefix."),
    MEMBER_TAG_FIELD(2, group_export_args),
    MEMBER_VERSION_FIELD(3, group_export_args),
};
const struct record group_export_all_record =
    RECORD("group_export_all", group_export_args, export_all_fields);

static const struct field discover_fields[] = {
    FIELD(
        1, TEXT, group_discover_args, groups, "groups", .max = 16384,
        .about =
            "Up to 256 groups, separated by commas. Each may be followed by `;tag=TAG`, `;version=VERSION`, "
            "`;load` and `;since=REVISION`. The latter is for a copy that is older than the request's "
            "`since`, and 0 "
            "requests the whole list. Within a name, write `%`, `,` and `;` as `%25`, `%2C` and `%3B`."),
};
const struct record group_discover_record = RECORD("group_discover", group_discover_args, discover_fields);

/* --- shards and broadcasts --- */

static const struct field shards_args_fields[] = {
    FIELD(1, NAME, group_shards_args, group, "group", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the group."),
    FIELD(2, TEXT, group_shards_args, member, "member", .max = GROUP_ID_MAX,
          .about = "List only the shards that this member owns or is about to receive."),
    FIELD(3, TEXT, group_shards_args, key, "key", .max = 480,
          .about = "List only the shard that this key belongs to."),
};
const struct record group_shards_args_record =
    RECORD("group_shards_args", group_shards_args, shards_args_fields);

static const struct field shard_ack_fields[] = {
    FIELD(1, NAME, group_shard_ack_args, group, "group", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the group."),
    FIELD(2, UINT, group_shard_ack_args, number, "number", .flags = FIELD_REQUIRED,
          .about = "Number of the shard, starting at 0."),
    FIELD(3, UINT, group_shard_ack_args, token, "token", .flags = FIELD_REQUIRED,
          .about = "Fencing token with which the member owns the shard."),
};
const struct record group_shard_ack_record =
    RECORD("group_shard_ack", group_shard_ack_args, shard_ack_fields);

static const struct field broadcast_fields[] = {
    FIELD(1, NAME, group_broadcast_args, group, "group", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the group."),
    FIELD(2, NAME, group_broadcast_args, name, "name", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the broadcast, which tells members what it is about."),
    FIELD(3, JSON, group_broadcast_args, payload, "payload", .max = GROUP_BROADCAST_MAX,
          .about = "Any JSON value for the recipients."),
    FIELD(4, TEXT, group_broadcast_args, zone, "zone", .flags = FIELD_SELECTOR, .max = 64,
          .about = "Zone to which the broadcast is restricted."),
    FIELD(5, TEXT, group_broadcast_args, tag, "tag", .flags = FIELD_SELECTOR, .max = 255,
          .about = "Tag that a member must have to receive the broadcast."),
    FIELD(6, DURATION, group_broadcast_args, timeout_ms, "timeout", .min = 100, .max = TIMEOUT_MAX_MS,
          .initial = TIMEOUT_MS, .about = "How long the recipients have to acknowledge the broadcast."),
    FIELD(7, UINT, group_broadcast_args, percent, "percent", .needs = "!count", .min = 1, .max = PERCENT,
          .initial = PERCENT,
          .about =
              "Percentage of the recipients that must acknowledge the broadcast for it to be satisfied."),
    FIELD(8, UINT, group_broadcast_args, count, "count", .min = 1, .max = GROUP_RECIPIENTS_MAX,
          .about = "Number of acknowledgments that satisfy the broadcast. If set, it replaces `percent`."),
};
const struct record group_broadcast_record =
    RECORD("group_broadcast_args", group_broadcast_args, broadcast_fields);

static const struct field broadcast_ack_fields[] = {
    FIELD(1, NAME, group_broadcast_ack_args, group, "group", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the group."),
    FIELD(2, UINT, group_broadcast_ack_args, number, "number", .flags = FIELD_REQUIRED,
          .about = "Number of the broadcast."),
    FIELD(3, NAME, group_broadcast_ack_args, member, "member", .flags = FIELD_REQUIRED, .max = GROUP_ID_MAX,
          .about = "ID of the member that acknowledges the broadcast."),
    FIELD(4, UINT, group_broadcast_ack_args, token, "token", .flags = FIELD_REQUIRED,
          .about = "Fencing token of the membership, as returned by the join."),
    FIELD(5, JSON, group_broadcast_ack_args, response, "response", .max = GROUP_RESPONSE_MAX,
          .about = "Any JSON value for the sender."),
};
const struct record group_broadcast_ack_record =
    RECORD("group_broadcast_ack", group_broadcast_ack_args, broadcast_ack_fields);

static const struct field broadcast_get_fields[] = {
    FIELD(1, NAME, group_broadcast_get_args, group, "group", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the group."),
    FIELD(2, UINT, group_broadcast_get_args, number, "number", .flags = FIELD_REQUIRED,
          .about = "Number of the broadcast. Later broadcasts have higher numbers."),
    FIELD(3, DURATION, group_broadcast_get_args, wait_ms, "wait", .max = 600000,
          .about = "How long to wait until the broadcast is no longer open. If it is still open by then, the "
                   "response is 304."),
};
const struct record group_broadcast_get_record =
    RECORD("group_broadcast_get", group_broadcast_get_args, broadcast_get_fields);

static const struct field broadcasts_args_fields[] = {
    FIELD(1, NAME, group_broadcasts_args, group, "group", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the group."),
    FIELD(2, TEXT, group_broadcasts_args, member, "member", .max = GROUP_ID_MAX,
          .about = "List only the broadcasts that this member still has to acknowledge."),
};
const struct record group_broadcasts_args_record =
    RECORD("group_broadcasts_args", group_broadcasts_args, broadcasts_args_fields);
