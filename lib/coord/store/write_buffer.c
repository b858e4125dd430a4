/* Implements the rows as three layers: the active memtable, which takes all changes, the frozen memtable,
 * which is being written to the backing store, and the backing store. The topmost layer that has a key
 * decides. A lock that is held for a few milliseconds, with its lease and timers, usually never leaves the
 * active memtable.
 *
 * Invariant: the rows that are visible through the layers below a memtable stay the same until that memtable
 * is cleared. Storing the frozen memtable only moves rows between those layers. The `shadows` flags and the
 * shortcuts for seeks rely on this. */
#include "coord/store/stored.h"

#include "base/check.h"
#include "base/memory.h"
#include "base/short_keys.h"
#include "coord/store/derived.h"
#include "coord/store/key.h"
#include "coord/store/memtable.h"
#include "coord/store/undo.h"

enum { PAGE_BYTES = 4096, PREFIX_SIZE = 22, SINGLETON_SIZE = 22 };
enum layer { ACTIVE, FROZEN, STORED };

/* Caches a prefix of the greatest stored key of a kind, so that lookups of greater keys can skip the
 * backing store. Most new rows have such keys, because leases, events and many other rows are numbered
 * sequentially. The cache is invalidated when rows of the kind have been stored. */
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

struct rows {
    struct stored *stored;
    struct memtable *tables[STORED]; /* indexed by the layer; they point into `memory` */
    size_t buffer_max;
    void (*overflow)(void *context); /* called above buffer_max instead of rows_flush, unless it is NULL */
    void *overflow_context;
    uint64_t digest, seed;
    size_t changes;
    struct undo undo;
    struct derived derived;
    struct last_key last_keys[256]; /* indexed by the first byte of the key */
    struct singleton singletons[256];
    struct memtable memory[STORED];
};

struct row {
    struct slice key, value;
};

struct rows *rows_new(struct stored *stored, uint64_t digest, size_t buffer_max)
{
    struct rows *rows = memory_new(sizeof *rows);
    rows->stored = stored;
    rows->tables[ACTIVE] = &rows->memory[0];
    rows->tables[FROZEN] = &rows->memory[1];
    rows->digest = digest;
    rows->seed = (uint64_t)(uintptr_t)rows * 0xbf58476d1ce4e5b9u | 1; /* Clients do not know the address. */
    rows->buffer_max = buffer_max;
    return rows;
}

void rows_free(struct rows *rows)
{
    memtable_free(rows->tables[ACTIVE]);
    memtable_free(rows->tables[FROZEN]);
    derived_clear(&rows->derived);
    undo_free(&rows->undo);
    free(rows);
}

struct stored *rows_stored(const struct rows *rows)
{
    return rows->stored;
}

struct derived *rows_derived(struct rows *rows)
{
    return &rows->derived;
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
    return rows->tables[ACTIVE]->bytes;
}

size_t rows_buffer_bytes(const struct rows *rows)
{
    return memtable_memory(rows->tables[ACTIVE]) + memtable_memory(rows->tables[FROZEN]);
}

/* --- the backing store --- */

static struct slice prefix_of(struct slice key)
{
    return slice_of(key.data, key.size < PREFIX_SIZE ? key.size : PREFIX_SIZE);
}

__attribute__((noinline)) static void load_last_key(struct rows *rows, uint8_t kind)
{
    struct last_key *last_key = &rows->last_keys[kind];
    uint8_t end = (uint8_t)(kind + 1);
    struct slice key, value;
    *last_key = (struct last_key){.known = kind < 255};
    if (!last_key->known || !stored_seek_back(rows->stored, slice_of(&end, 1), &key, &value) ||
        key.data[0] != kind)
        return;
    last_key->size = (uint8_t)prefix_of(key).size;
    memcpy(last_key->prefix, key.data, last_key->size);
}

/* Returns true if the cache proves that no stored row of this kind has this key or a greater one. */
static inline bool is_after_stored(struct rows *rows, struct slice key)
{
    const struct last_key *last_key = &rows->last_keys[key.data[0]];
    if (!last_key->known) load_last_key(rows, key.data[0]);
    return last_key->known &&
           (!last_key->size ||
            short_key_compare(prefix_of(key), slice_of(last_key->prefix, last_key->size)) > 0);
}

/* Returns true if a value from the backing store may be only the head of a packed one. */
static inline bool may_be_head(struct slice key, struct slice value)
{
    return value.size == ROW_HEAD_SIZE && key.data[0] == PACKED_KIND;
}

/* --- moving changes down through the layers --- */

