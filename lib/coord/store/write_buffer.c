/* Implements the rows with a write buffer. Recent puts stay in memory and are flushed to the backing store
 * in one sorted pass when enough have accumulated. A lock that is held for a few milliseconds, with its
 * lease and timers, therefore usually never reaches the backing store.
 *
 * Each kind of row has its own tree. Most kinds have few buffered rows, so a lookup takes only a step or
 * two, no matter how many events are buffered.
 *
 * Invariants:
 * 1. A buffered row is newer than a stored row with the same key.
 * 2. There are no tombstones: a delete removes the row from the backing store immediately. */
#include "coord/store/stored.h"

#include "base/check.h"
#include "base/memory.h"
#include "base/sorted.h"
#include "coord/store/key.h"
#include "coord/store/undo.h"

enum { PAGE_BYTES = 4096, HEAD_SIZE = 22, ALONE_SIZE = 22, ROOM_STEP = 16 };

struct held {
    struct sorted_item item;
    struct held *next; /* next item in the free list */
    uint8_t *value;
    uint32_t size, room; /* size and capacity of `value` */
    uint16_t key_room;
    bool is_stored; /* the backing store has an older version of this row */
    uint8_t key[];
};

/* Caches a prefix of the greatest stored key of a kind, so that lookups of greater keys can skip the
 * backing store. Most new rows have such keys, because leases, events and many other rows are numbered
 * sequentially. The cache is invalidated when that row is deleted or when rows of the kind are flushed. */
struct last {
    bool known;
    uint8_t size; /* 0 if no row of this kind is stored */
    uint8_t head[HEAD_SIZE];
};

/* Caches the row whose key is only the kind byte, such as the cluster feature level or the number of
 * locks. Many log entries read these rows and few change them. Large values are not cached. */
struct alone {
    bool known, present;
    uint8_t size;
    uint8_t value[ALONE_SIZE];
};

struct kind {
    struct sorted held;
    struct held *spare; /* deleted rows, for reuse; most rows of a kind have the same size */
    struct last last;
    struct alone alone;
};

struct rows {
    struct stored *stored;
    struct arena arena; /* holds the buffered rows */
    size_t held_bytes, held_max;
    uint64_t digest;
    size_t changes;
    struct undo undo;
    struct kind kinds[256]; /* indexed by the first byte of the key */
};

struct rows *rows_new(struct stored *stored, uint64_t digest, size_t held_max)
{
    struct rows *rows = memory_new(sizeof *rows);
    rows->stored = stored;
    rows->digest = digest;
    rows->held_max = held_max;
    return rows;
}

void rows_free(struct rows *rows)
{
    arena_free(&rows->arena);
    undo_free(&rows->undo);
    free(rows);
}

struct stored *rows_stored(const struct rows *rows)
{
    return rows->stored;
}

uint64_t rows_digest(const struct rows *rows)
{
    return rows->digest;
}

size_t rows_changes(const struct rows *rows)
{
    return rows->changes;
}

size_t rows_held(const struct rows *rows)
{
    return rows->held_bytes;
}

/* --- the backing store --- */

static struct slice head_of(struct slice key)
{
    return slice_of(key.data, key.size < HEAD_SIZE ? key.size : HEAD_SIZE);
}

static struct kind *kind_of(struct rows *rows, struct slice key)
{
    return &rows->kinds[key.data[0]];
}

static void learn_last(struct rows *rows, uint8_t kind)
{
    struct last *last = &rows->kinds[kind].last;
    struct key end = {.size = 1, .bytes = {(uint8_t)(kind + 1)}};
    struct slice key, value;
    *last = (struct last){.known = kind < 255};
    if (!last->known || !stored_seek_back(rows->stored, key_slice(&end), &key, &value) || key.data[0] != kind)
        return;
    last->size = (uint8_t)head_of(key).size;
    memcpy(last->head, key.data, last->size);
}

