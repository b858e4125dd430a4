/* Reads the stored rows (lib/coord/store/stored.h) from LMDB. row_writer.c changes them. */
#include "storage/state_internal.h"

enum { PAGE_BYTES = 4096 };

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
        if (!cursor->at.root) continue;
        row_cursor_close(&cursor->at);
        *cursor = (struct stored_cursor){0};
    }
    unpacker_free(&stored->reader.unpacker);
    mdb_txn_abort(stored->reader.txn);
    stored->reader.txn = NULL;
}

static bool is_successor(struct slice from, struct slice key)
{
    return from.size == key.size + 1 && !from.data[key.size] && slice_starts_with(from, key);
}

/* A row is usually read before it is changed, and an iteration seeks the successor of the last key, so those
 * two cases need no search. */
struct row_cursor *stored_position(struct stored *stored, struct slice from)
{
    struct stored_cursor *cursor = &stored->reader.cursors[from.data[0]];
    if (!cursor->at.root) row_cursor_open(&cursor->at, stored, stored_reading(stored));
    struct slice key = cursor->at.record.key;
    if (slice_equal(from, key) || slice_equal(from, slice_of(cursor->sought, cursor->sought_size)))
        return &cursor->at;
    if (key.size && is_successor(from, key))
        row_cursor_next(&cursor->at);
    else
        row_cursor_seek(&cursor->at, from);
    cursor->sought_size = 0;
    if (from.size <= SOUGHT_MAX) memcpy(cursor->sought, from.data, cursor->sought_size = (uint8_t)from.size);
    return &cursor->at;
}

__attribute__((always_inline)) static inline bool read_row(struct row_cursor *cursor, struct slice *key,
                                                           struct slice *value)
{
    if (!cursor->record.key.size) return false;
    const struct row_record *record = row_cursor_record(cursor);
    *key = record->key;
    *value =
        record->form & FORM_PACKED ? slice_skip(record->body, offsetof(struct packed, head)) : record->body;
    return true;
}

bool stored_get(struct stored *stored, struct slice key, struct slice *value)
{
    struct row_cursor *cursor = stored_position(stored, key);
    return slice_equal(key, cursor->record.key) && read_row(cursor, &key, value);
}

bool stored_seek(struct stored *stored, struct slice from, struct slice *key, struct slice *value)
{
    return read_row(stored_position(stored, from), key, value);
}

bool stored_seek_back(struct stored *stored, struct slice before, struct slice *key, struct slice *value)
{
    struct row_cursor *cursor = stored_position(stored, before);
    stored->reader.cursors[before.data[0]].sought_size = 0;
    row_cursor_previous(cursor);
    return read_row(cursor, key, value);
}

/* The cursor is at the row or at its successor, and the address of that slot identifies the page. */
void stored_will_change(struct stored *stored, struct slice key)
{
    struct stored_reader *reader = &stored->reader;
    const struct row_cursor *cursor = &reader->cursors[key.data[0]].at;
    if (cursor->record.form & FORM_PACKED) reader->pages += PACKED_PAGES;
    uintptr_t address = (uintptr_t)cursor->slot.data;
    uint64_t page = (uint64_t)address / PAGE_BYTES * 0x9e3779b97f4a7c15u >> 48;
    uint64_t *word = &reader->touched[page % TOUCHED_PAGES / 64], bit = (uint64_t)1 << page % 64;
    reader->pages += !(*word & bit);
    *word |= bit;
}
