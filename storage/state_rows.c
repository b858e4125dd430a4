/* What lies beneath the rows (lib/coord/store/stored.h), in LMDB: key -> value and CRC-32C of key and value (4
 * bytes, little-endian). */
#include "storage/state_internal.h"

#include "base/buffer.h"
#include "base/check.h"
#include "base/crc32c.h"
#include "storage/progress.h"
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

/* --- reading --- */

MDB_txn *stored_reading(struct stored *stored)
{
    if (!stored->reader.txn)
        state_must(mdb_txn_begin(stored->env, NULL, MDB_RDONLY, &stored->reader.txn), "begin");
    return stored->reader.txn;
}

void stored_end_reading(struct stored *stored)
{
    if (!stored->reader.txn) return;
    for (size_t kind = 0; kind < 256; kind++) {
        struct stored_cursor *cursor = &stored->reader.cursors[kind];
        if (!cursor->handle) continue;
        mdb_cursor_close(cursor->handle);
        *cursor = (struct stored_cursor){0};
    }
    mdb_txn_abort(stored->reader.txn);
    stored->reader.txn = NULL;
}

static void move(struct stored_cursor *cursor, struct slice key, MDB_cursor_op to)
{
    MDB_val k = state_val(key);
    int error = mdb_cursor_get(cursor->handle, &k, &cursor->data, to);
    if (error && error != MDB_NOTFOUND) state_must(error, "get");
    progress_step(); /* The page may have been read from the disk. */
    cursor->key = error ? (struct slice){0} : slice_of(k.mv_data, k.mv_size);
    cursor->checked = false;
    cursor->sought_size = 0;
}

static bool is_successor(struct slice from, struct slice key)
{
    return from.size == key.size + 1 && !from.data[key.size] && slice_starts_with(from, key);
}

/* Moves the cursor of the kind to the first row at or after `from`. A row is usually read before it is
 * changed, and an iteration seeks the successor of the last key, so those two cases need no search. */
static struct stored_cursor *position(struct stored *stored, struct slice from)
{
    struct stored_cursor *cursor = &stored->reader.cursors[from.data[0]];
    if (!cursor->handle)
        state_must(mdb_cursor_open(stored_reading(stored), stored->dbi, &cursor->handle), "cursor");
    if (slice_equal(from, cursor->key) || slice_equal(from, slice_of(cursor->sought, cursor->sought_size)))
        return cursor;
    move(cursor, from, cursor->key.size && is_successor(from, cursor->key) ? MDB_NEXT : MDB_SET_RANGE);
    if (from.size <= SOUGHT_MAX) memcpy(cursor->sought, from.data, cursor->sought_size = (uint8_t)from.size);
    return cursor;
}

static bool read_row(struct stored_cursor *cursor, struct slice *key, struct slice *value)
{
    if (!cursor->key.size) return false;
    if (!cursor->checked) stored_checked(cursor->key, &cursor->data);
    cursor->checked = true;
    *key = cursor->key;
    *value = slice_of(cursor->data.mv_data, cursor->data.mv_size - CRC_SIZE);
    return true;
}

bool stored_get(struct stored *stored, struct slice key, struct slice *value)
{
    struct stored_cursor *cursor = position(stored, key);
    return slice_equal(key, cursor->key) && read_row(cursor, &key, value);
}

bool stored_seek(struct stored *stored, struct slice from, struct slice *key, struct slice *value)
{
    return read_row(position(stored, from), key, value);
}

bool stored_seek_back(struct stored *stored, struct slice before, struct slice *key, struct slice *value)
{
    struct stored_cursor *cursor = position(stored, before);
    move(cursor, before, cursor->key.size ? MDB_PREV : MDB_LAST);
    return read_row(cursor, key, value);
}

/* The cursor is at the row or at its successor, and the address of that key identifies the page. */
void stored_will_change(struct stored *stored, struct slice key)
{
    struct stored_reader *reader = &stored->reader;
    uintptr_t address = (uintptr_t)reader->cursors[key.data[0]].key.data;
    uint64_t page = (uint64_t)address / PAGE_BYTES * 0x9e3779b97f4a7c15u >> 48;
    uint64_t *word = &reader->touched[page % TOUCHED_PAGES / 64], bit = (uint64_t)1 << page % 64;
    reader->pages += !(*word & bit);
    *word |= bit;
}

/* --- writing --- */

void stored_begin_writing(struct stored *stored)
{
    struct stored_writer *writer = &stored->writer;
    MDB_val k, v;
    state_must(mdb_cursor_open(writer->txn, stored->dbi, &writer->cursor), "cursor");
    int error = mdb_cursor_get(writer->cursor, &k, &v, MDB_LAST);
    if (error != MDB_NOTFOUND) state_must(error, "get");
    writer->last.size = 0;
    if (!error) key_bytes(&writer->last, slice_of(k.mv_data, k.mv_size));
}

void stored_write_frozen(struct stored *stored, const struct rows *rows)
{
    stored_begin_writing(stored);
    rows_store_frozen(rows);
    mdb_cursor_close(stored->writer.cursor);
}

/* Appending fills the pages completely, which keeps a copy of a state small. */
void stored_put(struct stored *stored, struct slice key, struct slice value)
{
    struct stored_writer *writer = &stored->writer;
    uint32_t crc = row_crc(key, value);
    MDB_val k = state_val(key), v = {value.size + CRC_SIZE, NULL};
    unsigned append = slice_compare(key, key_slice(&writer->last)) > 0 ? MDB_APPEND : 0;
    state_must(mdb_cursor_put(writer->cursor, &k, &v, MDB_RESERVE | append), "put");
    if (value.size) memcpy(v.mv_data, value.data, value.size);
    memcpy((char *)v.mv_data + value.size, &crc, CRC_SIZE);
    progress_step();
}

void stored_delete(struct stored *stored, struct slice key)
{
    MDB_val k = state_val(key);
    state_must(mdb_cursor_get(stored->writer.cursor, &k, NULL, MDB_SET), "delete");
    state_must(mdb_cursor_del(stored->writer.cursor, 0), "delete");
    progress_step();
}

uint64_t state_check(struct state *state)
{
    struct stored *stored = &state->stored;
    struct rows *rows = state_rows(state);
    struct buffer from = {0};
    struct slice key, value;
    uint64_t count = 0, digest = 0;
    for (unsigned kind = 0; kind < 256; kind++) {
        from.size = 0;
        buffer_add_byte(&from, (uint8_t)kind);
        for (; rows_seek(rows, buffer_slice(&from), &key, &value); count++) {
            CHECK(slice_compare(buffer_slice(&from), key) <= 0);
            digest += row_hash(key, value);
            from.size = 0;
            buffer_add_slice(&from, key);
            buffer_add_byte(&from, 0);
        }
    }
    buffer_free(&from);
    MDB_stat facts;
    state_must(mdb_stat(stored_reading(stored), stored->dbi, &facts), "check");
    CHECK(digest == rows_digest(rows) && (state_dirty(state) || count == facts.ms_entries));
    return count;
}