/* Returns true if the cache proves that no stored row of this kind has this key or a greater one. */
static bool is_behind_all(struct rows *rows, struct slice key)
{
    const struct last *last = &kind_of(rows, key)->last;
    if (!last->known) learn_last(rows, key.data[0]);
    return last->known && (!last->size || slice_compare(head_of(key), slice_of(last->head, last->size)) > 0);
}

/* Invalidates the cached greatest key if `key`, which is about to be deleted, may be that key. */
static void forget_last(struct rows *rows, struct slice key)
{
    struct last *last = &kind_of(rows, key)->last;
    if (slice_equal(head_of(key), slice_of(last->head, last->size))) last->known = false;
}

static bool get_stored(struct rows *rows, struct slice key, struct slice *value)
{
    return !is_behind_all(rows, key) && stored_get(rows->stored, key, value);
}

/* --- the write buffer --- */

static struct held *held_at(struct rows *rows, struct slice key)
{
    return (struct held *)sorted_get(&kind_of(rows, key)->held, key);
}

static struct slice value_of(const struct held *held)
{
    return slice_of(held->value, held->size);
}

static size_t with_room(size_t size)
{
    return (size + ROOM_STEP - 1) / ROOM_STEP * ROOM_STEP;
}

/* `value` may overlap the row's current value. */
static void hold(struct rows *rows, struct held *held, struct slice value)
{
    if (value.size > held->room) {
        held->room = (uint32_t)with_room(value.size);
        held->value = arena_alloc(&rows->arena, held->room);
        rows->held_bytes += held->room;
    }
    if (value.size) memmove(held->value, value.data, value.size);
    held->size = (uint32_t)value.size;
}

static struct held *hold_new(struct rows *rows, struct slice key, bool is_stored)
{
    struct kind *kind = kind_of(rows, key);
    struct held *held = kind->spare;
    if (held && held->key_room >= key.size) {
        kind->spare = held->next;
        held->item = (struct sorted_item){0};
    } else {
        size_t room = with_room(key.size);
        held = arena_alloc(&rows->arena, sizeof *held + room);
        held->key_room = (uint16_t)room;
        rows->held_bytes += sizeof *held + room;
    }
    memmove(held->key, key.data, key.size);
    held->item.key = slice_of(held->key, key.size);
    held->is_stored = is_stored;
    sorted_add(&kind->held, &held->item);
    return held;
}

static void hold_nothing(struct rows *rows)
{
    for (size_t i = 0; i < 256; i++) {
        rows->kinds[i].held = (struct sorted){0};
        rows->kinds[i].spare = NULL;
        rows->kinds[i].last.known = false;
    }
    rows->held_bytes = 0;
    arena_reset(&rows->arena);
}

void rows_store_some(struct rows *rows, size_t max)
{
    for (size_t i = 0; i < 256; i++) {
        struct kind *kind = &rows->kinds[i];
        if (kind->held.root) kind->last.known = false;
        for (struct held *held; max && (held = (struct held *)sorted_take_first(&kind->held)); max--)
            stored_put(rows->stored, held->item.key, value_of(held));
        if (!max) return;
    }
    hold_nothing(rows);
}

void rows_store(struct rows *rows)
{
    rows_store_some(rows, SIZE_MAX);
}

void rows_anew(struct rows *rows, uint64_t digest)
{
    hold_nothing(rows);
    for (size_t i = 0; i < 256; i++) rows->kinds[i].alone.known = false;
    rows->digest = digest;
}

/* --- rows.h --- */

static bool get(struct rows *rows, struct slice key, struct slice *value)
{
    const struct held *held = held_at(rows, key);
    if (held) *value = value_of(held);
    return held || get_stored(rows, key, value);
}

