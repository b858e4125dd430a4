/* Asserts that no object is loaded twice in a way that loses a change: a copy must not be saved if another copy
 * has changed the row since this one was loaded or last saved. A second copy that is only read is harmless.
 *
 * Every primitive loads its objects with row_get and saves them with row_put, and the linker sends both calls
 * here (../CMakeLists.txt). A copy is identified by its address, so a primitive must save an existing object
 * from the struct into which it loaded it. A temporary struct could have the address of an earlier copy.
 * This file never reads the store, because that would change the work that the simulator measures. */
#include "base/check.h"
#include "coord/apply.h"

/* The rows that primitives load, change in memory and save. */
static const bool is_object[UINT8_MAX + 1] = {
    [KEY_LOCK] = true,    [KEY_ELECTION] = true, [KEY_QUEUE] = true,   [KEY_SCHEDULE] = true,
    [KEY_GROUP] = true,   [KEY_ONCE] = true,     [KEY_COUNTER] = true, [KEY_LATCH] = true,
    [KEY_BARRIER] = true, [KEY_LIMIT] = true,    [KEY_BREAKER] = true, [KEY_COMMIT] = true,
    [KEY_ZNODE] = true};

/* Both tables are direct-mapped. After a collision, the older item is no longer checked. */
enum { SLOTS = 4093 };

static _Thread_local struct save {
    uint64_t object;
    uint64_t row; /* The hash of the row that was saved last. */
} saves[SLOTS];

static _Thread_local struct copy {
    const void *address;
    uint64_t object;
    uint64_t row; /* The result of last_saved when the copy was loaded or saved. */
} copies[SLOTS];

/* Identifies an object of one store within one entry. */
static uint64_t object_of(const struct apply *apply, struct slice key)
{
    const uint64_t where[] = {(uintptr_t)apply->rows, apply->index};
    return row_hash(key, slice_of(where, sizeof where));
}

/* Returns 0 if this entry has not saved the object. */
static uint64_t last_saved(uint64_t object)
{
    return saves[object % SLOTS].object == object ? saves[object % SLOTS].row : 0;
}

static struct copy *copy_at(const void *address)
{
    return &copies[(uintptr_t)address / sizeof(uint64_t) % SLOTS];
}

bool __real_row_get(struct apply *apply, struct slice key, const struct record *record, void *data);
bool __wrap_row_get(struct apply *apply, struct slice key, const struct record *record, void *data);
bool __real_row_put(struct apply *apply, struct slice key, const struct record *record, const void *data);
bool __wrap_row_put(struct apply *apply, struct slice key, const struct record *record, const void *data);

bool __wrap_row_get(struct apply *apply, struct slice key, const struct record *record, void *data)
{
    if (is_object[key.data[0]]) {
        uint64_t object = object_of(apply, key);
        *copy_at(data) = (struct copy){data, object, last_saved(object)};
    }
    return __real_row_get(apply, key, record, data);
}

bool __wrap_row_put(struct apply *apply, struct slice key, const struct record *record, const void *data)
{
    bool is_new = __real_row_put(apply, key, record, data);
    if (!is_object[key.data[0]]) return is_new;
    uint64_t object = object_of(apply, key), before = last_saved(object);
    struct copy *copy = copy_at(data);
    /* A new row overwrites nothing. The object may have been deleted or evicted since the copy was loaded. */
    if (!is_new && before && copy->address == data && copy->object == object && copy->row != before)
        fatal("the %s \"%.*s\" was loaded twice: saving this copy overwrites the changes of the other",
              record->name, SLICE_ARGS(slice_skip(key, 1)));
    uint8_t room[512];
    struct buffer row = BUFFER_ON(room);
    record_encode_at(record, data, apply->level, &row);
    *copy = (struct copy){data, object, row_hash(key, buffer_slice(&row))};
    saves[object % SLOTS] = (struct save){object, copy->row};
    buffer_free(&row);
    return is_new;
}