static void merge_row(void *frozen, const struct buffered *newer)
{
    struct buffered *row = memtable_find(frozen, newer->item.key, newer->hash);
    if (!row) row = memtable_add(frozen, newer->item.key, newer->hash, newer->shadows);
    if (newer->deleted)
        memtable_delete(frozen, row);
    else
        memtable_set(frozen, row, buffered_value(newer), newer->digest);
}

void rows_freeze(struct rows *rows)
{
    struct memtable *active = rows->tables[ACTIVE], *frozen = rows->tables[FROZEN];
    if (frozen->bytes) {
        memtable_each(active, merge_row, frozen);
        memtable_clear(active);
    } else {
        rows->tables[ACTIVE] = frozen;
        rows->tables[FROZEN] = active;
    }
}

static void copy_row(void *copy, const struct buffered *row)
{
    if (memtable_find(copy, row->item.key, row->hash)) return;
    struct buffered *added = memtable_add(copy, row->item.key, row->hash, true);
    if (row->deleted)
        memtable_delete(copy, added);
    else
        memtable_set(copy, added, buffered_value(row), row->digest);
}

void rows_copy_changes(const struct rows *rows, struct memtable *copy)
{
    memtable_each(rows->tables[ACTIVE], copy_row, copy);
    memtable_each(rows->tables[FROZEN], copy_row, copy);
}

static void store_row(void *stored, const struct buffered *row)
{
    if (row->deleted)
        stored_delete(stored, row->item.key);
    else
        stored_put(stored, row->item.key, buffered_value(row));
}

void rows_store_frozen(const struct rows *rows)
{
    memtable_each(rows->tables[FROZEN], store_row, rows->stored);
}

struct visitor {
    void (*visit)(void *context, struct slice key, const struct slice *value);
    void *context;
};

static void visit_row(void *context, const struct buffered *row)
{
    const struct visitor *visitor = context;
    struct slice value = buffered_value(row);
    visitor->visit(visitor->context, row->item.key, row->deleted ? NULL : &value);
}

void rows_each_frozen(const struct rows *rows,
                      void (*visit)(void *context, struct slice key, const struct slice *value),
                      void *context)
{
    memtable_each(rows->tables[FROZEN], visit_row, &(struct visitor){visit, context});
}

void rows_add_frozen(struct rows *rows, struct slice key, const struct slice *value, bool is_stored)
{
    struct memtable *frozen = rows->tables[FROZEN];
    struct buffered *row = memtable_add(frozen, key, memtable_hash(key, rows->seed), is_stored);
    if (value)
        memtable_set(frozen, row, *value, row_hash(key, *value));
    else
        memtable_delete(frozen, row);
}

void rows_drop_frozen(struct rows *rows)
{
    struct memtable *frozen = rows->tables[FROZEN];
    for (size_t kind = 0; frozen->count && kind < 256; kind++)
        if (frozen->kinds[kind].rows.first) rows->last_keys[kind].known = false;
    memtable_clear(frozen);
}

void rows_flush(struct rows *rows)
{
    rows_freeze(rows);
    rows_store_frozen(rows);
    rows_drop_frozen(rows);
}

void rows_limit_buffer(struct rows *rows, size_t buffer_max, void (*exceeded)(void *context), void *context)
{
    rows->buffer_max = buffer_max;
    rows->overflow = exceeded;
    rows->overflow_context = context;
}

static void overflow(struct rows *rows)
{
    if (rows->overflow)
        rows->overflow(rows->overflow_context);
    else
        rows_flush(rows);
}

/* --- get, put and delete --- */

struct lookup {
    uint32_t hash;
    struct buffered *buffered; /* the topmost row or tombstone with the key; NULL if no memtable has one */
    bool is_active;            /* `buffered` is in the active memtable */
    bool searched_store;
    struct slice value;
};

/* Returns whether the row exists. */
static inline bool look_up(struct rows *rows, struct slice key, struct lookup *found)
{
    derived_note_read(&rows->derived, key);
    found->hash = memtable_hash(key, rows->seed);
    found->buffered = memtable_find(rows->tables[ACTIVE], key, found->hash);
    found->is_active = found->buffered != NULL;
    if (!found->buffered) found->buffered = memtable_find(rows->tables[FROZEN], key, found->hash);
    found->searched_store = !found->buffered && !is_after_stored(rows, key);
    if (!found->buffered) return found->searched_store && stored_get(rows->stored, key, &found->value);
    found->value = buffered_value(found->buffered);
    return !found->buffered->deleted;
}

