/* Puts and deletes the stored rows (lib/coord/store/stored.h), in the trie that row_cursor.h describes. */
#include "storage/state/state_internal.h"

#include "base/check.h"
#include "base/short_keys.h"
#include "storage/progress.h"

static const struct trie_node root;

/* --- the tables of the extended format --- */

int stored_open_extension(struct stored *stored, unsigned flags)
{
    int error = mdb_dbi_open(stored->writer.txn, "nodes", flags, &stored->nodes);
    return error ? error : mdb_dbi_open(stored->writer.txn, "pieces", flags, &stored->pieces);
}

bool stored_is_extended(struct page_reader *reader, uint64_t *saved_bytes)
{
    struct slice body;
    *saved_bytes = 0;
    return row_record_get(reader, SLICE("extension"), &body) && take_u64le(&body, saved_bytes);
}

/* If the transaction fails, LMDB closes the new tables again. No reader has used them by then. */
static void extend(struct stored *stored)
{
    if (!stored->writer.is_extended) state_must(stored_open_extension(stored, MDB_CREATE), "extend");
    stored->writer.is_extended = true;
}

void stored_begin_writing(struct stored *stored, bool moves_tails)
{
    struct stored_writer *writer = &stored->writer;
    row_cursor_open_writing(&writer->cursor, stored);
    row_cursor_open(&writer->before, &writer->pages.before);
    writer->moves_tails = moves_tails;
    writer->last.size = 0;
    if (row_cursor_move(&writer->cursor, root, (struct slice){0}, MDB_LAST))
        key_bytes(&writer->last, writer->cursor.slot);
}

void stored_end_writing(struct stored *stored)
{
    struct stored_writer *writer = &stored->writer;
    struct row_record record = {.body = slice_of(&writer->packer.saved_bytes, sizeof(uint64_t))};
    MDB_cursor *about;
    leaf_tail_restore(writer);
    row_cursor_close(&writer->cursor);
    packer_end(&writer->packer);
    if (!writer->is_extended) return;
    state_must(mdb_cursor_open(writer->txn, stored->about, &about), "cursor");
    row_record_put(about, SLICE("extension"), &record, 0);
    mdb_cursor_close(about);
}

/* --- rows --- */

/* Returns false if the key's slot in the root can only hold a plain row, which need not be read to be changed. */
static bool may_be_extended(const struct stored_writer *writer, struct slice key)
{
    return writer->is_extended && (key.size >= SLOT_MAX || key.data[0] == PACKED_KIND);
}

/* Deletes the pieces of the row at the cursor, if it has any. */
static inline void release_value(struct stored *stored)
{
    if (row_is_packed(&stored->writer.cursor)) packed_delete(stored, stored->writer.cursor.record.body);
}

/* Appending fills the pages completely, which keeps a copy of a state small. */
static unsigned append_flag(const struct stored_writer *writer, struct slice slot)
{
    return short_key_compare(slot, key_slice(&writer->last)) > 0 ? MDB_APPEND : 0;
}

static bool find_slot(struct stored *stored, struct trie_node node, struct slice slot, bool deletes)
{
    if (node.number) page_commit_prepare(&stored->writer.pages, TABLE_NODES, slot, deletes);
    return row_cursor_move(&stored->writer.cursor, node, slot, MDB_SET);
}

/* Moves the row at the cursor into a new node, and leaves a branch in its slot. */
static struct trie_node push_down(struct row_cursor *cursor, struct trie_node node, struct slice slot)
{
    uint8_t memory[SLOT_MAX];
    struct arena arena = {0};
    struct row_record row = {cursor->record.form | FORM_KEYED, arena_copy(&arena, cursor->record.key),
                             arena_copy(&arena, cursor->record.body)};
    MDB_cursor *nodes = row_cursor_handle(cursor, (struct trie_node){.number = 1});
    uint64_t number = htobe64(state_last_number(nodes) + 1);
    struct row_record branch = {.form = FORM_BRANCH, .body = slice_of(&number, NODE_SIZE)};
    struct trie_node child = trie_child(node, branch.body);
    row_record_put(nodes, trie_slot(child, row.key, memory), &row, MDB_APPEND);
    /* LMDB would keep the row's overflow pages for the branch if it only replaced the record. */
    CHECK(row_cursor_move(cursor, node, slot, MDB_SET));
    state_must(mdb_cursor_del(row_cursor_handle(cursor, node), 0), "delete");
    row_record_put(row_cursor_handle(cursor, node), slot, &branch, 0);
    arena_free(&arena);
    return child;
}

