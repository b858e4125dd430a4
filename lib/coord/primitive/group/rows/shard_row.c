#include "coord/primitive/group/rows/shard_row.h"

#include "base/check.h"
#include "coord/level.h"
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

static struct slice heir_of(const struct shard *shard)
{
    if (shard->state == SHARD_FREE) return shard->last;
    return shard->next;
}

static struct key heirs_key(struct slice group)
{
    return shard_owner_key(group, slice_of(NULL, 0));
}

static struct key heir_key(struct slice group, struct slice heir)
{
    struct key key = heirs_key(group);
    key_name(&key, heir);
    return key;
}

static bool heirs_are_indexed(const struct group *group)
{
    struct key key = heirs_key(group->name);
    return rows_has(group->apply->rows, key_slice(&key));
}

static struct list numbers_under(struct group *group, struct key from)
{
    const size_t head = from.size;
    struct list list = {
        arena_alloc(group->apply->arena, rows_count(group->apply->rows, from) * sizeof(uint64_t)), 0};
    uint64_t *numbers = list.items;
    for (struct slice key, value; rows_next(group->apply->rows, &from, head, &key, &value);) {
        key = slice_skip(key, head);
        CHECK(take_u64be(&key, &numbers[list.count++]));
    }
    return list;
}

struct list shards_owned_by(struct group *group, struct slice id)
{
    return numbers_under(group, shard_owner_key(group->name, id));
}

struct list shards_meant_for(struct group *group, struct slice id)
{
    if (!group->row.shards_free && !group->row.shards_moving) return (struct list){0};
    if (heirs_are_indexed(group)) return numbers_under(group, heir_key(group->name, id));
    uint64_t *numbers = arena_alloc(group->apply->arena, group->row.shards * sizeof *numbers);
    struct list list = {numbers, 0};
    struct shard shard;
    for (uint64_t number = 0; number < group->row.shards; number++) {
        CHECK(shard_get(group, number, &shard));
        if (slice_equal(heir_of(&shard), id)) numbers[list.count++] = number;
    }
    return list;
}

static void count(struct group *group, const struct shard *shard, uint64_t by)
{
    if (shard->state == SHARD_FREE) group->row.shards_free += by;
    if (shard->state == SHARD_REVOKING) group->row.shards_moving += by;
}

/* Adds or deletes the row of an index that has this prefix. */
static void mark(struct group *group, struct key key, uint64_t number, bool has)
{
    key_number(&key, number);
    if (has)
        rows_put(group->apply->rows, key_slice(&key), slice_of(NULL, 0));
    else
        CHECK(row_delete(group->apply, key_slice(&key)));
}

static void mark_owner(struct group *group, const struct shard *shard, bool has)
{
    if (shard->owner.size) mark(group, shard_owner_key(group->name, shard->owner), shard->number, has);
}

static void mark_heir(struct group *group, const struct shard *shard, bool has)
{
    if (heir_of(shard).size && heirs_are_indexed(group))
        mark(group, heir_key(group->name, heir_of(shard)), shard->number, has);
}

void shards_index_heirs(struct group *group)
{
    struct key key = heirs_key(group->name);
    struct shard shard;
    if (!rule_holds(group->apply, RULE_SHARDS_INDEXED) || !group->row.shards || heirs_are_indexed(group))
        return;
    rows_put(group->apply->rows, key_slice(&key), slice_of(NULL, 0));
    for (uint64_t number = 0; number < group->row.shards; number++) {
        CHECK(shard_get(group, number, &shard));
        mark_heir(group, &shard, true);
    }
}

uint64_t shards_check_heirs(struct group *group)
{
    uint64_t rows = 1;
    struct shard shard;
    if (!heirs_are_indexed(group)) return 0;
    CHECK(group->row.shards);
    for (uint64_t number = 0; shard_get(group, number, &shard); number++) {
        if (!heir_of(&shard).size) continue;
        struct key key = heir_key(group->name, heir_of(&shard));
        key_number(&key, number);
        CHECK(rows_has(group->apply->rows, key_slice(&key)));
        rows++;
    }
    return rows;
}

void shard_put(struct group *group, struct shard *shard, const struct shard *before)
{
    struct key key = shard_key(group->name, shard->number);
    count(group, before, UINT64_MAX); /* Subtracts 1. */
    count(group, shard, 1);
    mark_owner(group, before, false);
    mark_owner(group, shard, true);
    mark_heir(group, before, false);
    mark_heir(group, shard, true);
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
        mark_heir(group, &shard, false);
        CHECK(row_delete(group->apply, key_slice(&key)));
    }
    struct key heirs = heirs_key(group->name);
    if (heirs_are_indexed(group)) row_delete(group->apply, key_slice(&heirs));
    group->row.shards = group->row.shards_free = group->row.shards_moving = 0;
    group_set_timer(group, GROUP_WORK_SHARDS, 0);
    group->changed = true;
}
