/* Groups as operators see to them: their settings, delete, force. */
#include "base/check.h"
#include "coord/legacy/legacy.h"
#include "coord/legacy/details.h"
#include "coord/level.h"
#include "coord/primitive/group/group.h"
#include "coord/thresholds.h"

enum { SECOND = 1000, MINUTE = 60 * SECOND, HOUR = 60 * MINUTE, DELETED_MAX = 1000, PROBES_DEFAULT = 3 };
#define DAY (24ull * HOUR)
#define YEAR (366ull * DAY)

static const char *const detector_choices[] = {"fixed", "phi", NULL};

/* X(number, type, member, name of the argument, min, max, initial, about): one list for the row, for what GET
 * shows, for PUT and for the defaults. */
#define SETTINGS(X)                                                                                          \
    X(2, DURATION, ttl_ms, "ttl", SECOND, DAY, 15 * SECOND,                                                  \
      "Default for how long a member may go without a heartbeat before it fails.")                           \
    X(3, DURATION, suspect_ms, "suspect", 0, DAY, 0,                                                         \
      "How long a member may go without a heartbeat before it becomes suspect. 0 selects two thirds of "     \
      "its TTL plus half a second.")                                                                         \
    X(4, UINT, phi, "phi", 10, 160, 80,                                                                      \
      "With `detector=phi`, the suspicion threshold in tenths. For example, 85 means a phi of 8.5.")         \
    X(5, DURATION, probation_ms, "probation", 0, DAY, MINUTE,                                                \
      "How long a member that restarts after a failure is not eligible, unless no other member is. "         \
      "The duration doubles with each "                                                                      \
      "further failure within an hour, up to 30 minutes. A setting above 30 minutes is never doubled.")      \
    X(6, DURATION, reap_failed_ms, "reap_failed", SECOND, YEAR, 72 * HOUR,                                   \
      "How long failed members stay in the member list. A change also applies to members that have already " \
      "failed.")                                                                                             \
    X(7, DURATION, reap_left_ms, "reap_left", SECOND, YEAR, DAY,                                             \
      "How long members that have left stay in the member list. A change also applies to members that have " \
      "already left.")                                                                                       \
    X(8, UINT, guard_percent, "guard", 0, 100, 30,                                                           \
      "Percentage of members that may fail within one TTL before the mass-failure guard keeps further "      \
      "ones suspect. 0 disables the guard.")                                                                 \
    X(9, UINT, guard_min, "guard_min", 1, 100000, 3,                                                         \
      "Number of members that may fail within one TTL without triggering the mass-failure guard, even "      \
      "if they exceed the percentage set by `guard`.")                                                       \
    X(10, DURATION, guard_max_ms, "guard_max", SECOND, DAY, 2 * MINUTE,                                      \
      "How long the mass-failure guard keeps members suspect. After that, it lets a tenth of the group "     \
      "fail every 10 seconds.")                                                                              \
    X(11, UINT, rise, "rise", 1, 100, 2,                                                                     \
      "Number of consecutive heartbeats that must report better health before the change takes effect.")     \
    X(12, UINT, fall, "fall", 1, 100, 2,                                                                     \
      "Number of consecutive heartbeats that must report worse health before the change takes effect.")      \
    X(13, UINT, panic_percent, "panic", 0, 100, 50,                                                          \
      "Panic threshold. If less than this percentage of the members is eligible, picks include "             \
      "those on probation, and if that is not enough, also the unhealthy and ejected ones.")                 \
    X(14, UINT, eject_percent, "eject", 0, 100, 0,                                                           \
      "Percentage of failed calls at which a member is ejected. 0 disables ejection.")                       \
    X(15, UINT, eject_requests, "eject_requests", 1, 1000000, 20,                                            \
      "Minimum number of reported calls within 10 seconds before a member can be ejected.")                  \
    X(16, UINT, eject_reporters, "eject_reporters", 1, 1000, 2,                                              \
      "Number of different clients that must report failures before a member is ejected.")                   \
    X(17, DURATION, eject_ms, "eject_for", SECOND, DAY, 30 * SECOND,                                         \
      "Duration of a member's first ejection. It doubles with each further ejection.")                       \
    X(18, DURATION, eject_max_ms, "eject_for_max", SECOND, DAY, 5 * MINUTE,                                  \
      "Maximum duration of an ejection.")                                                                    \
    X(19, UINT, eject_max_percent, "eject_max", 0, 100, 30,                                                  \
      "Maximum percentage of members that may be ejected or half-open at the same time.")                    \
    X(20, UINT, shards, "shards", 0, GROUP_SHARDS_MAX, 0,                                                    \
      "Number of shards to distribute among the members. 0 disables sharding.")                              \
    X(21, DURATION, rebalance_ms, "rebalance", 0, DAY, 10 * SECOND,                                          \
      "Delay between a change of members and the resulting shard moves.")                                    \
    X(22, UINT, move_limit, "move_limit", 1, GROUP_SHARDS_MAX, 64,                                           \
      "Maximum number of shards that move at the same time.")                                                \
    X(23, UINT, max_members, "max_members", 1, 1000000, 100000,                                              \
      "Maximum number of alive and suspect members. Further joins are rejected. To stay within this "        \
      "number, coordd also deletes the oldest failed or departed members early.")

