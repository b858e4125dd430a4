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

enum { PAGE_BYTES = 4096, PREFIX_SIZE = 22, SINGLETON_SIZE = 22, CAPACITY_STEP = 16 };

struct buffered {
    struct sorted_item item;
    struct buffered *next; /* next item in the free list */
    uint8_t *value;
    uint32_t size, capacity; /* size and capacity of `value` */
    uint16_t key_capacity;
    bool is_stored; /* the backing store has an older version of this row */
    uint8_t key[];
};

/* Caches a prefix of the greatest stored key of a kind, so that lookups of greater keys can skip the
 * backing store. Most new rows have such keys, because leases, events and many other rows are numbered
 * sequentially. The cache is invalidated when that row is deleted or when rows of the kind are flushed. */
struct last_key {
    bool known;
    uint8_t size; /* 0 if no row of this kind is stored */
    uint8_t prefix[PREFIX_SIZE];
};

/* Caches the row whose key is only the kind byte, such as the cluster feature level or the number of
 * locks. Many log entries read these rows and few change them. Large values are not cached. */
struct singleton {
    bool known, present;
    uint8_t size;
    uint8_t value[SINGLETON_SIZE];
};

struct kind {
    struct sorted buffered;
    struct buffered *free_list; /* deleted rows, for reuse; most rows of a kind have the same size */
    struct last_key last_key;
    struct singleton singleton;
};

struct rows {
    struct stored *stored;
    struct arena arena; /* holds the buffered rows */
    size_t buffer_bytes, buffer_max;
    uint64_t digest;
    size_t changes;
    struct undo undo;
    struct kind kinds[256]; /* indexed by the first byte of the key */
};

