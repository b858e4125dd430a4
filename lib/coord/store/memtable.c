#include "coord/store/memtable.h"

#include "base/memory.h"
#include "base/short_keys.h"

/* CAPACITY_STEP is the alignment of the arena, so the rounded size of an allocation is usable. */
enum { GROWING_MAX = 32 * 1024, CAPACITY_STEP = 16, SLOTS_MIN = 64 };

/* --- the hash table --- */

static uint64_t fold(uint64_t one, uint64_t other)
{
    __extension__ unsigned __int128 product = (unsigned __int128)one * other;
    return (uint64_t)product ^ (uint64_t)(product >> 64);
}

static uint64_t word_at(const uint8_t *bytes)
{
    uint64_t word;
    memcpy(&word, bytes, sizeof word);
    return word;
}

uint32_t memtable_hash(struct slice key, uint64_t seed)
{
    uint64_t hash = seed * (2 * key.size + 1), first = 0, last = 0;
    if (key.size >= 8) {
        size_t at = 0;
        for (; at + 16 < key.size; at += 16)
            hash = fold(word_at(key.data + at) ^ seed, word_at(key.data + at + 8) ^ hash);
        first = word_at(key.data + (key.size > 16 ? key.size - 16 : 0));
        last = word_at(key.data + key.size - 8);
    } else {
        for (size_t at = 0; at < key.size; at++) last = last << 8 | key.data[at];
    }
    return (uint32_t)fold(fold(first ^ seed, last ^ hash), 0x9e3779b97f4a7c15u) | 1u << 31;
}

struct buffered *memtable_find(const struct memtable *table, struct slice key, uint32_t hash)
{
    if (!table->kinds[key.data[0]].rows.first) return NULL;
    size_t mask = table->capacity - 1;
    for (size_t at = hash & mask; table->hashes[at]; at = (at + 1) & mask)
        if (table->hashes[at] == hash && short_key_equal(table->slots[at]->item.key, key))
            return table->slots[at];
    return NULL;
}

static void fill_slot(struct memtable *table, uint32_t hash, struct buffered *row)
{
    size_t mask = table->capacity - 1, at = hash & mask;
    while (table->hashes[at]) at = (at + 1) & mask;
    table->hashes[at] = hash;
    table->slots[at] = row;
}

static void grow(struct memtable *table)
{
    uint32_t *hashes = table->hashes;
    struct buffered **slots = table->slots;
    size_t capacity = table->capacity;
    table->capacity = capacity ? 2 * capacity : SLOTS_MIN;
    table->hashes = memory_new(table->capacity * sizeof *hashes);
    table->slots = memory_new(table->capacity * sizeof(struct buffered *));
    for (size_t i = 0; i < capacity; i++)
        if (hashes[i]) fill_slot(table, hashes[i], slots[i]);
    free(hashes);
    free(slots);
}

/* Later rows move into the hole if a probe for them would otherwise end there. */
static void empty_slot(struct memtable *table, const struct buffered *row)
{
    size_t mask = table->capacity - 1, hole = row->hash & mask;
    while (table->slots[hole] != row) hole = (hole + 1) & mask;
    for (size_t at = (hole + 1) & mask; table->hashes[at]; at = (at + 1) & mask) {
        if (((at - table->hashes[at]) & mask) < ((at - hole) & mask)) continue;
        table->hashes[hole] = table->hashes[at];
        table->slots[hole] = table->slots[at];
        hole = at;
    }
    table->hashes[hole] = 0;
}

/* --- the rows of a kind --- */

static void link_last(struct memtable_kind *kind, struct buffered *row)
{
    CHAIN_APPEND(&kind->rows, row, link);
    if (!kind->unsorted) kind->unsorted = row;
}

static void unlink_row(struct memtable_kind *kind, struct buffered *row)
{
    if (kind->unsorted == row) kind->unsorted = row->link.next;
    CHAIN_REMOVE(&kind->rows, row, link);
}

const struct buffered *memtable_seek(struct memtable *table, struct slice key, enum direction direction)
{
    struct memtable_kind *kind = &table->kinds[key.data[0]];
    for (struct buffered *row = kind->unsorted; row; row = row->link.next) {
        row->sorted = !row->deleted;
        if (row->sorted) sorted_add(&kind->tree, &row->item);
    }
    kind->unsorted = NULL;
    return (const struct buffered *)(direction == FORWARD ? sorted_seek(&kind->tree, key)
                                                          : sorted_seek_back(&kind->tree, key));
}

/* --- changes --- */

static size_t round_capacity(size_t size)
{
    return (size + CAPACITY_STEP - 1) / CAPACITY_STEP * CAPACITY_STEP;
}