static bool get_alone(struct rows *rows, struct slice key, struct slice *value)
{
    struct alone *alone = &kind_of(rows, key)->alone;
    if (!alone->known) {
        bool present = get(rows, key, value);
        if (present && value->size > ALONE_SIZE) return true;
        *alone = (struct alone){.known = true, .present = present};
        if (present && value->size) memcpy(alone->value, value->data, alone->size = (uint8_t)value->size);
    }
    *value = slice_of(alone->value, alone->size);
    return alone->present;
}

bool rows_get(struct rows *rows, struct slice key, struct slice *value)
{
    return key.size == 1 ? get_alone(rows, key, value) : get(rows, key, value);
}

static void changes(struct rows *rows, struct slice key, size_t value_size)
{
    rows->changes += 1 + value_size / PAGE_BYTES;
    if (key.size == 1) kind_of(rows, key)->alone.known = false;
}

bool rows_put(struct rows *rows, struct slice key, struct slice value)
{
    struct slice old;
    CHECK(key.size >= 1 && key.size <= KEY_SIZE_MAX);
    struct held *held = held_at(rows, key);
    bool present = held || get_stored(rows, key, &old);
    if (held) old = value_of(held);
    if (present && slice_equal(old, value)) return false;
    undo_note(&rows->undo, key, present ? &old : NULL);
    if (present) rows->digest -= row_hash(key, old);
    rows->digest += row_hash(key, value);
    changes(rows, key, value.size);
    hold(rows, held ? held : hold_new(rows, key, present), value);
    if (rows->held_bytes > rows->held_max) rows_store(rows);
    return !present;
}

void rows_append(struct rows *rows, struct slice key, struct slice value)
{
    CHECK(!rows->held_bytes);
    rows->digest += row_hash(key, value);
    changes(rows, key, value.size);
    stored_append(rows->stored, key, value);
    kind_of(rows, key)->last.known = false;
}

static void let_go(struct kind *kind, struct held *held)
{
    sorted_remove(&kind->held, &held->item);
    held->next = kind->spare;
    kind->spare = held;
}

bool rows_delete(struct rows *rows, struct slice key)
{
    struct slice old;
    struct held *held = held_at(rows, key);
    if (!held && !get_stored(rows, key, &old)) return false;
    if (held) old = value_of(held);
    undo_note(&rows->undo, key, &old);
    rows->digest -= row_hash(key, old);
    changes(rows, key, 0);
    if (held) let_go(kind_of(rows, key), held);
    if (!held || held->is_stored) {
        forget_last(rows, key);
        /* This must be the last use of `key`, which may point into the deleted row. */
        stored_delete(rows->stored, key);
    }
    return true;
}

static bool give(const struct held *held, struct slice *key, struct slice *value)
{
    *key = held->item.key;
    *value = value_of(held);
    return true;
}

bool rows_seek(struct rows *rows, struct slice from, struct slice *key, struct slice *value)
{
    const struct held *held = (const struct held *)sorted_seek(&kind_of(rows, from)->held, from);
    bool found = !is_behind_all(rows, from) && stored_seek(rows->stored, from, key, value) &&
                 key->data[0] == from.data[0];
    return held && (!found || slice_compare(held->item.key, *key) <= 0) ? give(held, key, value) : found;
}

bool rows_seek_back(struct rows *rows, struct slice before, struct slice *key, struct slice *value)
{
    const struct held *held = (const struct held *)sorted_seek_back(&kind_of(rows, before)->held, before);
    struct slice least = held ? held->item.key : slice_of(before.data, 1);
    bool found = !is_behind_all(rows, least) && stored_seek_back(rows->stored, before, key, value) &&
                 key->data[0] == before.data[0];
    return held && (!found || slice_compare(held->item.key, *key) >= 0) ? give(held, key, value) : found;
}

void rows_savepoint(struct rows *rows)
{
    undo_start(&rows->undo);
}

void rows_savepoint_end(struct rows *rows, bool keep)
{
    undo_finish(&rows->undo, rows, keep);
}
