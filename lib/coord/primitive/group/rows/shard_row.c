#include "coord/primitive/group/rows/shard_row.h"

#include "base/check.h"
#include "coord/primitive/group/rows/group_tags.h"

static const struct field row_fields[] = {
    FIELD(1, UINT, shard, number, "number"),
    FIELD(2, UINT, shard, token, "token"),
    FIELD(3, CHOICE, shard, state, "state", .choices = shard_state_choices),
    FIELD(4, UINT, shard, since_ms, "since_ms"),
    FIELD(5, TEXT, shard, owner, "owner"),
    FIELD(6, TEXT, shard, next, "next"),
    FIELD(7, TEXT, shard, last, "last"),
};
static const struct record row_record = RECORD("shard_row", shard, row_fields);

static struct key shard_key(struct slice group, uint64_t number)
{
    struct key key = key_named(KEY_SHARD, group);
    key_number(&key, number);
    return key;
}

struct key shard_owner_key(struct slice group, struct slice owner)
{
    struct key key = key_named(KEY_SHARD_OF, group);
    key_name(&key, owner);
    return key;
}

bool shard_get(struct group *group, uint64_t number, struct shard *shard)
{
    struct key key = shard_key(group->name, number);
    return row_get(group->apply, key_slice(&key), &row_record, shard);
}

static void count(struct group *group, const struct shard *shard, uint64_t by)
{
    if (shard->state == SHARD_FREE) group->row.shards_free += by;
    if (shard->state == SHARD_REVOKING) group->row.shards_moving += by;
}

/* Adds or deletes the shard's KEY_SHARD_OF row. */
static void mark_owner(struct group *group, const struct shard *shard, bool has)
{
    if (!shard->owner.size) return;
    struct key key = shard_owner_key(group->name, shard->owner);
    key_number(&key, shard->number);
    if (has)
        rows_put(group->apply->rows, key_slice(&key), slice_of(NULL, 0));
    else
        CHECK(row_delete(group->apply, key_slice(&key)));
}

void shard_put(struct group *group, struct shard *shard, const struct shard *before)
{
    struct key key = shard_key(group->name, shard->number);
    count(group, before, UINT64_MAX); /* Subtracts 1. */
    count(group, shard, 1);
    mark_owner(group, before, false);
    mark_owner(group, shard, true);
    shard->since_ms = group->apply->time_ms;
    row_put(group->apply, key_slice(&key), &row_record, shard);
    group->row.version = group->apply->index;
    group->changed = true;
}

void shards_create(struct group *group)
{
    for (uint64_t number = 0; number < group->config.shards; number++) {
        struct shard shard = {.number = number, .state = SHARD_FREE};
        struct key key = shard_key(group->name, number);
        row_put(group->apply, key_slice(&key), &row_record, &shard);
    }
    group->row.shards_free = group->row.shards = group->config.shards;
    group->changed = true;
}

void group_shards_forget(struct group *group)
{
    for (uint64_t number = 0; number < group->row.shards; number++) {
        struct key key = shard_key(group->name, number);
        struct shard shard;
        CHECK(shard_get(group, number, &shard));
        mark_owner(group, &shard, false);
        CHECK(row_delete(group->apply, key_slice(&key)));
    }
    group->row.shards = group->row.shards_free = group->row.shards_moving = 0;
    group_set_timer(group, GROUP_WORK_SHARDS, 0);
    group->changed = true;
}
