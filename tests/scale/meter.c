/* The linker puts these functions in place of the originals (CMakeLists.txt). */
#include "tests/scale/meter.h"

#include "base/heap.h"
#include "base/map.h"
#include "base/min_max.h"
#include "base/resource.h"
#include "coord/store/rows.h"
#include "coordd/node/leader/contacts.h"
#include "storage/snapshot/snapshot.h"
#include "tests/unit/node/fake/wrap.h"

#include <malloc.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

static _Thread_local uint64_t steps;
static _Thread_local bool stores_chunk;
static _Atomic int64_t heap_bytes;
static size_t accounts[NODES][RESOURCES], selected;

/* --- work --- */

#define STEP(type, name, arguments, ...)                                                                     \
    FAKE(type, name, __VA_ARGS__)                                                                            \
    {                                                                                                        \
        steps++;                                                                                             \
        return REAL(name) arguments;                                                                         \
    }

STEP(bool, rows_get, (rows, key, value), struct rows *rows, struct slice key, struct slice *value)
STEP(bool, rows_delete, (rows, key), struct rows *rows, struct slice key)
STEP(bool, rows_seek, (rows, from, key, value), struct rows *rows, struct slice from, struct slice *key,
     struct slice *value)
STEP(bool, rows_seek_back, (rows, before, key, value), struct rows *rows, struct slice before,
     struct slice *key, struct slice *value)
STEP(bool, rows_next, (rows, from, head, key, value), struct rows *rows, struct key *from, size_t head,
     struct slice *key, struct slice *value)
STEP(bool, rows_next_long, (rows, from, head, key, value), struct rows *rows, struct long_key *from,
     size_t head, struct slice *key, struct slice *value)
STEP(void *, map_get, (map, key), const struct map *map, uint64_t key)
STEP(void *, map_remove, (map, key), struct map *map, uint64_t key)

FAKE(void, map_put, struct map *map, uint64_t key, void *value)
{
    steps++;
    REAL(map_put)(map, key, value);
}

FAKE(void, heap_set, struct heap *heap, struct timer *timer, uint64_t at_ms)
{
    steps++;
    REAL(heap_set)(heap, timer, at_ms);
}

FAKE(void, heap_remove, struct heap *heap, struct timer *timer)
{
    steps++;
    REAL(heap_remove)(heap, timer);
}

FAKE(bool, rows_put, struct rows *rows, struct slice key, struct slice value)
{
    uint64_t before = steps++;
    bool is_new = REAL(rows_put)(rows, key, value);
    if (stores_chunk) steps = before;
    return is_new;
}

/* The size of a chunk limits its rows, but a small cluster has too few to fill one. */
FAKE(enum intake_result, snapshot_intake_chunk, struct snapshot_intake *intake, uint64_t number,
     struct slice chunk)
{
    stores_chunk = true;
    enum intake_result result = REAL(snapshot_intake_chunk)(intake, number, chunk);
    stores_chunk = false;
    return result;
}

/* A copy of the leases' last renewals is processed in one turn. It has a fixed limit, far above a small cluster's size. */
static void forgive_copy(uint64_t before)
{
    enum { STEPS_PER_LEASE = 20 };
    steps -= lesser(steps - before, (uint64_t)STEPS_PER_LEASE * CONTACTS_MAX);
}

FAKE(void, contacts_receive_copy, struct node *node, uint64_t from, const struct wire_contacts *copy)
{
    uint64_t before = steps;
    REAL(contacts_receive_copy)(node, from, copy);
    forgive_copy(before);
}

FAKE(void, contacts_rebuild, struct node *node)
{
    uint64_t before = steps;
    REAL(contacts_rebuild)(node);
    forgive_copy(before);
}

uint64_t meter_steps(void)
{
    return steps;
}

/* --- the heap --- */

/* LMDB keeps the pages of its largest commit, which the write buffer limits. They are not counted. Only LMDB calls
 * malloc for exactly one page, and their alignment marks these blocks. */
static int64_t bytes_of(void *memory)
{
    size_t size = malloc_usable_size(memory), page = (size_t)getpagesize();
    return (uintptr_t)memory % page == 0 && size < 2 * page ? 0 : (int64_t)size;
}

static void *allocated(void *memory)
{
    steps++;
    heap_bytes += bytes_of(memory);
    return memory;
}

FAKE(void *, malloc, size_t size)
{
    return allocated(size == (size_t)getpagesize() ? aligned_alloc(size, size) : REAL(malloc)(size));
}

FAKE(void *, calloc, size_t count, size_t size)
{
    return allocated(REAL(calloc)(count, size));
}

FAKE(void *, realloc, void *old, size_t size)
{
    heap_bytes -= bytes_of(old);
    return allocated(REAL(realloc)(old, size));
}

FAKE(void, free, void *memory)
{
    steps += memory != NULL;
    heap_bytes -= bytes_of(memory);
    REAL(free)(memory);
}

/* The original keeps one chunk of a limited size, which could hide the growth of a small cluster. */
FAKE(void, arena_reset, struct arena *arena)
{
    arena_free(arena);
}

/* --- the capacity table --- */

FAKE(void, resource_set_used, enum resource resource, size_t amount)
{
    accounts[selected][resource] = amount;
    REAL(resource_set_used)(resource, amount);
}

FAKE(void, resource_resize, enum resource resource, size_t before, size_t after)
{
    accounts[selected][resource] += after - before;
    REAL(resource_resize)(resource, before, after);
}

FAKE(bool, resource_try_reserve, enum resource resource, size_t amount)
{
    bool fits = REAL(resource_try_reserve)(resource, amount);
    if (fits) accounts[selected][resource] += amount;
    return fits;
}

void meter_select_node(size_t node)
{
    selected = node;
    for (enum resource resource = RESOURCE_NONE + 1; resource < RESOURCES; resource++)
        REAL(resource_set_used)(resource, accounts[node][resource]);
}

int64_t meter_uncounted_bytes(void)
{
    int64_t bytes = heap_bytes;
    for (size_t node = 0; node < NODES; node++)
        for (enum resource resource = RESOURCE_NONE + 1; resource < RESOURCES; resource++) {
            const struct resource_share *share = &resource_table[resource].share;
            size_t item_bytes = share->unit == UNIT_BYTES ? 1 : share->divisor;
            bytes -= (int64_t)(accounts[node][resource] * item_bytes);
        }
    return bytes;
}