struct buffered *memtable_add(struct memtable *table, struct slice key, uint32_t hash, bool shadows)
{
    struct memtable_kind *kind = &table->kinds[key.data[0]];
    struct buffered *row = kind->free_list;
    if (row && row->key_capacity >= key.size) {
        kind->free_list = row->link.next;
        row->size = 0;
    } else {
        size_t bytes = round_capacity(offsetof(struct buffered, key) + key.size);
        row = arena_alloc(&table->arena, bytes);
        row->key_capacity = (uint16_t)(bytes - offsetof(struct buffered, key));
        table->bytes += bytes;
    }
    memmove(row->key, key.data, key.size);
    row->item.key = slice_of(row->key, key.size);
    row->hash = hash;
    row->shadows = shadows;
    link_last(kind, row);
    if (2 * ++table->count > table->capacity) grow(table);
    fill_slot(table, hash, row);
    return row;
}

void memtable_set(struct memtable *table, struct buffered *row, struct slice value, uint64_t digest)
{
    if (row->deleted) { /* The next seek must add the row to the tree. */
        unlink_row(&table->kinds[row->key[0]], row);
        link_last(&table->kinds[row->key[0]], row);
        row->deleted = false;
    }
    if (value.size > row->capacity && row->capacity && value.size <= GROWING_MAX) {
        /* A row that grows, such as the newest block of the history, must not leave a copy for each step. */
        row->capacity = (uint32_t)round_capacity(2 * value.size);
        row->value = memcpy(arena_alloc(&table->arena, row->capacity), value.data, value.size);
        table->bytes += row->capacity;
    } else if (value.size > row->capacity) {
        row->capacity = (uint32_t)round_capacity(value.size);
        // NOLINTNEXTLINE(performance-no-int-to-ptr): arena_alloc would zero the copy first
        row->value = (uint8_t *)(uintptr_t)arena_copy(&table->arena, value).data;
        table->bytes += row->capacity;
    } else if (value.size) {
        memmove(row->value, value.data, value.size);
    }
    row->size = (uint32_t)value.size;
    row->digest = digest;
}

void memtable_delete(struct memtable *table, struct buffered *row)
{
    struct memtable_kind *kind = &table->kinds[row->key[0]];
    if (row->sorted) sorted_remove(&kind->tree, &row->item);
    row->sorted = false;
    row->deleted = row->shadows;
    if (row->shadows) return;
    unlink_row(kind, row);
    empty_slot(table, row);
    table->count--;
    row->link.next = kind->free_list;
    kind->free_list = row;
}

static void free_slots(struct memtable *table)
{
    free(table->hashes);
    free(table->slots);
    table->hashes = NULL;
    table->slots = NULL;
    table->capacity = 0;
}

/* The hash table is kept for the next rows, unless it was mostly empty. */
void memtable_clear(struct memtable *table)
{
    if (!table->bytes) return;
    if (table->capacity > SLOTS_MIN + 8 * table->count)
        free_slots(table);
    else
        memset(table->hashes, 0, table->capacity * sizeof *table->hashes);
    memset(table->kinds, 0, sizeof table->kinds);
    table->count = table->bytes = 0;
    arena_reset(&table->arena);
}

void memtable_free(struct memtable *table)
{
    free_slots(table);
    arena_free(&table->arena);
}

/* --- all rows in key order --- */

static bool comes_before(const struct buffered *one, const struct buffered *other)
{
    return short_key_compare(one->item.key, other->item.key) < 0;
}

/* Merges from[begin..middle) and from[middle..end) into the same positions of `to`. */
static void merge(const struct buffered **from, const struct buffered **to, size_t begin, size_t middle,
                  size_t end)
{
    for (size_t at = begin, left = begin, right = middle; at < end; at++) {
        bool take_left = right == end || (left < middle && comes_before(from[left], from[right]));
        to[at] = from[take_left ? left++ : right++];
    }
}

/* A natural merge sort. `ends` has the end of each sorted run. Returns the array that holds the result. */
static const struct buffered **merge_runs(const struct buffered **rows, const struct buffered **spare,
                                          size_t *ends, size_t runs)
{
    for (; runs > 1; runs = (runs + 1) / 2) {
        for (size_t run = 0, begin = 0; run < runs; run += 2) {
            size_t end = ends[run + 1 < runs ? run + 1 : run];
            merge(rows, spare, begin, ends[run], end);
            begin = ends[run / 2] = end;
        }
        const struct buffered **merged = spare;
        spare = rows;
        rows = merged;
    }
    return rows;
}

/* This does not use the trees, because a seek on another thread may be changing them. The rows of many kinds
 * are numbered, so they form one or a few sorted runs. */
void memtable_each(const struct memtable *table, void (*visit)(void *context, const struct buffered *row),
                   void *context)
{
    if (!table->count) return;
    const struct buffered **rows = memory_resize(NULL, 2 * table->count * sizeof(struct buffered *));
    size_t *ends = memory_resize(NULL, table->count * sizeof *ends);
    for (size_t kind = 0; kind < 256; kind++) {
        size_t count = 0, runs = 0;
        for (const struct buffered *row = table->kinds[kind].rows.first; row; row = row->link.next) {
            rows[count++] = row;
            if (!row->link.next || !comes_before(row, row->link.next)) ends[runs++] = count;
        }
        const struct buffered **sorted = merge_runs(rows, rows + count, ends, runs);
        for (size_t i = 0; i < count; i++) visit(context, sorted[i]);
    }
    free(ends);
    free(rows);
}