static void put_in_trie(struct stored *stored, struct row_record *row)
{
    struct row_cursor *cursor = &stored->writer.cursor;
    struct trie_node node = root;
    uint8_t memory[SLOT_MAX];
    struct slice slot = trie_slot(node, row->key, memory);
    unsigned flags = append_flag(&stored->writer, slot);
    for (; find_slot(stored, node, slot, false); slot = trie_slot(node, row->key, memory)) {
        flags = 0;
        if (cursor->record.form == FORM_BRANCH) {
            node = trie_child(node, cursor->record.body);
        } else if (slice_equal(cursor->record.key, row->key)) {
            release_value(stored);
            break;
        } else {
            node = push_down(cursor, node, slot);
        }
    }
    if (node.number || row->key.size > SLOT_MAX) row->form |= FORM_KEYED;
    row_record_put(row_cursor_handle(cursor, node), slot, row, flags);
}

/* `value` is NULL for a delete. `put_bytes` is the size of the stored row. */
static inline void prepare_change(struct stored *stored, struct slice key, const struct slice *value,
                                  size_t put_bytes)
{
    struct slice slot = slice_of(key.data, key.size < SLOT_MAX ? key.size : SLOT_MAX);
    page_commit_prepare(&stored->writer.pages, TABLE_ROWS, slot, !value);
    if (stored->writer.moves_tails) leaf_tail_prepare(&stored->writer, slot, put_bytes);
    if (stored->scrub.position.size) state_scrub_note_change(stored, key, value);
}

void stored_put(struct stored *stored, struct slice key, struct slice value)
{
    struct stored_writer *writer = &stored->writer;
    struct row_record row = {0, key, value};
    struct packed packed;
    if (key.size > SLOT_MAX) extend(stored);
    if (value.size >= PACKED_VALUE_MIN && key.data[0] == PACKED_KIND && writer->may_pack) {
        extend(stored);
        packed_write(stored, key, value, &packed);
        row = (struct row_record){FORM_PACKED, key, slice_of(&packed, sizeof packed)};
    }
    prepare_change(stored, key, &value, key.size + row.body.size);
    if (may_be_extended(writer, key))
        put_in_trie(stored, &row);
    else
        row_record_put(writer->cursor.root, key, &row, append_flag(writer, key));
    progress_step();
}

/* A branch is deleted with the last row below it. */
static void delete_below(struct stored *stored, struct trie_node node, struct slice key)
{
    struct row_cursor *cursor = &stored->writer.cursor;
    uint8_t memory[SLOT_MAX];
    struct slice slot = trie_slot(node, key, memory);
    page_file_expect(stored->file, find_slot(stored, node, slot, true),
                     "a row that is being deleted is missing");
    if (cursor->record.form == FORM_BRANCH) {
        struct trie_node child = trie_child(node, cursor->record.body);
        uint64_t first = htobe64(child.number);
        delete_below(stored, child, key);
        if (row_cursor_move(cursor, child, slice_of(&first, NODE_SIZE), MDB_SET_RANGE)) return;
        CHECK(row_cursor_move(cursor, node, slot, MDB_SET));
    } else {
        release_value(stored);
    }
    state_must(mdb_cursor_del(row_cursor_handle(cursor, node), 0), "delete");
}

void stored_delete(struct stored *stored, struct slice key)
{
    MDB_cursor *cursor = stored->writer.cursor.root;
    MDB_val k = state_val(key);
    prepare_change(stored, key, NULL, 0);
    if (may_be_extended(&stored->writer, key)) {
        delete_below(stored, root, key);
        return;
    }
    state_must(mdb_cursor_get(cursor, &k, NULL, MDB_SET), "delete");
    state_must(mdb_cursor_del(cursor, 0), "delete");
    progress_step();
}