struct put_args {
    struct slice group;
    struct group_config config;
    uint64_t if_match, given;
};

#define OF_ROW(position, kind, field, argument, least, most, first, phrase)                                  \
    FIELD(position, kind, group_config, field, #field, .about = phrase),
#define OF_PUT(position, kind, field, argument, least, most, first, phrase)                                  \
    FIELD(position, kind, put_args, config.field, argument, .min = least, .max = most, .initial = first,     \
          .shown = #field, .about = phrase),
#define OF_DEFAULT(position, kind, field, argument, least, most, first, phrase) .field = first,

#define DETECTOR                                                                                             \
    "Failure detector that makes a member suspect: after a `fixed` time without heartbeats, "                \
    "or after a gap that is unusual for that member (`phi`)."
#define PROBES                                                                                               \
    "Number of probe picks that a half-open member receives per 10 seconds. If the probes are "              \
    "inconclusive, the member returns after being half-open for as long as it was ejected, and for at "      \
    "least 10 seconds."
#define LEADER "Whether the group has a leader, which is the member that has been alive the longest."

static const struct field config_fields[] = {
    SETTINGS(OF_ROW)
        FIELD(25, CHOICE, group_config, detector, "detector", .choices = detector_choices, .about = DETECTOR),
    FIELD(26, BOOL, group_config, leader, "leader", .about = LEADER),
    FIELD(27, UINT, group_config, eject_probes, "eject_probes", .about = PROBES),
};
const struct record group_config_record = RECORD("group_config", group_config, config_fields);

const struct group_config group_config_default = {SETTINGS(OF_DEFAULT).detector = DETECTOR_FIXED,
                                                  .eject_probes = PROBES_DEFAULT};

#define NAME_FIELD(structure)                                                                                \
    FIELD(1, NAME, structure, group, "group", .flags = FIELD_REQUIRED, .max = 255,                           \
          .about = "Name of the group.")

static const struct field put_fields[] = {
    NAME_FIELD(put_args),
    SETTINGS(OF_PUT) FIELD(25, CHOICE, put_args, config.detector, "detector", .initial = DETECTOR_FIXED,
                           .choices = detector_choices, .about = DETECTOR),
    FIELD(26, BOOL, put_args, config.leader, "leader", .about = LEADER),
    FIELD(27, UINT, put_args, config.eject_probes, "eject_probes", .min = 1, .max = 1000,
          .initial = PROBES_DEFAULT, .about = PROBES),
    IF_MATCH_FIELD(62, put_args),
    FIELD_GIVEN(63, put_args),
};
const struct record group_put_record = RECORD_ALL("group_put", put_args, put_fields);
const struct record group_patch_record = RECORD("group_patch", put_args, put_fields);

static const struct field name_fields[] = {NAME_FIELD(group_name_args)};
const struct record group_name_record = RECORD("group_name", group_name_args, name_fields);

void group_put(struct apply *apply, const void *arguments)
{
    const struct put_args *args = arguments;
    struct group group;
    group_load(&group, apply, args->group);
    bool made = !group.exists, deals_anew = args->config.shards != group.config.shards;
    if (!object_settings_match(apply, args->if_match, group.row.set_revision, group.row.revision)) return;
    if (deals_anew && group.row.shards != group.row.shards_free) {
        group_refuse(&group, NULL, OUTCOME_GROUP_NOT_EMPTY,
                     slice_text(DETAIL(apply, OLD_SHARDS_OWNED,
                                       "shards cannot be changed while members own shards; keep the current "
                                       "number, or have all members leave first")));
        return;
    }
    if (deals_anew) group_shards_forget(&group);
    const struct group_config before = group.config;
    group.config = args->config;
    group.row.config = &args->config;
    group.row.version = group.row.set_revision = apply->index;
    group.changed = true;
    group_emit(&group, NULL, GROUP_SET);
    group_guard_set(&group, &before);
    group_guard_look(&group);
    group_leader_refresh(&group);
    group_shards_look(&group);
    group_forget_refresh(&group);
    group_save(&group);
    apply_answer(apply, made ? OUTCOME_CREATED : OUTCOME_OK, &group_view_record, group_view_of(&group));
}

void group_patch(struct apply *apply, const void *arguments)
{
    struct put_args *args = arena_alloc(apply->arena, sizeof *args);
    struct group group;
    *args = *(const struct put_args *)arguments;
    if (!group_require(&group, apply, args->group)) return;
    record_complete(&group_patch_record, args, &(struct put_args){args->group, .config = group.config});
    group_put(apply, args);
}

/* --- delete --- */

struct delete_args {
    struct slice group;
    bool force;
};
static const struct field delete_fields[] = {
    NAME_FIELD(delete_args),
    FIELD(2, BOOL, delete_args, force, "force",
          .about = "Delete the group even if it has alive or suspect members. Their memberships end."),
};
const struct record group_delete_record = RECORD("group_delete", delete_args, delete_fields);

/* Many that are gone are forgotten in entries of their own. */
static void delete_members(struct group *group)
{
    static const enum member_state up_states[] = {MEMBER_ALIVE, MEMBER_SUSPECT};
    struct key from = member_first(group->name, 0, slice_of(NULL, 0));
    struct member member;
    for (size_t i = 0; i < 2 && group_count(&group->row) > thresholds.deleted_members; i++) {
        struct key first = member_first(group->name, up_states[i], slice_of(NULL, 0));
        while (member_next(group, up_states[i], &first, &member))
            member_enter(group, &member, MEMBER_LEFT, MEMBER_REMOVED);
    }
    if (group_count(&group->row) > thresholds.deleted_members) {
        group->row.deleted = group->apply->index;
        group_forget_refresh(group);
        return;
    }
    while (member_next(group, 0, &from, &member)) {
        if (member.state == MEMBER_ALIVE || member.state == MEMBER_SUSPECT)
            member_enter(group, &member, MEMBER_LEFT, MEMBER_REMOVED);
        member_set_timer(group, &member, 0);
        member_delete(group, &member);
    }
}

/* Rejects the request and returns true if more members are up than one entry may delete. */
static bool rejects_large_delete(struct group *group, uint64_t up)
{
    if (!rule_holds(group->apply, RULE_GONE_MEMBERS)) return group_rejects_large_delete_below_3(group);
    if (up <= DELETED_MAX) return false;
    group_refuse(group, NULL, OUTCOME_GROUP_NOT_EMPTY,
                 SLICE("a group with more than 1,000 alive or suspect members cannot be deleted; have them "
                       "leave first"));
    return true;
}

void group_delete(struct apply *apply, const void *arguments)
{
    const struct delete_args *args = arguments;
    struct group group;
    if (!group_require(&group, apply, args->group)) return;
    uint64_t up = group.row.counts[MEMBER_ALIVE] + group.row.counts[MEMBER_SUSPECT];
    if (!args->force && up) {
        group_refuse(&group, NULL, OUTCOME_GROUP_NOT_EMPTY, slice_of(NULL, 0));
    } else if (!rejects_large_delete(&group, up)) {
        group.config.leader = false;
        group.config.shards = 0;
        group_shards_forget(&group);
        delete_members(&group);
        group_set_timer(&group, GROUP_WORK_LEADER, 0);
        group_broadcasts_forget(&group);
        group_emit(&group, NULL, GROUP_REMOVED);
        group_remove(&group);
        apply_answer(apply, OUTCOME_NOTHING, NULL, NULL);
    }
}

/* --- force --- */

struct forced {
    struct slice group;
    uint64_t failed, left;
};
static const struct field forced_fields[] = {
    FIELD(1, NAME, forced, group, "group", .about = "Name of the group."),
    FIELD(2, UINT, forced, failed, "failed",
          .about = "Number of members that this request marked as failed."),
    FIELD(3, UINT, forced, left, "left",
          .about =
              "Number of guarded members that remain and will be marked as failed immediately afterwards."),
};
const struct record group_forced_record = RECORD("group_forced", forced, forced_fields);

void group_force(struct apply *apply, const void *arguments)
{
    const struct group_name_args *args = arguments;
    struct group group;
    if (!group_require(&group, apply, args->group)) return;
    struct forced *result = arena_alloc(apply->arena, sizeof *result);
    *result = (struct forced){.group = args->group, .failed = group_force_guarded(&group)};
    result->left = group.row.guarded;
    apply_answer(apply, OUTCOME_OK, &group_forced_record, result);
    group_save(&group);
}
