/* Reads the stored rows (lib/coord/store/stored.h) from LMDB. row_writer.c changes them. */
#include "storage/state/state_internal.h"

#include "base/short_keys.h"

static bool is_successor(struct slice from, struct slice key)
{
    return from.size == key.size + 1 && !from.data[key.size] && slice_starts_with(from, key);
}

/* A row is usually read before it is changed, and an iteration seeks the successor of the last key, so those
 * two cases need no search. */
struct row_cursor *stored_position(struct stored *stored, struct slice from)
{
    struct stored_cursor *cursor = &stored->reader.cursors[from.data[0]];
    if (!cursor->at.file) stored_open_cursor(stored, cursor);
    struct slice key = cursor->at.record.key;
    if (short_key_equal(from, key) || short_key_equal(from, slice_of(cursor->sought, cursor->sought_size)))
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
    return short_key_equal(key, cursor->record.key) && read_row(cursor, &key, value);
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

/* The cursor is at the row or at its successor. */
void stored_will_change(struct stored *stored, struct slice key)
{
    struct stored_reader *reader = &stored->reader;
    const struct row_cursor *cursor = &reader->cursors[key.data[0]].at;
    if (cursor->record.form & FORM_PACKED) reader->pages += PACKED_PAGES * stored_page_weight(stored);
    uint64_t page = row_cursor_page(cursor) * 0x9e3779b97f4a7c15u >> 48;
    uint64_t *word = &reader->touched[page % TOUCHED_PAGES / 64], bit = (uint64_t)1 << page % 64;
    if (!(*word & bit)) reader->pages += stored_page_weight(stored);
    *word |= bit;
}
