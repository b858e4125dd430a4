#include "coord/primitive/group/operations/group_hooks.h"

#include "base/check.h"
#include "coord/lease/lease.h"
#include "coord/primitive/group/rows/group_row.h"
#include "coord/primitive/group/rows/group_tags.h"
#include "coord/primitive/group/rows/member_row.h"
#include "coord/primitive/group/rows/shard_row.h"
#include "coord/primitive/group/transitions/group_broadcast.h"
#include "coord/primitive/group/transitions/group_forget.h"
#include "coord/primitive/group/transitions/group_former.h"
#include "coord/primitive/group/transitions/group_guard.h"
#include "coord/primitive/group/transitions/group_guard_rounds.h"
#include "coord/primitive/group/transitions/group_leader.h"
#include "coord/primitive/group/transitions/group_rebalance.h"
#include "coord/primitive/group/transitions/group_state.h"
#include "coord/primitive/group/transitions/member_timer.h"

void group_timer(struct apply *apply, uint64_t at_ms, struct slice tag)
{
    struct slice name, rest;
    char work;
    CHECK(object_parse_tag(tag, &name, &work, &rest));
    switch (work) {
    case GROUP_WORK_MEMBER:
        member_timer(apply, name, rest, at_ms);
        return;
    case GROUP_WORK_GUARD:
        group_guard_timer(apply, name);
        return;
    case GROUP_WORK_LEADER:
        group_leader_timer(apply, name);
        return;
    case GROUP_WORK_SHARDS:
        group_shards_timer(apply, name);
        return;
    case GROUP_WORK_FORGET:
        group_forget_timer(apply, name);
        return;
    default:
        CHECK(work == GROUP_WORK_BROADCAST);
        group_broadcast_timer(apply, name, rest);
    }
}

static struct group *load_once(struct apply *apply, struct slice name)
{
    if (apply->group.loaded && slice_equal(apply->group.loaded->name, name)) return apply->group.loaded;
    group_leases_ended(apply);
    apply->group.loaded = arena_alloc(apply->arena, sizeof *apply->group.loaded);
    group_load(apply->group.loaded, apply, name);
    return apply->group.loaded;
}

void group_leases_ended(struct apply *apply)
{
    if (apply->group.loaded) group_save(apply->group.loaded);
    apply->group.loaded = NULL;
}

void group_lease_ended(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason)
{
    struct slice name, id;
    struct member member;
    char kind;
    CHECK(object_parse_tag(tag, &name, &kind, &id));
    struct group *group = load_once(apply, name);
    if (kind == GROUP_ATTACHED_FORMER) {
        CHECK(group->row.former_lease == lease);
        group_former_stopped(group);
        return;
    }
    CHECK(member_get(group, id, &member) && member.lease == lease);
    if (reason != END_EXPIRED) member_take_away(group, &member, reason);
    member.lease = 0;
    if (reason != END_EXPIRED) {
        member_enter(group, &member, MEMBER_LEFT, MEMBER_REMOVED);
    } else if (group_guards(group, &member)) {
        member_enter(group, &member, MEMBER_SUSPECT, MEMBER_EXPIRED);
    } else {
        member_enter(group, &member, MEMBER_FAILED, MEMBER_EXPIRED);
    }
}

void group_former_ended(struct apply *apply, const struct former *former, enum end_reason reason)
{
    (void)reason;
    group_former_gone(load_once(apply, former->object.name), former);
}

static bool has_lease(struct apply *apply, struct slice group, struct slice id, struct member *member)
{
    struct lease_row lease;
    return member_brief(apply, group, id, member) && lease_get(apply, member->lease, &lease);
}

static bool is_member(struct apply *apply, struct slice group, struct slice id, uint64_t token)
{
    struct member member;
    return has_lease(apply, group, id, &member) && member.token == token;
}

/* A shard that is being revoked still belongs to its owner, which may have to store a checkpoint. */
static bool owns_shard(struct apply *apply, struct slice name, struct slice digits, uint64_t token)
{
    enum { NUMBER_DIGITS = 9 };
    struct group group = {.apply = apply, .name = name};
    struct shard shard;
    struct member owner;
    if (!slice_starts_with_digit(digits)) return false;
    uint64_t number = slice_take_number(&digits, NUMBER_DIGITS);
    return !digits.size && shard_get(&group, number, &shard) && shard.state != SHARD_FREE &&
           shard.token == token && has_lease(apply, name, shard.owner, &owner);
}

const struct fence_kind group_fences[] = {
    {.prefix = "member/",
     .rule = RULE_ALL_FENCES,
     .parent = GROUPS_PATH,
     .part = "/members/",
     .is_current = is_member},
    {.prefix = "shard/",
     .rule = RULE_ALL_FENCES,
     .parent = GROUPS_PATH,
     .part = "",
     .is_current = owns_shard},
    {.prefix = NULL},
};

struct slice group_tag_path(struct apply *apply, struct slice tag)
{
    struct slice name, id;
    char kind;
    CHECK(object_parse_tag(tag, &name, &kind, &id));
    return member_path(apply, name, id);
}
