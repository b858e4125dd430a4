/* See leaf_tail.h. */
#include "storage/state/leaf_tail.h"

#include "base/short_keys.h"
#include "storage/state/state_internal.h"

enum {
    SEARCH_BYTES = 512, /* Shorter runs do not even search for their tail. */
    /* A run must exceed its tail by this much, so that moving the tail costs less than the run. The leaf also stays
     * full enough that LMDB rarely merges it. */
    SURPLUS_BYTES = 1024,
    TAIL_BYTES_MAX = 64 * 1024
};

static void find_tail(struct leaf_tail *tail, struct slice slot)
{
    for (tail->first = page_cells(tail->leaf); tail->first; tail->first--) {
        const struct cell *cell = page_cell(tail->leaf, tail->first - 1);
        if (short_key_compare(cell_key(cell), slot) <= 0) break;
        tail->bytes += cell_key(cell).size + cell_value_size(cell);
    }
    tail->stage = TAIL_FOUND;
}

static struct slice verified_value(struct stored_writer *writer, const struct cell *cell)
{
    return tree_value(&(struct tree_cursor){.reader = &writer->pages.before, .cell = cell});
}

static void remove_tail(struct stored_writer *writer, struct slice slot)
{
    struct leaf_tail *tail = &writer->tail;
    page_commit_prepare(&writer->pages, TABLE_ROWS, slot, true);
    for (size_t i = tail->first; i < page_cells(tail->leaf); i++) {
        const struct cell *cell = page_cell(tail->leaf, i);
        MDB_val key = state_val(cell_key(cell));
        verified_value(writer, cell); /* LMDB reads the header of its overflow pages. */
        state_must(mdb_cursor_get(writer->cursor.root, &key, NULL, MDB_SET), "move");
        state_must(mdb_cursor_del(writer->cursor.root, 0), "move");
    }
    tail->stage = TAIL_REMOVED;
}

void leaf_tail_restore(struct stored_writer *writer)
{
    struct leaf_tail *tail = &writer->tail;
    for (size_t i = tail->first; tail->stage == TAIL_REMOVED && i < page_cells(tail->leaf); i++) {
        const struct cell *cell = page_cell(tail->leaf, i);
        MDB_val key = state_val(cell_key(cell)), value = state_val(verified_value(writer, cell));
        state_must(mdb_cursor_put(writer->cursor.root, &key, &value, MDB_NOOVERWRITE), "move");
    }
    *tail = (struct leaf_tail){0};
}

void leaf_tail_prepare(struct stored_writer *writer, struct slice slot, size_t put_bytes)
{
    struct leaf_tail *tail = &writer->tail;
    const struct page *leaf = writer->pages.cursors[TABLE_ROWS].leaf;
    if (!leaf) return;
    if (leaf != tail->leaf ||
        (tail->bytes && short_key_compare(slot, cell_key(page_cell(leaf, tail->first))) >= 0)) {
        leaf_tail_restore(writer);
        tail->leaf = leaf;
    }
    if (tail->stage == TAIL_UNKNOWN && tail->run_bytes >= SEARCH_BYTES)
        find_tail(tail, slot);
    else if (tail->stage == TAIL_FOUND && tail->bytes && tail->bytes <= TAIL_BYTES_MAX &&
             tail->run_bytes >= tail->bytes + SURPLUS_BYTES)
        remove_tail(writer, slot);
    tail->run_bytes += put_bytes;
}
