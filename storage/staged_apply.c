/* See staged_apply.h. */
#include "storage/staged_apply.h"

#include "storage/progress.h"
#include "storage/state_internal.h"

enum { PAGE_BYTES = 4096 };

/* Estimates the pages that changes in key order rewrite. */
struct cost {
    size_t pages;
    uintptr_t address; /* of a key on the page that was counted last */
};

/* A change can also rewrite a neighbor or a parent of the row's page. */
static void count_page_of(struct cost *cost, struct slice key)
{
    uintptr_t address = (uintptr_t)key.data;
    if ((address > cost->address ? address - cost->address : cost->address - address) < PAGE_BYTES) return;
    cost->address = address;
    cost->pages += 2;
}

static void count_put(struct cost *cost, const struct staged_reader *put)
{
    cost->pages += 2 + put->value.size / PAGE_BYTES;
}

/* Moves to the first or the next row that the range deletes, and returns false if there is none. */
static bool find_deleted(MDB_cursor *cursor, const struct staged_reader *range, MDB_cursor_op to,
                         struct slice *key)
{
    MDB_val k = state_val(staged_slice(&range->key)), v;
    int error = mdb_cursor_get(cursor, &k, &v, to);
    if (error == MDB_NOTFOUND) return false;
    state_must(error, "get");
    progress_step();
    *key = slice_of(k.mv_data, k.mv_size);
    return slice_compare(*key, staged_slice(&range->end)) < 0;
}

enum found { ROW_ABSENT, ROW_DIFFERS, ROW_EQUAL };

static enum found find_put(MDB_cursor *cursor, const struct staged_reader *put)
{
    MDB_val k = state_val(staged_slice(&put->key)), v;
    int error = mdb_cursor_get(cursor, &k, &v, MDB_SET);
    if (error == MDB_NOTFOUND) return ROW_ABSENT;
    state_must(error, "get");
    struct slice value = stored_checked(staged_slice(&put->key), &v);
    return slice_equal(value, buffer_slice(&put->value)) ? ROW_EQUAL : ROW_DIFFERS;
}

/* Returns false if the piece is full before the range is empty. */
static bool delete_range(MDB_cursor *cursor, const struct staged_reader *range, struct cost *cost,
                         size_t pages)
{
    struct slice key;
    while (find_deleted(cursor, range, MDB_SET_RANGE, &key)) {
        if (cost->pages >= pages) return false;
        count_page_of(cost, key);
        state_must(mdb_cursor_del(cursor, 0), "delete");
    }
    return true;
}

void staged_apply(struct stored *stored, struct staged_progress *progress, size_t pages)
{
    struct staged_reader reader = {
        .txn = stored->writer.txn, .about = stored->about, .position = progress->position};
    struct cost cost = {0};
    bool puts = progress->phase == STAGED_PUTS, more = true;
    stored_begin_writing(stored);
    MDB_cursor *cursor = stored->writer.cursor;
    while (cost.pages < pages && (more = staged_next(&reader))) {
        if (!puts && !reader.is_put && !delete_range(cursor, &reader, &cost, pages)) break;
        if (puts && reader.is_put && find_put(cursor, &reader) != ROW_EQUAL) {
            stored_put(stored, staged_slice(&reader.key), buffer_slice(&reader.value));
            count_put(&cost, &reader);
        }
        progress->position = reader.position;
    }
    mdb_cursor_close(cursor);
    staged_reader_free(&reader);
    if (more) return;
    *progress = (struct staged_progress){.phase = puts ? STAGED_DONE : STAGED_PUTS};
    if (puts) staged_remove(stored);
}

uint64_t staged_load(struct stored *stored, struct rows *rows, size_t *pages)
{
    struct staged_reader reader = {.txn = stored_reading(stored), .about = stored->about};
    struct cost cost = {0};
    struct slice key;
    MDB_cursor *cursor;
    state_must(mdb_cursor_open(reader.txn, stored->dbi, &cursor), "cursor");
    rows_drop_frozen(rows);
    while (staged_next(&reader)) {
        if (reader.is_put) {
            struct slice value = buffer_slice(&reader.value);
            enum found found = find_put(cursor, &reader);
            if (found == ROW_EQUAL) continue;
            rows_add_frozen(rows, staged_slice(&reader.key), &value, found == ROW_DIFFERS);
            count_put(&cost, &reader);
            continue;
        }
        for (MDB_cursor_op to = MDB_SET_RANGE; find_deleted(cursor, &reader, to, &key); to = MDB_NEXT) {
            rows_add_frozen(rows, key, NULL, true);
            count_page_of(&cost, key);
        }
    }
    mdb_cursor_close(cursor);
    staged_reader_free(&reader);
    *pages = cost.pages;
    return reader.position.offset;
}
