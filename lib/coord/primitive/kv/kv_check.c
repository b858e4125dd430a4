/* The invariants of kv.h, by its numbers. */
#include "coord/primitive/kv/kv.h"

#include "base/check.h"
#include "coord/primitive/kv/kv_count.h"

static bool agree(const struct kv_version *a, const struct kv_version *b)
{
    return a->revision == b->revision && a->space_revision == b->space_revision &&
           a->create_revision == b->create_revision && a->create_space_revision == b->create_space_revision &&
           a->version == b->version && a->lease == b->lease && a->size == b->size && a->before == b->before &&
           a->height == b->height && a->jump == b->jump && a->jump_height == b->jump_height &&
           a->deleted == b->deleted && a->lease_alias == b->lease_alias;
}

static void check_version(const struct kv_version *version, uint64_t revision)
{
    bool put = version->version != 0;
    CHECK(version->revision == revision && version->size == version->value.size);
    CHECK(put || version->deleted);
    CHECK(put == (version->create_revision != 0) && put == (version->create_space_revision != 0));
    CHECK(version->create_revision <= version->revision);
    CHECK(version->create_space_revision <= version->space_revision);
    CHECK(!put || (version->version == 1) == (version->create_revision == version->revision));
    CHECK(version->before < version->revision && version->jump <= version->before);
    CHECK((version->before == 0) == (version->jump == 0) && (version->before == 0) == (version->height == 0));
}

/* 1, 2. How many rows the key's chain has. */
static uint64_t check_chain(struct apply *apply, struct slice key, const struct kv_version *newest)
{
    uint64_t floor = events_floor(apply->rows), count = 1;
    struct kv_version version, before, far;
    CHECK(kv_version_of(apply, key, newest->revision, &version) && agree(newest, &version));
    check_version(&version, newest->revision);
    CHECK(!newest->deleted || newest->revision >= floor);
    for (; version.before; version = before, count++) {
        arena_reset(apply->arena);
        bool there = kv_version_of(apply, key, version.before, &before);
        CHECK(there ? version.revision >= floor : version.revision <= floor);
        if (!there) break;
        check_version(&before, version.before);
        CHECK(before.height + 1 == version.height && before.space_revision < version.space_revision);
        if (kv_version_of(apply, key, version.jump, &far)) CHECK(far.height == version.jump_height);
        if (version.version > 1)
            CHECK(!before.deleted && before.version + 1 == version.version &&
                  before.create_revision == version.create_revision);
        else
            CHECK(version.version || !before.deleted); /* a put may come in place of a delete */
    }
    return count;
}

/* 3 */
static void check_lease(struct apply *apply, struct slice key, const struct kv_version *newest)
{
    if (!newest->lease || newest->deleted) return;
    struct long_key attachment;
    CHECK(lease_is_ending(apply, newest->lease) ||
          lease_alias_of(apply, newest->lease) == newest->lease_alias);
    CHECK(rows_has(apply->rows, long_key_tagged(&attachment, KEY_ATTACHMENT, newest->lease, KV_CODE, key)));
}

/* Every row of a kind, by its key without the kind, which is valid until the next one. */
static bool next_row(struct rows *rows, struct long_key *from, struct slice *key)
{
    struct slice value;
    if (!rows_next_long(rows, from, 1, key, &value)) return false;
    *key = slice_of(from->bytes + 1, key->size - 1);
    return true;
}

static uint64_t check_keys(struct apply *apply, enum key_kind kind, uint64_t *rows, uint64_t *attached)
{
    struct long_key from;
    long_key_of(&from, kind);
    struct kv_version newest;
    struct slice key;
    uint64_t keys = 0;
    while (next_row(apply->rows, &from, &key)) {
        CHECK(key.size && key.size <= KV_KEY_MAX && kv_newest(apply, key, &newest) && !newest.value.size);
        CHECK(newest.deleted == (kind == KEY_KEY_DELETED));
        struct long_key at;
        CHECK(!rows_has(apply->rows, long_key_with(&at, kind == KEY_KEY ? KEY_KEY_DELETED : KEY_KEY, key)));
        *rows += check_chain(apply, key, &newest);
        check_lease(apply, key, &newest);
        arena_reset(apply->arena);
        keys++;
        *attached += newest.lease && !newest.deleted;
    }
    return keys;
}

/* 3: how many keys are attached to a lease; `counts` loses one for a row that says so. */
static void check_count(struct apply *apply, uint64_t lease, uint64_t count, uint64_t excess,
                        uint64_t *counts)
{
    CHECK(kv_lease_keys(apply, lease) == count && kv_lease_excess(apply, lease) == excess);
    if (excess) --*counts;
    if (count > 1) --*counts;
}

/* 3: there are as many as keys that name a lease, so there is none beside. */
static void check_attachments(struct apply *apply, uint64_t attached)
{
    struct long_key from;
    long_key_of(&from, KEY_ATTACHMENT);
    struct kv_version newest;
    struct slice key;
    uint64_t lease, of = 0, count = 0, excess = 0, counts = rows_count(apply->rows, key_of(KEY_LEASE_KEYS));
    while (next_row(apply->rows, &from, &key)) {
        CHECK(take_u64be(&key, &lease) && key.size);
        if (key.data[0] != KV_CODE) continue;
        if (lease != of && of) check_count(apply, of, count, excess, &counts);
        count = lease == of ? count + 1 : 1;
        key = slice_skip(key, 1);
        excess = (lease == of ? excess : 0) + kv_key_excess(key);
        of = lease;
        arena_reset(apply->arena);
        CHECK(kv_newest(apply, key, &newest) && !newest.deleted && newest.lease == lease && attached--);
    }
    if (of) check_count(apply, of, count, excess, &counts);
    CHECK(!attached && !counts);
}

/* 4: the rows lie in the order of their revisions. */
static uint64_t check_space(struct apply *apply, uint64_t keys)
{
    struct long_key from;
    long_key_of(&from, KEY_VERSION);
    struct kv_space space = kv_space(apply);
    struct kv_version version, before = {.space_revision = 1};
    struct slice key;
    uint64_t rows = 0, revision;
    for (; next_row(apply->rows, &from, &key); rows++, before = version) {
        arena_reset(apply->arena);
        CHECK(take_u64be(&key, &revision) && kv_version_of(apply, key, revision, &version));
        if (revision == before.revision)
            CHECK(version.space_revision == before.space_revision);
        else
            CHECK(version.space_revision > before.space_revision);
    }
    CHECK(before.revision <= space.revision && before.space_revision <= space.space_revision);
    CHECK(space.keys == keys);
    return rows;
}

void kv_check(struct rows *rows, struct arena *arena)
{
    struct arena scratch = {0}; /* It is emptied for each row, so that the check does not keep all values. */
    struct apply apply = {.rows = rows, .arena = &scratch};
    uint64_t versions = 0, attached = 0, keys = check_keys(&apply, KEY_KEY, &versions, &attached);
    check_keys(&apply, KEY_KEY_DELETED, &versions, &attached);
    CHECK(check_space(&apply, keys) == versions);
    check_attachments(&apply, attached);
    arena_free(&scratch);
    kv_count_check(rows);
    kv_guard_check(rows, arena);
    kv_deletion_check(rows);
}
