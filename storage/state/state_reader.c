/* The read transaction of the thread that uses the rows. It only pins the pages; page_reader.h searches them. */
#include "storage/state/state_internal.h"

enum { COPIED_PAGES = 512 }; /* of STATE_PAGE_BYTES */

/* After MDB_PANIC, a failed write may have changed a meta page. */
int stored_begin(struct stored *stored, unsigned flags, MDB_txn **txn)
{
    int error = mdb_txn_begin(stored->env, NULL, flags, txn);
    for (uint64_t number = 0; error != MDB_PANIC && number < META_PAGES; number++)
        page_verified(stored->file, number);
    if (error) return error;
    page_file_expect(stored->file,
                     mdb_txn_id(*txn) == page_file_meta(stored->file)->transaction + !(flags & MDB_RDONLY),
                     "its last transaction is not the one in lock.mdb");
    return 0;
}

struct page_reader *stored_reading(struct stored *stored)
{
    struct stored_reader *reader = &stored->reader;
    if (!reader->txn) {
        state_must(stored_begin(stored, MDB_RDONLY, &reader->txn), "begin");
        page_reader_begin(&reader->committed, stored->file, COPIED_PAGES / stored_page_weight(stored));
    }
    return &reader->committed;
}

void stored_open_cursor(struct stored *stored, struct stored_cursor *cursor)
{
    row_cursor_open(&cursor->at, stored_reading(stored));
    cursor->sought_size = 0;
    cursor->next_open = stored->reader.open_cursors;
    stored->reader.open_cursors = cursor;
}

static void close_cursors(struct stored_reader *reader)
{
    for (; reader->open_cursors; reader->open_cursors = reader->open_cursors->next_open)
        reader->open_cursors->at.file = NULL;
}

void stored_end_reading(struct stored *stored)
{
    if (!stored->reader.txn) return;
    close_cursors(&stored->reader);
    unpacker_free(&stored->reader.unpacker);
    mdb_txn_abort(stored->reader.txn);
    stored->reader.txn = NULL;
}

/* Each turn begins with space for at least a quarter of the copies. */
void state_release_pages(struct state *state)
{
    struct stored_reader *reader = &state->stored.reader;
    if (!reader->committed.used_map && reader->committed.count <= reader->committed.capacity * 3 / 4) return;
    close_cursors(reader);
    page_reader_clear(&reader->committed);
}
