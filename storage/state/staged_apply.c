/* See staged_apply.h. */
#include "storage/state/staged_apply.h"

#include "storage/state/state_internal.h"

enum { LONG_KEY_PAGES = 2 };

/* Estimates the pages that changes in key order rewrite. */
struct cost {
    size_t pages, weight; /* see stored_page_weight */
    uint64_t leaf;        /* the page that was counted last */
};

/* A change can also rewrite a neighbor or a parent of the row's page. */
static void count_delete(struct cost *cost, struct row_cursor *row)
{
    if (row_is_packed(row)) cost->pages += PACKED_PAGES * cost->weight;
    if (cost->leaf == row_cursor_page(row)) return;
    cost->leaf = row_cursor_page(row);
    cost->pages += 2 * cost->weight;
}

static void count_put(struct cost *cost, const struct staged_reader *put)
{
    cost->pages += (2 + (put->key.size > SLOT_MAX ? LONG_KEY_PAGES : 0u)) * cost->weight +
                   put->value.size / STATE_PAGE_BYTES;
}

/* Moves to the first or the next row that the range deletes, and returns false if there is none. */
static bool find_deleted(struct row_cursor *cursor, const struct staged_reader *range, bool first)
{
    bool found = first ? row_cursor_seek(cursor, long_key_slice(&range->key)) : row_cursor_next(cursor);
    return found && slice_compare(cursor->record.key, long_key_slice(&range->end)) < 0;
}

enum found { ROW_ABSENT, ROW_DIFFERS, ROW_EQUAL };

static enum found find_put(struct row_cursor *cursor, const struct staged_reader *put)
{
    struct slice key = long_key_slice(&put->key);
    if (!row_cursor_seek(cursor, key) || !slice_equal(cursor->record.key, key)) return ROW_ABSENT;
    struct unpacker unpacker = {0};
    bool equal = slice_equal(row_value(&unpacker, cursor), buffer_slice(&put->value));
    unpacker_free(&unpacker);
    return equal ? ROW_EQUAL : ROW_DIFFERS;
}

/* Returns false if the piece is full before the range is empty. */
static bool delete_range(struct stored *stored, struct row_cursor *cursor, const struct staged_reader *range,
                         struct cost *cost, size_t pages)
{
    for (bool first = true; find_deleted(cursor, range, first); first = false) {
        if (cost->pages >= pages) return false;
        count_delete(cost, cursor);
        stored_delete(stored, cursor->record.key);
    }
    return true;
}

void staged_apply(struct stored *stored, struct staged_progress *progress, size_t pages)
{
    struct staged_reader reader = {.pages = &stored->writer.pages.before, .position = progress->position};
    struct cost cost = {.weight = stored_page_weight(stored)};
    bool puts = progress->phase == STAGED_PUTS, more = true;
    struct row_cursor cursor; /* It reads the previous commit, because no two changes concern the same row. */
    row_cursor_open(&cursor, reader.pages);
    stored_begin_writing(stored, false);
    while (cost.pages < pages && (more = staged_next(&reader))) {
        if (!puts && !reader.is_put && !delete_range(stored, &cursor, &reader, &cost, pages)) break;
        if (puts && reader.is_put && find_put(&cursor, &reader) != ROW_EQUAL) {
            stored_put(stored, long_key_slice(&reader.key), buffer_slice(&reader.value));
            count_put(&cost, &reader);
        }
        progress->position = reader.position;
    }
    stored_end_writing(stored);
    staged_reader_free(&reader);
    if (more) return;
    *progress = (struct staged_progress){.phase = puts ? STAGED_DONE : STAGED_PUTS};
    if (puts) staged_remove(stored);
}

uint64_t staged_load(struct stored *stored, struct rows *rows, size_t *pages)
{
    struct staged_reader reader = {.pages = stored_reading(stored)};
    struct cost cost = {.weight = stored_page_weight(stored)};
    struct row_cursor cursor;
    row_cursor_open(&cursor, reader.pages);
    rows_drop_frozen(rows);
    while (staged_next(&reader)) {
        if (reader.is_put) {
            struct slice value = buffer_slice(&reader.value);
            enum found found = find_put(&cursor, &reader);
            if (found == ROW_EQUAL) continue;
            rows_add_frozen(rows, long_key_slice(&reader.key), &value, found == ROW_DIFFERS);
            count_put(&cost, &reader);
            continue;
        }
        for (bool first = true; find_deleted(&cursor, &reader, first); first = false) {
            rows_add_frozen(rows, cursor.record.key, NULL, true);
            count_delete(&cost, &cursor);
        }
    }
    staged_reader_free(&reader);
    *pages = cost.pages;
    return staged_space(stored, reader.position.offset);
}
