/* Verifies a whole state. See state_check in state.h. */
#include "storage/state/state_internal.h"

#include "base/check.h"

static size_t entries_of(const struct stored *stored, enum table table)
{
    return stored->reader.committed.tables[table].entries;
}

struct totals {
    uint64_t rows, pieces, saved_bytes;
};

static void add_records(struct stored *stored, enum table table, struct totals *totals)
{
    struct tree_cursor cursor = {.reader = stored_reading(stored), .table = table};
    struct row_record record;
    for (MDB_cursor_op to = MDB_FIRST; tree_move(&cursor, (struct slice){0}, to); to = MDB_NEXT) {
        row_record_read(stored->file, cell_key(cursor.cell), tree_value(&cursor), &record);
        totals->rows += record.form != FORM_BRANCH;
        if (!(record.form & FORM_PACKED)) continue;
        struct packed packed = packed_of(record.body);
        totals->pieces += packed.pieces;
        totals->saved_bytes += packed.size - ROW_HEAD_SIZE - packed.piece_bytes;
    }
}

/* Counts the stored rows without following branches, and verifies that no piece has been left behind. */
static uint64_t count_stored(struct stored *stored)
{
    struct totals totals = {0};
    uint64_t saved_bytes;
    if (!stored_is_extended(stored_reading(stored), &saved_bytes)) return entries_of(stored, TABLE_ROWS);
    add_records(stored, TABLE_ROWS, &totals);
    add_records(stored, TABLE_NODES, &totals);
    CHECK(totals.pieces == entries_of(stored, TABLE_PIECES) && totals.saved_bytes == saved_bytes);
    return totals.rows;
}

uint64_t state_check(struct state *state)
{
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
    uint64_t stored_count = count_stored(&state->stored);
    CHECK(digest == rows_digest(rows) && (state_dirty(state) || count == stored_count));
    return count;
}
