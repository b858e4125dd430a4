#include "coord/primitive/group/rows/group_row.h"

#include "base/check.h"
#include "coord/primitive/group/contract/group_settings.h"
#include "coord/primitive/group/rows/group_totals.h"

static const struct field group_fields[] = {
    FIELD(1, RECORD, group_row, config, "config", .record = &group_config_record),
    FIELD(2, UINT, group_row, counts[MEMBER_ALIVE], "alive"),
    FIELD(3, UINT, group_row, counts[MEMBER_SUSPECT], "suspect"),
    FIELD(4, UINT, group_row, counts[MEMBER_FAILED], "failed"),
    FIELD(5, UINT, group_row, counts[MEMBER_LEFT], "left"),
    FIELD(6, UINT, group_row, version, "version"),
    FIELD(7, UINT, group_row, created_ms, "created_ms"),
    FIELD(8, UINT, group_row, revision, "revision"),
    FIELD(9, TEXT, group_row, leader, "leader"),
    FIELD(10, UINT, group_row, leader_token, "leader_token"),
    FIELD(11, UINT, group_row, guarded_ms, "guarded_ms"),
    FIELD(12, UINT, group_row, window_ms, "window_ms"),
    FIELD(13, UINT, group_row, window_failed, "window_failed"),
    FIELD(16, UINT, group_row, guarded_total_ms, "guarded_total_ms"),
    FIELD(17, UINT, group_row, broadcasts, "broadcasts"),
    FIELD(18, UINT, group_row, shards_moving, "shards_moving"),
    FIELD(20, UINT, group_row, guard_timer_ms, "guard_timer_ms"),
    FIELD(21, UINT, group_row, shards_timer_ms, "shards_timer_ms"),
    FIELD(22, UINT, group_row, guarded, "guarded"),
    FIELD(23, UINT, group_row, shards, "shards"),
    FIELD(24, UINT, group_row, shards_free, "shards_free"),
    FIELD(25, UINT, group_row, guard_round, "guard_round"),
    FIELD(26, UINT, group_row, targets, "targets"),
    FIELD(27, CHOICE, group_row, guard_cause, "guard_cause", .choices = guard_cause_choices),
    FIELD(28, UINT, group_row, ejected, "ejected"),
    FIELD(29, UINT, group_row, half_open, "half_open"),
    FIELD(30, UINT, group_row, draining, "draining"),
    FIELD(31, UINT, group_row, broadcasts_end_ms, "broadcasts_end_ms"),
    FIELD(32, UINT, group_row, leader_timer_ms, "leader_timer_ms"),
    FIELD(33, UINT, group_row, eligible, "eligible"),
    FIELD(34, TEXT, group_row, former, "former", .level = 2),
    FIELD(35, UINT, group_row, former_token, "former_token", .level = 2),
    FIELD(36, UINT, group_row, former_lease, "former_lease", .level = 2),
    FIELD(37, UINT, group_row, guard_up, "guard_up", .level = 3),
    FIELD(38, UINT, group_row, deleted, "deleted", .level = 3),
    FIELD(39, UINT, group_row, forget_timer_ms, "forget_timer_ms", .level = 3),
    FIELD(40, UINT, group_row, drained, "drained", .level = 3),
    FIELD(41, UINT, group_row, rescan_ms, "rescan_ms", .level = 5),
    FIELD(42, UINT, group_row, withheld, "withheld", .level = 7),
    FIELD(60, UINT, group_row, set_revision, "set_revision", .level = 3),
};
static const struct record group_record = RECORD("group_row", group_row, group_fields);

uint64_t group_count(const struct group_row *row)
{
    uint64_t count = 0;
    for (size_t state = MEMBER_ALIVE; state <= MEMBER_STATES; state++) count += row->counts[state];
    return count;
}

static bool idle(const struct group_row *row)
{
    return !row->config && !group_count(row) && !row->broadcasts && !row->guard_timer_ms &&
           !row->shards_timer_ms && !row->leader_timer_ms && !row->forget_timer_ms;
}

static bool is_idle(struct apply *apply, struct slice name)
{
    struct group group;
    group_load(&group, apply, name);
    CHECK(group.kept);
    return idle(&group.row);
}

static const struct object_kind kept = {KEY_GROUP, KEY_GROUP_KEPT, GROUP_KEPT_MAX, is_idle};

void group_load(struct group *group, struct apply *apply, struct slice name)
{
    *group = (struct group){.apply = apply, .name = name};
    struct key key = key_with(KEY_GROUP, name);
    group->kept = row_get(apply, key_slice(&key), &group_record, &group->row);
    group->exists = group->row.created_ms > 0;
    group->config = group->row.config ? *group->row.config : group_config_default;
    member_totals_begin(group);
}

void group_save(struct group *group)
{
    if (!group->changed) return;
    struct key key = key_with(KEY_GROUP, group->name);
    if (!group->exists) {
        group->row.created_ms = group->apply->time_ms;
        group->row.set_revision = group->apply->index;
    }
    group->row.revision = group->apply->index;
    row_put(group->apply, key_slice(&key), &group_record, &group->row);
    member_totals_end(group);
    if (!group->kept)
        object_keep(group->apply, &kept, group->name);
    else if (idle(&group->row))
        object_forget_surplus(group->apply, &kept);
    group->kept = group->exists = true;
    group->changed = false;
}

/* A deleted group keeps an empty row until it is evicted as idle. The row counts the members that are yet
 * to be deleted. */
void group_remove(struct group *group)
{
    struct key key = key_with(KEY_GROUP, group->name);
    const struct group_row *row = &group->row;
    struct group_row empty = {
        .counts = {[MEMBER_FAILED] = row->counts[MEMBER_FAILED], [MEMBER_LEFT] = row->counts[MEMBER_LEFT]},
        .deleted = row->deleted,
        .forget_timer_ms = row->forget_timer_ms};
    CHECK(!row->guard_timer_ms && !row->shards_timer_ms && !row->broadcasts);
    CHECK(!row->leader_timer_ms && !row->former.size);
    CHECK(!row->counts[MEMBER_ALIVE] && !row->counts[MEMBER_SUSPECT]);
    if (!row->counts[MEMBER_FAILED] && !row->counts[MEMBER_LEFT]) empty.deleted = 0;
    group->row = empty;
    row_put(group->apply, key_slice(&key), &group_record, &group->row);
    member_totals_end(group);
    group->exists = group->changed = false;
}

void group_save_forgotten(struct group *group)
{
    if (group->exists)
        group_save(group);
    else
        group_remove(group);
}

void group_check_kept(struct rows *rows, uint64_t count)
{
    object_check_kept(rows, &kept, count);
}
