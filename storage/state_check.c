/* Verifies a whole state. See state_check in state.h. */
#include "storage/state_internal.h"

#include "base/check.h"

static size_t entries_of(struct stored *stored, MDB_dbi table)
{
    MDB_stat facts;
    state_must(mdb_stat(stored_reading(stored), table, &facts), "check");
    return facts.ms_entries;
}

struct totals {
    uint64_t rows, pieces, saved_bytes;
};

static void add_records(struct stored *stored, MDB_dbi table, struct totals *totals)
{
    MDB_cursor *cursor;
    MDB_val k, v;
    struct row_record record;
    state_must(mdb_cursor_open(stored_reading(stored), table, &cursor), "check");
    for (size_t left = entries_of(stored, table); left; left--) {
        state_must(mdb_cursor_get(cursor, &k, &v, MDB_NEXT), "check");
        row_record_read(slice_of(k.mv_data, k.mv_size), &v, &record);
        totals->rows += record.form != FORM_BRANCH;
        if (!(record.form & FORM_PACKED)) continue;
        struct packed packed = packed_of(record.body);
        totals->pieces += packed.pieces;
        totals->saved_bytes += packed.size - ROW_HEAD_SIZE - packed.piece_bytes;
    }
    mdb_cursor_close(cursor);
}

/* Counts the stored rows without following branches, and verifies that no piece has been left behind. */
static uint64_t count_stored(struct stored *stored)
{
    struct totals totals = {0};
    uint64_t saved_bytes;
    if (!stored_is_extended(stored, stored_reading(stored), &saved_bytes))
        return entries_of(stored, stored->dbi);
    add_records(stored, stored->dbi, &totals);
    add_records(stored, stored->nodes, &totals);
    CHECK(totals.pieces == entries_of(stored, stored->pieces) && totals.saved_bytes == saved_bytes);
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
