/* One in-memory layer of the write buffer: rows that were put, and tombstones for rows that were deleted
 * from the layers below.
 *
 * A hash table finds a row by its key. The rows of a kind are sorted only when a seek needs them, so a row
 * that is only read by its key, or is deleted before the next seek, is never sorted.
 *
 * While a memtable is not being changed, one thread may call memtable_each while another one finds and
 * seeks rows. */
#ifndef COORDD_COORD_STORE_MEMTABLE_H
#define COORDD_COORD_STORE_MEMTABLE_H

#include "base/arena.h"
#include "base/chain.h"
#include "base/sorted.h"

enum direction { BACKWARD, FORWARD };

struct buffered {
    struct sorted_item item;   /* holds the key */
    CHAIN_LINK(buffered) link; /* the rows of a kind, oldest first; `next` also links the free list */
    /* For seeks in each direction: a later row of this memtable up to which all rows of the layers below
     * are shadowed, or NULL. */
    struct buffered *skip_to[2];
    uint8_t *value;
    uint64_t digest;         /* row_hash of the key and the value */
    uint32_t size, capacity; /* size and capacity of `value` */
    uint32_t hash;
    uint16_t key_capacity;
    bool shadows; /* a layer below has a row with this key; such a row stays until the memtable is cleared */
    bool deleted; /* a tombstone; implies `shadows` */
    bool sorted;  /* the row is in the tree of its kind */
    uint8_t key[];
};

/* Caches a step of a forward seek: the layers below have no row between `key` and `tombstone`. */
struct seek_step {
    struct buffered *tombstone;
    uint8_t size, key[39]; /* longer keys are not cached */
};

struct memtable_kind {
    CHAIN(, buffered) rows;
    struct buffered *unsorted;  /* this row and all newer ones have not been added to `tree` */
    struct buffered *free_list; /* removed rows, for reuse; most rows of a kind have the same size */
    struct sorted tree;         /* has no tombstones */
    struct seek_step into;      /* from the key of a seek to the first tombstone of a run */
    struct seek_step out;       /* from the last tombstone of a run to the row that a seek returned */
};

/* A zero-initialized memtable is empty. */
struct memtable {
    struct arena arena;
    size_t bytes; /* allocated from the arena */
    /* A hash table with linear probing. A hash of 0 marks an empty slot, so a miss reads only `hashes`. */
    uint32_t *hashes;
    struct buffered **slots;
    size_t count, capacity;
    struct memtable_kind kinds[256]; /* indexed by the first byte of the key */
};

/* Never returns 0. The seed keeps clients from choosing keys that collide, and affects no result. */
uint32_t memtable_hash(struct slice key, uint64_t seed);
/* Returns the row or the tombstone with this key, or NULL. */
struct buffered *memtable_find(const struct memtable *table, struct slice key, uint32_t hash);
/* Returns the first row of the same kind at or after `key`, or the last one before it. Ignores tombstones. */
const struct buffered *memtable_seek(struct memtable *table, struct slice key, enum direction direction);

/* Adds a row with an empty value. The key must not be in the memtable yet. */
struct buffered *memtable_add(struct memtable *table, struct slice key, uint32_t hash, bool shadows);
/* Sets the value of a row, or replaces a tombstone. `value` may overlap the row's current value. */
void memtable_set(struct memtable *table, struct buffered *row, struct slice value, uint64_t digest);
/* Turns the row into a tombstone if it shadows another one, and removes it otherwise. */
void memtable_delete(struct memtable *table, struct buffered *row);
void memtable_clear(struct memtable *table);
void memtable_free(struct memtable *table);

/* Calls `visit` for each row and tombstone, in key order. */
void memtable_each(const struct memtable *table, void (*visit)(void *context, const struct buffered *row),
                   void *context);

static inline size_t memtable_memory(const struct memtable *table)
{
    return table->bytes + table->capacity * (sizeof *table->hashes + sizeof(struct buffered *));
}

static inline struct slice buffered_value(const struct buffered *row)
{
    return slice_of(row->value, row->size);
}

#endif
