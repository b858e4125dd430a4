/* See storage_quota.h and quota_rows.h. */
#include "coord/object/quota_rows.h"

static const struct field range_fields[] = {
    FIELD(1, BYTES, quota_range, quota, "quota"),
    FIELD(2, BYTES, quota_range, to, "to"),
    FIELD(3, BYTES, quota_range, counted_to, "counted_to"),
};
const struct record quota_range_record = RECORD("quota_range", quota_range, range_fields);

const uint8_t quota_count_key[] = {KEY_USAGE};

/* --- rows --- */

struct slice quota_use_key(struct long_key *key, struct slice name)
{
    long_key_of(key, KEY_USAGE);
    long_key_byte(key, USAGE_OF_QUOTA);
    return long_key_bytes(key, name);
}

struct storage_quota_use quota_use_of(struct rows *rows, struct slice name)
{
    struct storage_quota_use use = {.name = name};
    struct long_key key;
    struct slice value;
    CHECK(rows_get(rows, quota_use_key(&key, name), &value) && take_u64le(&value, &use.bytes) &&
          take_u64le(&value, &use.max_bytes));
    return use;
}

void quota_use_put(struct rows *rows, const struct storage_quota_use *use)
{
    const uint64_t value[] = {use->bytes, use->max_bytes};
    struct long_key key;
    rows_put(rows, quota_use_key(&key, use->name), slice_of(value, sizeof value));
}

bool storage_quota_next(struct apply *apply, struct storage_quota_use *use)
{
    struct long_key from;
    struct slice key, value;
    quota_use_key(&from, use->name);
    long_key_byte(&from, 0);
    if (!rows_next_long(apply->rows, &from, 2, &key, &value)) return false;
    *use = quota_use_of(apply->rows, arena_copy(apply->arena, slice_skip(key, 2)));
    return true;
}

bool quota_previous_range(struct rows *rows, struct slice *key, struct quota_range *range)
{
    struct slice value;
    if (!rows_seek_back(rows, *key, key, &value) || key->size == 1) return false;
    CHECK(record_decode(&quota_range_record, range, value, NULL));
    return true;
}

/* --- writes --- */

struct storage_quota storage_quota_of(struct apply *apply, const char *parent, struct slice name)
{
    if (!rows_has(apply->rows, slice_of(quota_count_key, 1))) return (struct storage_quota){0};
    struct long_key at;
    struct quota_range range;
    long_key_with(&at, KEY_USAGE, slice_text(parent));
    struct slice path = slice_skip(long_key_bytes(&at, name), 1), key = long_key_byte(&at, 0);
    if (!quota_previous_range(apply->rows, &key, &range) || slice_compare(path, range.to) >= 0)
        return (struct storage_quota){0};
    return (struct storage_quota){quota_use_of(apply->rows, arena_copy(apply->arena, range.quota)),
                                  slice_compare(path, range.counted_to) < 0};
}

struct slice storage_quota_excess(struct apply *apply, const struct storage_quota *quota, uint64_t before,
                                  uint64_t after)
{
    const struct storage_quota_use *use = &quota->use;
    if (!use->name.size || after <= before || use->bytes + (after - before) <= use->max_bytes)
        return (struct slice){0};
    return arena_printf(apply->arena,
                        "the storage quota %.*s allows %llu bytes, of which %llu are used, and this write "
                        "needs %llu more; delete keys, purge tasks, or raise the quota's max_bytes",
                        SLICE_ARGS(use->name), (unsigned long long)use->max_bytes,
                        (unsigned long long)use->bytes, (unsigned long long)(after - before));
}

/* The counter is read again, because another object of the quota may have changed in the meantime. */
void storage_quota_count(struct apply *apply, const struct storage_quota *quota, uint64_t before,
                         uint64_t after)
{
    if (!quota->counts_object) return;
    struct storage_quota_use use = quota_use_of(apply->rows, quota->use.name);
    use.bytes += after - before;
    quota_use_put(apply->rows, &use);
}