struct rows *rows_new(struct stored *stored, uint64_t digest, size_t buffer_max)
{
    struct rows *rows = memory_new(sizeof *rows);
    rows->stored = stored;
    rows->digest = digest;
    rows->buffer_max = buffer_max;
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

size_t rows_buffered(const struct rows *rows)
{
    return rows->buffer_bytes;
}

/* --- the backing store --- */

static struct slice prefix_of(struct slice key)
{
    return slice_of(key.data, key.size < PREFIX_SIZE ? key.size : PREFIX_SIZE);
}

static struct kind *kind_of(struct rows *rows, struct slice key)
{
    return &rows->kinds[key.data[0]];
}

static void load_last_key(struct rows *rows, uint8_t kind)
{
    struct last_key *last_key = &rows->kinds[kind].last_key;
    struct key end = {.size = 1, .bytes = {(uint8_t)(kind + 1)}};
    struct slice key, value;
    *last_key = (struct last_key){.known = kind < 255};
    if (!last_key->known || !stored_seek_back(rows->stored, key_slice(&end), &key, &value) ||
        key.data[0] != kind)
        return;
    last_key->size = (uint8_t)prefix_of(key).size;
    memcpy(last_key->prefix, key.data, last_key->size);
}

/* Returns true if the cache proves that no stored row of this kind has this key or a greater one. */
static bool is_after_stored(struct rows *rows, struct slice key)
{
    const struct last_key *last_key = &kind_of(rows, key)->last_key;
    if (!last_key->known) load_last_key(rows, key.data[0]);
    return last_key->known &&
           (!last_key->size || slice_compare(prefix_of(key), slice_of(last_key->prefix, last_key->size)) > 0);
}

/* Invalidates the cached greatest key if `key`, which is about to be deleted, may be that key. */
static void invalidate_last_key(struct rows *rows, struct slice key)
{
    struct last_key *last_key = &kind_of(rows, key)->last_key;
    if (slice_equal(prefix_of(key), slice_of(last_key->prefix, last_key->size))) last_key->known = false;
}

static bool get_stored(struct rows *rows, struct slice key, struct slice *value)
{
    return !is_after_stored(rows, key) && stored_get(rows->stored, key, value);
}

/* --- the write buffer --- */

static struct buffered *find_buffered(struct rows *rows, struct slice key)
{
    return (struct buffered *)sorted_get(&kind_of(rows, key)->buffered, key);
}

static struct slice value_of(const struct buffered *buffered)
{
    return slice_of(buffered->value, buffered->size);
}

static size_t round_capacity(size_t size)
{
    return (size + CAPACITY_STEP - 1) / CAPACITY_STEP * CAPACITY_STEP;
}

/* `value` may overlap the row's current value. */
static void set_value(struct rows *rows, struct buffered *buffered, struct slice value)
{
    if (value.size > buffered->capacity) {
        buffered->capacity = (uint32_t)round_capacity(value.size);
        buffered->value = arena_alloc(&rows->arena, buffered->capacity);
        rows->buffer_bytes += buffered->capacity;
    }
    if (value.size) memmove(buffered->value, value.data, value.size);
    buffered->size = (uint32_t)value.size;
}

static struct buffered *add_buffered(struct rows *rows, struct slice key, bool is_stored)
{
    struct kind *kind = kind_of(rows, key);
    struct buffered *buffered = kind->free_list;
    if (buffered && buffered->key_capacity >= key.size) {
        kind->free_list = buffered->next;
        buffered->item = (struct sorted_item){0};
    } else {
        size_t capacity = round_capacity(key.size);
        buffered = arena_alloc(&rows->arena, sizeof *buffered + capacity);
        buffered->key_capacity = (uint16_t)capacity;
        rows->buffer_bytes += sizeof *buffered + capacity;
    }
    memmove(buffered->key, key.data, key.size);
    buffered->item.key = slice_of(buffered->key, key.size);
    buffered->is_stored = is_stored;
    sorted_add(&kind->buffered, &buffered->item);
    return buffered;
}

static void clear_buffer(struct rows *rows)
{
    for (size_t i = 0; i < 256; i++) {
        rows->kinds[i].buffered = (struct sorted){0};
        rows->kinds[i].free_list = NULL;
        rows->kinds[i].last_key.known = false;
    }
    rows->buffer_bytes = 0;
    arena_reset(&rows->arena);
}

void rows_flush_some(struct rows *rows, size_t max)
{
    for (size_t i = 0; i < 256; i++) {
        struct kind *kind = &rows->kinds[i];
        if (kind->buffered.root) kind->last_key.known = false;
        for (struct buffered *buffered;
             max && (buffered = (struct buffered *)sorted_take_first(&kind->buffered)); max--)
            stored_put(rows->stored, buffered->item.key, value_of(buffered));
        if (!max) return;
    }
    clear_buffer(rows);
}

void rows_flush(struct rows *rows)
{
    rows_flush_some(rows, SIZE_MAX);
}

void rows_reset(struct rows *rows, uint64_t digest)
{
    clear_buffer(rows);
    for (size_t i = 0; i < 256; i++) rows->kinds[i].singleton.known = false;
    rows->digest = digest;
}

/* --- rows.h --- */

static bool get(struct rows *rows, struct slice key, struct slice *value)
{
    const struct buffered *buffered = find_buffered(rows, key);
    if (buffered) *value = value_of(buffered);
    return buffered || get_stored(rows, key, value);
}

static bool get_singleton(struct rows *rows, struct slice key, struct slice *value)
{
    struct singleton *singleton = &kind_of(rows, key)->singleton;
    if (!singleton->known) {
        bool present = get(rows, key, value);
        if (present && value->size > SINGLETON_SIZE) return true;
        *singleton = (struct singleton){.known = true, .present = present};
        if (present && value->size)
            memcpy(singleton->value, value->data, singleton->size = (uint8_t)value->size);
    }
    *value = slice_of(singleton->value, singleton->size);
    return singleton->present;
}

bool rows_get(struct rows *rows, struct slice key, struct slice *value)
{
    return key.size == 1 ? get_singleton(rows, key, value) : get(rows, key, value);
}

static void count_change(struct rows *rows, struct slice key, size_t value_size)
{
    rows->changes += 1 + value_size / PAGE_BYTES;
    if (key.size == 1) kind_of(rows, key)->singleton.known = false;
}

bool rows_put(struct rows *rows, struct slice key, struct slice value)
{
    struct slice old;
    CHECK(key.size >= 1 && key.size <= KEY_SIZE_MAX);
    struct buffered *buffered = find_buffered(rows, key);
    bool present = buffered || get_stored(rows, key, &old);
    if (buffered) old = value_of(buffered);
    if (present && slice_equal(old, value)) return false;
    undo_note(&rows->undo, key, present ? &old : NULL);
    if (present) rows->digest -= row_hash(key, old);
    rows->digest += row_hash(key, value);
    count_change(rows, key, value.size);
    set_value(rows, buffered ? buffered : add_buffered(rows, key, present), value);
    if (rows->buffer_bytes > rows->buffer_max) rows_flush(rows);
    return !present;
}

void rows_append(struct rows *rows, struct slice key, struct slice value)
{
    CHECK(!rows->buffer_bytes);
    rows->digest += row_hash(key, value);
    count_change(rows, key, value.size);
    stored_append(rows->stored, key, value);
    kind_of(rows, key)->last_key.known = false;
}

static void remove_buffered(struct kind *kind, struct buffered *buffered)
{
    sorted_remove(&kind->buffered, &buffered->item);
    buffered->next = kind->free_list;
    kind->free_list = buffered;
}

bool rows_delete(struct rows *rows, struct slice key)
{
    struct slice old;
    struct buffered *buffered = find_buffered(rows, key);
    if (!buffered && !get_stored(rows, key, &old)) return false;
    if (buffered) old = value_of(buffered);
    undo_note(&rows->undo, key, &old);
    rows->digest -= row_hash(key, old);
    count_change(rows, key, 0);
    if (buffered) remove_buffered(kind_of(rows, key), buffered);
    if (!buffered || buffered->is_stored) {
        invalidate_last_key(rows, key);
        /* This must be the last use of `key`, which may point into the deleted row. */
        stored_delete(rows->stored, key);
    }
    return true;
}

static bool return_row(const struct buffered *buffered, struct slice *key, struct slice *value)
{
    *key = buffered->item.key;
    *value = value_of(buffered);
    return true;
}

bool rows_seek(struct rows *rows, struct slice from, struct slice *key, struct slice *value)
{
    const struct buffered *buffered =
        (const struct buffered *)sorted_seek(&kind_of(rows, from)->buffered, from);
    bool found = !is_after_stored(rows, from) && stored_seek(rows->stored, from, key, value) &&
                 key->data[0] == from.data[0];
    return buffered && (!found || slice_compare(buffered->item.key, *key) <= 0)
               ? return_row(buffered, key, value)
               : found;
}

bool rows_seek_back(struct rows *rows, struct slice before, struct slice *key, struct slice *value)
{
    const struct buffered *buffered =
        (const struct buffered *)sorted_seek_back(&kind_of(rows, before)->buffered, before);
    struct slice lower_bound = buffered ? buffered->item.key : slice_of(before.data, 1);
    bool found = !is_after_stored(rows, lower_bound) && stored_seek_back(rows->stored, before, key, value) &&
                 key->data[0] == before.data[0];
    return buffered && (!found || slice_compare(buffered->item.key, *key) >= 0)
               ? return_row(buffered, key, value)
               : found;
}

void rows_savepoint(struct rows *rows)
{
    undo_start(&rows->undo);
}

void rows_savepoint_end(struct rows *rows, bool keep)
{
    undo_finish(&rows->undo, rows, keep);
}
