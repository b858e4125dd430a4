#include "coord/primitive/group/transitions/group_former.h"

#include "coord/lease/lease.h"
#include "coord/lease/lease_pin.h"
#include "coord/object/object.h"
#include "coord/primitive/group/rows/group_tags.h"
#include "coord/primitive/group/rows/member_row.h"
#include "coord/primitive/group/rows/shard_row.h"
#include "coord/primitive/group/transitions/group_leader.h"
#include "coord/primitive/group/transitions/group_shard.h"

static void add(struct group *group, const struct member *member, struct former_object object, uint64_t token)
{
    struct former former = {.object = object, .token = token, .lease = member->lease, .owner = member->id};
    if (object.part.data[0] == FORMER_SHARD)
        former.note =
            former_note(group->apply, &former_shard_record, &(struct former_shard){group->row.shards});
    former_add(group->apply, &former,
               object_tag(group->apply, group->name, GROUP_ATTACHED_MEMBER, member->id));
}

static void add_leadership(struct group *group, const struct member *member)
{
    const struct group_row *row = &group->row;
    uint64_t token = slice_equal(row->leader, member->id)   ? row->leader_token
                     : slice_equal(row->former, member->id) ? row->former_token
                                                            : 0;
    if (token >= member->token)
        add(group, member, group_formers(group->apply, group->name, FORMER_LEADER), token);
}

static void add_shards(struct group *group, const struct member *member)
{
    struct key from = shard_owner_key(group->name, member->id);
    const size_t head = from.size;
    struct slice key, value;
    struct shard shard;
    uint64_t number;
    while (group->row.shards && rows_next(group->apply->rows, &from, head, &key, &value)) {
        key = slice_skip(key, head);
        CHECK(take_u64be(&key, &number) && shard_get(group, number, &shard));
        add(group, member, shard_formers(group->apply, group->name, number), shard.token);
    }
}

void member_take_away(struct group *group, struct member *member, enum end_reason reason)
{
    struct apply *apply = group->apply;
    lease_mark_taken(apply, member->lease, reason);
    if (!lease_is_taken(apply, member->lease)) return;
    lease_pin(apply, member->lease);
    lease_detach(apply, member->lease, GROUP_CODE,
                 object_tag(apply, group->name, GROUP_ATTACHED_MEMBER, member->id));
    add_leadership(group, member);
    add_shards(group, member);
    if (lease_has_attachments(apply, member->lease))
        add(group, member, member_formers(apply, group->name, member->id), member->token);
    member->former_wait = member_former_wait(group, member->id);
}

void group_former_gone(struct group *group, const struct former *former)
{
    struct slice rest = slice_skip(former->object.part, 1);
    struct member member;
    uint64_t number;
    switch (former->object.part.data[0]) {
    case FORMER_LEADER:
        if (group->exists) group_leader_pass_on(group, former->owner);
        return;
    case FORMER_SHARD:
        CHECK(take_u64be(&rest, &number));
        if (number < group->row.shards)
            shard_pass_on(group, number, former->owner);
        else if (group->row.shards)
            shards_sooner(group, group->apply->time_ms);
        return;
    default:
        if (!group->exists || !member_get(group, former->owner, &member)) return;
        member.former_wait = member_former_wait(group, member.id);
        member_put(group, &member);
    }
}

static bool next_process(struct apply *apply, struct former_processes which, struct key *from,
                         struct former *former)
{
    struct former_object object = which.id.size ? member_formers(apply, which.group, which.id)
                                                : group_formers(apply, which.group, FORMER_MEMBER);
    while (apply->level >= FORMER_LEVEL && former_next(apply, object, from, former))
        if ((!which.token || former->token == which.token) && (!which.own || former_is_own(apply, former)) &&
            lease_is_taken(apply, former->lease))
            return true;
    return false;
}

bool former_processes_exist(struct apply *apply, struct former_processes which)
{
    struct former former;
    return next_process(apply, which, &(struct key){.size = 0}, &former);
}

void former_processes_end(struct apply *apply, struct former_processes which)
{
    struct key from = {.size = 0};
    struct former former;
    while (next_process(apply, which, &from, &former)) lease_end(apply, former.lease, END_RELEASED);
}