static inline void unpack(struct rows *rows, struct slice key, struct lookup *found)
{
    if (!found->buffered && may_be_head(key, found->value)) found->value = stored_unpack(rows->stored, key);
}

static inline uint64_t hash_of(struct rows *rows, struct slice key, const struct lookup *found)
{
    if (found->buffered) return found->buffered->digest;
    return may_be_head(key, found->value) ? stored_hash(rows->stored, key) : row_hash(key, found->value);
}

__attribute__((noinline)) static bool get(struct rows *rows, struct slice key, struct slice *value)
{
    struct lookup found;
    if (!look_up(rows, key, &found)) return false;
    unpack(rows, key, &found);
    *value = found.value;
    return true;
}

bool rows_get_head(struct rows *rows, struct slice key, struct slice *head)
{
    struct lookup found;
    if (!look_up(rows, key, &found)) return false;
    *head = slice_of(found.value.data, found.value.size < ROW_HEAD_SIZE ? found.value.size : ROW_HEAD_SIZE);
    return true;
}

static bool get_singleton(struct rows *rows, struct slice key, struct slice *value)
{
    struct singleton *singleton = &rows->singletons[key.data[0]];
    derived_note_read(&rows->derived, key);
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

/* Takes the row's current value out of the digest, and returns its row in the active memtable. */
static inline struct buffered *begin_change(struct rows *rows, struct slice key, const struct lookup *found,
                                            bool present)
{
    if (rows->undo.on) undo_note(&rows->undo, key, present ? &found->value : NULL);
    if (present) rows->digest -= hash_of(rows, key, found);
    rows->changes++;
    derived_note_change(&rows->derived, key);
    if (key.size == 1) rows->singletons[key.data[0]].known = false;
    if (found->searched_store) stored_will_change(rows->stored, key);
    return found->is_active ? found->buffered : memtable_add(rows->tables[ACTIVE], key, found->hash, present);
}

bool rows_put(struct rows *rows, struct slice key, struct slice value)
{
    struct lookup found;
    CHECK(key.size >= 1 && key.size <= ROW_KEY_MAX);
    bool present = look_up(rows, key, &found);
    if (present) unpack(rows, key, &found);
    if (present && slice_equal(found.value, value)) return false;
    uint64_t digest = row_hash(key, value);
    memtable_set(rows->tables[ACTIVE], begin_change(rows, key, &found, present), value, digest);
    rows->digest += digest;
    rows->changes += value.size / PAGE_BYTES;
    if (rows_buffered(rows) > rows->buffer_max) overflow(rows);
    return !present;
}

bool rows_delete(struct rows *rows, struct slice key)
{
    struct lookup found;
    if (!look_up(rows, key, &found)) return false;
    if (rows->undo.on) unpack(rows, key, &found);
    memtable_delete(rows->tables[ACTIVE], begin_change(rows, key, &found, true));
    if (rows_buffered(rows) > rows->buffer_max) overflow(rows);
    return true;
}

/* --- seeks --- */

static bool seek(struct rows *rows, enum layer layer, struct slice from, enum direction direction,
                 struct row *row);

/* Returns the tombstone that hides a row of the layers below, or NULL. */
static struct buffered *tombstone_of(struct rows *rows, enum layer layer, struct slice key)
{
    struct buffered *row = memtable_find(rows->tables[layer], key, memtable_hash(key, rows->seed));
    return row && row->deleted ? row : NULL;
}

static void remember(struct seek_step *step, struct slice key, struct buffered *tombstone)
{
    if (key.size > sizeof step->key) return;
    memcpy(step->key, key.data, step->size = (uint8_t)key.size);
    step->tombstone = tombstone;
}

/* Follows the shortcuts to their end, and halves the path for the next seek. */
static struct buffered *skip_known(struct buffered *row, enum direction direction)
{
    for (struct buffered *next; (next = row->skip_to[direction]); row = row->skip_to[direction])
        if (next->skip_to[direction]) row->skip_to[direction] = next->skip_to[direction];
    return row;
}

/* Finds the nearest row of the layers below that comes after the run of tombstones which begins at `first`.
 * Queues delete their first row and then seek from the same key again. Each seek therefore leaves shortcuts
 * over the tombstones that it has passed, so that the next one does not pass them one by one. */
static bool seek_past(struct rows *rows, enum layer layer, struct buffered *first, enum direction direction,
                      struct row *row)
{
    struct seek_step *out = &rows->tables[layer]->kinds[first->key[0]].out;
    uint8_t from[ROW_KEY_MAX + 1];
    if (out->tombstone && !out->tombstone->skip_to[FORWARD])
        out->tombstone->skip_to[FORWARD] = tombstone_of(rows, layer, slice_of(out->key, out->size));
    for (struct buffered *last = first;; last = last->skip_to[direction]) {
        last = skip_known(last, direction);
        if (last != first) first->skip_to[direction] = last;
        size_t size = last->item.key.size;
        memcpy(from, last->key, size);
        if (direction == FORWARD) from[size++] = 0;
        if (!seek(rows, layer + 1, slice_of(from, size), direction, row)) return false;
        last->skip_to[direction] = tombstone_of(rows, layer, row->key);
        if (last->skip_to[direction]) continue;
        if (direction == FORWARD) remember(out, row->key, last);
        return true;
    }
}

/* Finds the nearest row of the layers below that this layer has not deleted. It may also skip a row that was
 * deleted and then put again, because the layer itself has that row. */
static bool seek_below(struct rows *rows, enum layer layer, struct slice from, enum direction direction,
                       struct row *row)
{
    struct seek_step *into = &rows->tables[layer]->kinds[from.data[0]].into;
    if (direction == FORWARD && slice_equal(from, slice_of(into->key, into->size)))
        return seek_past(rows, layer, into->tombstone, direction, row);
    if (!seek(rows, layer + 1, from, direction, row)) return false;
    struct buffered *tombstone = tombstone_of(rows, layer, row->key);
    if (!tombstone) return true;
    if (direction == FORWARD) remember(into, from, tombstone);
    return seek_past(rows, layer, tombstone, direction, row);
}

static bool seek_stored(struct rows *rows, struct slice from, enum direction direction, struct row *row)
{
    bool found;
    if (direction == FORWARD)
        found = !is_after_stored(rows, from) && stored_seek(rows->stored, from, &row->key, &row->value);
    else
        found = !is_after_stored(rows, slice_of(from.data, 1)) &&
                stored_seek_back(rows->stored, from, &row->key, &row->value);
    return found && row->key.data[0] == from.data[0];
}

/* Finds the nearest row of the same kind in this layer and those below it. */
static bool seek(struct rows *rows, enum layer layer, struct slice from, enum direction direction,
                 struct row *row)
{
    while (layer != STORED && !rows->tables[layer]->kinds[from.data[0]].rows.first) layer++;
    if (layer == STORED) return seek_stored(rows, from, direction, row);
    const struct buffered *own = memtable_seek(rows->tables[layer], from, direction);
    bool below = seek_below(rows, layer, from, direction, row);
    if (!own) return below;
    int order = below ? slice_compare(own->item.key, row->key) : 0;
    if (direction == FORWARD ? order <= 0 : order >= 0)
        *row = (struct row){own->item.key, buffered_value(own)};
    return true;
}

static bool seek_row(struct rows *rows, struct slice from, enum direction direction, struct slice *key,
                     struct slice *value)
{
    struct row row;
    if (!seek(rows, ACTIVE, from, direction, &row)) return false;
    *key = row.key;
    *value = row.value;
    return !may_be_head(row.key, row.value) || get(rows, row.key, value);
}

bool rows_seek(struct rows *rows, struct slice from, struct slice *key, struct slice *value)
{
    derived_note_read(&rows->derived, from);
    return seek_row(rows, from, FORWARD, key, value);
}

/* The last row of a numbered kind, such as the newest event, is usually active and needs no stored row. */
bool rows_seek_back(struct rows *rows, struct slice before, struct slice *key, struct slice *value)
{
    derived_note_read(&rows->derived, before);
    const struct buffered *active = memtable_seek(rows->tables[ACTIVE], before, BACKWARD);
    const struct buffered *frozen = memtable_seek(rows->tables[FROZEN], before, BACKWARD);
    if (!active || !is_after_stored(rows, active->item.key) ||
        (frozen && slice_compare(frozen->item.key, active->item.key) > 0))
        return seek_row(rows, before, BACKWARD, key, value);
    *key = active->item.key;
    *value = buffered_value(active);
    return true;
}

bool rows_seek_back_recent(struct rows *rows, struct slice before, struct slice *key, struct slice *value)
{
    derived_note_read(&rows->derived, before);
    const struct buffered *active = memtable_seek(rows->tables[ACTIVE], before, BACKWARD);
    if (!active) return false;
    *key = active->item.key;
    *value = buffered_value(active);
    return true;
}

void rows_savepoint(struct rows *rows)
{
    undo_start(&rows->undo);
}

void rows_savepoint_end(struct rows *rows, bool keep)
{
    undo_finish(&rows->undo, rows, keep);
}
