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

static const struct field note_fields[] = {FIELD(1, UINT, former_shard, shards, "shards")};
const struct record former_shard_record = RECORD("former_shard", former_shard, note_fields);

/* With a different number of shards, any shard can contain work of any former one. No shard is then granted, so all
 * former owners of a group have the same note. */
uint64_t shard_former_wait(const struct group *group, uint64_t number)
{
    struct former_object all = group_formers(group->apply, group->name, FORMER_SHARD);
    struct former first;
    struct former_shard note;
    if (!former_first(group->apply, all, &first)) return 0;
    former_read_note(group->apply, &first, &former_shard_record, &note);
    if (note.shards != group->row.shards) return first.wait;
    return former_wait(group->apply, shard_formers(group->apply, group->name, number));
}
