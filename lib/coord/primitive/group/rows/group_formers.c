#include "coord/primitive/group/rows/group_formers.h"

static struct key part_of(enum group_former kind)
{
    struct key part = {.size = 0};
    key_byte(&part, (uint8_t)kind);
    return part;
}

static struct former_object object_of(struct apply *apply, struct slice group, const struct key *part)
{
    return (struct former_object){GROUP_CODE, group, arena_copy(apply->arena, key_slice(part))};
}

struct former_object group_formers(struct apply *apply, struct slice group, enum group_former kind)
{
    struct key part = part_of(kind);
    return object_of(apply, group, &part);
}

struct former_object member_formers(struct apply *apply, struct slice group, struct slice id)
{
    struct key part = part_of(FORMER_MEMBER);
    key_name(&part, id);
    return object_of(apply, group, &part);
}

struct former_object shard_formers(struct apply *apply, struct slice group, uint64_t number)
{
    struct key part = part_of(FORMER_SHARD);
    key_number(&part, number);
    return object_of(apply, group, &part);
}

uint64_t group_former_wait(const struct group *group, enum group_former kind)
{
    return former_wait(group->apply, group_formers(group->apply, group->name, kind));
}

uint64_t member_former_wait(const struct group *group, struct slice id)
{
    return former_wait(group->apply, member_formers(group->apply, group->name, id));
}

uint64_t shard_former_wait(const struct group *group, uint64_t number)
{
    return former_wait(group->apply, shard_formers(group->apply, group->name, number));
}
