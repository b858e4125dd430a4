/* What lies beneath the rows (lib/coord/store/stored.h), in LMDB: key -> value and CRC-32C of key and value (4
 * bytes, little-endian). */
#include "storage/state_internal.h"

#include "base/buffer.h"
#include "base/check.h"
#include "base/crc32c.h"
#include "storage/remedy.h"

enum { CRC_SIZE = 4, PAGE_BYTES = 4096 };

static uint32_t row_crc(struct slice key, struct slice value)
{
    return crc32c(crc32c(0, key.data, key.size), value.data, value.size);
}

struct slice stored_checked(struct slice key, const MDB_val *found)
{
    uint32_t crc;
    if (found->mv_size >= CRC_SIZE) {
        struct slice value = slice_of(found->mv_data, found->mv_size - CRC_SIZE);
        memcpy(&crc, value.data + value.size, CRC_SIZE);
        if (crc == row_crc(key, value)) return value;
    }
    fatal("the state is damaged: a row of kind '%c' has a wrong checksum; check the disk, then " REMEDY,
          key.size && key.data[0] >= ' ' && key.data[0] <= '~' ? key.data[0] : '?');
}

/* A page that is changed lies in memory of its own, at another place than its like: by their addresses the
 * pages are told apart, well enough to say how much a commit will write. */
static void touch(struct stored *stored, const void *place, size_t value_size)
{
    uint64_t page = (uint64_t)(uintptr_t)place / PAGE_BYTES * 0x9e3779b97f4a7c15u >> 48;
    uint64_t *word = &stored->touched[page % TOUCHED_PAGES / 64], bit = (uint64_t)1 << page % 64;
    stored->pages += value_size / PAGE_BYTES + !(*word & bit);
    *word |= bit;
}

/* With the cursor, so that what is looked for next to it is found at once. */
static bool move(struct stored *stored, MDB_val *k, MDB_val *v, MDB_cursor_op to)
{
    stored_transaction(stored);
    stored_invalidate_cursor(stored);
    int error = mdb_cursor_get(stored->cursor, k, v, to);
    if (error != MDB_NOTFOUND) state_must(error, "get");
    return error != MDB_NOTFOUND;
}

/* Once its checksum was found right, the row can be read again and deleted without looking for it. */
static bool stand_on(struct stored *stored, const MDB_val *k, const MDB_val *v)
{
    struct slice key = slice_of(k->mv_data, k->mv_size);
    stored->value = stored_checked(key, v);
    stored->key = key;
    return true;
}

static bool go_to(struct stored *stored, struct slice key)
{
    MDB_val k = state_val(key), v;
    return slice_equal(key, stored->key) || (move(stored, &k, &v, MDB_SET_KEY) && stand_on(stored, &k, &v));
}

bool stored_get(struct stored *stored, struct slice key, struct slice *value)
{
    if (!go_to(stored, key)) return false;
    *value = stored->value;
    return true;
}

static void put(struct stored *stored, struct slice key, struct slice value, unsigned flags)
{
    uint32_t crc = row_crc(key, value);
    MDB_val k = state_val(key), v = {value.size + CRC_SIZE, NULL};
    stored_transaction(stored);
    stored_invalidate_cursor(stored);
    state_must(mdb_cursor_put(stored->cursor, &k, &v, MDB_RESERVE | flags), "put");
    if (value.size) memcpy(v.mv_data, value.data, value.size);
    memcpy((char *)v.mv_data + value.size, &crc, CRC_SIZE);
    touch(stored, v.mv_data, value.size);
}

void stored_put(struct stored *stored, struct slice key, struct slice value)
{
    put(stored, key, value, 0);
}

void stored_append(struct stored *stored, struct slice key, struct slice value)
{
    put(stored, key, value, MDB_APPEND);
}

void stored_delete(struct stored *stored, struct slice key)
{
    CHECK(go_to(stored, key));
    touch(stored, stored->value.data, 0);
    stored->key = (struct slice){0};
    state_must(mdb_cursor_del(stored->cursor, 0), "delete");
}

static bool give(struct stored *stored, const MDB_val *k, const MDB_val *v, struct slice *key,
                 struct slice *value)
{
    stand_on(stored, k, v);
    *key = stored->key;
    *value = stored->value;
    return true;
}

/* Asked again, once the row that it found was deleted, the answer is the one behind that. */
bool stored_seek(struct stored *stored, struct slice from, struct slice *key, struct slice *value)
{
    MDB_val k = state_val(from), v;
    bool again = from.size && !stored->key.size && slice_equal(from, key_slice(&stored->sought));
    MDB_cursor_op to = again ? MDB_NEXT : from.size ? MDB_SET_RANGE : MDB_FIRST;
    if (!move(stored, &k, &v, to)) return false;
    if (from.size <= KEY_SIZE_MAX) key_bytes(&stored->sought, from);
    return give(stored, &k, &v, key, value);
}

bool stored_seek_back(struct stored *stored, struct slice before, struct slice *key, struct slice *value)
{
    MDB_val k = state_val(before), v;
    if (!before.size) return false;
    bool behind = move(stored, &k, &v, MDB_SET_RANGE);
    return move(stored, &k, &v, behind ? MDB_PREV : MDB_LAST) && give(stored, &k, &v, key, value);
}

uint64_t state_check(struct state *state)
{
    struct stored *stored = state_stored(state);
    MDB_stat facts;
    MDB_val k, v;
    uint64_t count = 0, digest = 0;
    struct buffer last = {0};
    rows_flush(state_rows(state));
    for (bool more = move(stored, &k, &v, MDB_FIRST); more; more = move(stored, &k, &v, MDB_NEXT)) {
        struct slice key = slice_of(k.mv_data, k.mv_size);
        CHECK(slice_compare(buffer_slice(&last), key) < 0);
        digest += row_hash(key, stored_checked(key, &v));
        last.size = 0;
        buffer_add_slice(&last, key);
        count++;
    }
    buffer_free(&last);
    state_must(mdb_stat(stored_transaction(stored), stored->dbi, &facts), "check");
    CHECK(digest == rows_digest(state_rows(state)) && count == facts.ms_entries);
    return count;
}
