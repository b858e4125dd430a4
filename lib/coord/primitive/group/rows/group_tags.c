#include "coord/primitive/group/rows/group_tags.h"

#include "base/check.h"

struct slice group_work_tag(struct apply *apply, enum group_work work, struct slice group, struct slice rest)
{
    return object_tag(apply, group, (char)work, rest);
}

static uint64_t *timer_slot(struct group *group, enum group_work work)
{
    if (work == GROUP_WORK_SHARDS) return &group->row.shards_timer_ms;
    if (work == GROUP_WORK_LEADER) return &group->row.leader_timer_ms;
    if (work == GROUP_WORK_FORGET) return &group->row.forget_timer_ms;
    CHECK(work == GROUP_WORK_GUARD);
    return &group->row.guard_timer_ms;
}

void group_set_timer(struct group *group, enum group_work work, uint64_t at_ms)
{
    struct slice what = group_work_tag(group->apply, work, group->name, slice_of(NULL, 0));
    if (timer_move(group->apply, timer_slot(group, work), at_ms, GROUP_CODE, what)) group->changed = true;
}

void member_set_timer(struct group *group, struct member *member, uint64_t at_ms)
{
    struct slice what = group_work_tag(group->apply, GROUP_WORK_MEMBER, group->name, member->id);
    timer_move(group->apply, &member->timer_ms, at_ms, GROUP_CODE, what);
}

bool group_timer_is_set(struct apply *apply, uint64_t at_ms, struct slice tag)
{
    struct key key = key_tagged(KEY_TIMER, at_ms, GROUP_CODE, tag);
    return rows_has(apply->rows, key_slice(&key));
}

struct slice group_former_tag(struct group *group)
{
    return object_tag(group->apply, group->name, GROUP_ATTACHED_FORMER, slice_of(NULL, 0));
}

bool group_member_of_lease(struct apply *apply, uint64_t lease, struct slice *name, struct slice *id)
{
    struct key from = key_numbered(KEY_ATTACHMENT, lease);
    struct slice key, value;
    char kind;
    key_byte(&from, GROUP_CODE);
    if (!rows_seek(apply->rows, key_slice(&from), &key, &value) || !slice_starts_with(key, key_slice(&from)))
        return false;
    return object_parse_tag(slice_skip(arena_copy(apply->arena, key), from.size), name, &kind, id) &&
           kind == GROUP_ATTACHED_MEMBER;
}
