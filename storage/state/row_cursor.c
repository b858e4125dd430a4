/* See row_cursor.h. */
#include "storage/state/row_cursor.h"

#include "base/check.h"
#include "storage/progress.h"
#include "storage/state/state_internal.h"

enum relation { BEFORE, AT_OR_AFTER, AFTER };

static const struct trie_node root;

static size_t segment_size(struct trie_node node)
{
    return node.number ? SLOT_MAX - NODE_SIZE : SLOT_MAX;
}

struct slice trie_slot(struct trie_node node, struct slice key, uint8_t memory[SLOT_MAX])
{
    struct slice segment = slice_skip(key, node.offset);
    if (segment.size > segment_size(node)) segment.size = segment_size(node);
    if (!node.number) return segment;
    uint64_t number = htobe64(node.number);
    memcpy(memory, &number, NODE_SIZE);
    memcpy(memory + NODE_SIZE, segment.data, segment.size);
    return slice_of(memory, NODE_SIZE + segment.size);
}

struct trie_node trie_child(struct trie_node parent, struct slice bytes)
{
    struct trie_node child = {.offset = parent.offset + segment_size(parent)};
    CHECK(take_u64be(&bytes, &child.number) && child.offset <= ROW_KEY_MAX);
    return child;
}

void row_cursor_open(struct row_cursor *cursor, struct page_reader *reader)
{
    *cursor = (struct row_cursor){
        .file = reader->file,
        .trees = {{.reader = reader, .table = TABLE_ROWS}, {.reader = reader, .table = TABLE_NODES}}};
}

void row_cursor_open_writing(struct row_cursor *cursor, const struct stored *stored)
{
    *cursor = (struct row_cursor){.file = stored->file, .writing = stored};
    state_must(mdb_cursor_open(stored->writer.txn, stored->dbi, &cursor->root), "cursor");
}

void row_cursor_close(struct row_cursor *cursor)
{
    if (cursor->nodes) mdb_cursor_close(cursor->nodes);
    mdb_cursor_close(cursor->root);
}

MDB_cursor *row_cursor_handle(struct row_cursor *cursor, struct trie_node node)
{
    if (!node.number) return cursor->root;
    if (!cursor->nodes)
        state_must(mdb_cursor_open(mdb_cursor_txn(cursor->root), cursor->writing->nodes, &cursor->nodes),
                   "cursor");
    return cursor->nodes;
}

static bool get_written(struct row_cursor *cursor, struct slice slot, MDB_cursor_op to)
{
    MDB_val k = state_val(slot), v;
    int error = mdb_cursor_get(row_cursor_handle(cursor, cursor->node), &k, &v, to);
    if (error == MDB_NOTFOUND) return false;
    state_must(error, "get");
    cursor->slot = slice_of(k.mv_data, k.mv_size);
    cursor->data = slice_of(v.mv_data, v.mv_size);
    return true;
}

static inline bool get_committed(struct row_cursor *cursor, struct slice slot, MDB_cursor_op to)
{
    struct tree_cursor *tree = &cursor->trees[cursor->node.number != 0];
    if (!tree_move(tree, slot, to)) return false;
    cursor->slot = cell_key(tree->cell);
    cursor->data.size = cell_value_size(tree->cell);
    return true;
}

/* A short slot of the root is a row's key, so its record is decoded only when it is read. */
static inline bool get(struct row_cursor *cursor, struct trie_node node, struct slice slot, MDB_cursor_op to)
{
    cursor->node = node;
    bool found = cursor->writing ? get_written(cursor, slot, to) : get_committed(cursor, slot, to);
    progress_step(); /* The page may have been read from the disk. */
    if (!found) cursor->slot = (struct slice){0};
    cursor->record.key = cursor->slot;
    cursor->record.form = 0;
    cursor->checked = false;
    if (found && (node.number || cursor->slot.size == SLOT_MAX)) row_cursor_record(cursor);
    return found;
}

bool row_cursor_move(struct row_cursor *cursor, struct trie_node node, struct slice slot, MDB_cursor_op to)
{
    return get(cursor, node, slot, to) &&
           (!node.number || trie_child(root, cursor->slot).number == node.number);
}

/* Moves to the nearest slot of the node that has the relation to `slot`. For AFTER, `slot` must exist. */
static bool move_near(struct row_cursor *cursor, struct trie_node node, struct slice slot,
                      enum relation relation)
{
    bool inside = row_cursor_move(cursor, node, slot, MDB_SET_RANGE);
    if (relation == AT_OR_AFTER) return inside;
    if (relation == AFTER) return row_cursor_move(cursor, node, slot, MDB_NEXT);
    return row_cursor_move(cursor, node, slot, cursor->slot.size ? MDB_PREV : MDB_LAST);
}

/* Moves from a branch to its first or last row. */
static void descend(struct row_cursor *cursor, bool last)
{
    while (cursor->record.form == FORM_BRANCH) {
        struct trie_node child = trie_child(cursor->node, cursor->record.body);
        uint64_t bound = htobe64(child.number + last);
        page_file_expect(cursor->file,
                         move_near(cursor, child, slice_of(&bound, NODE_SIZE), last ? BEFORE : AT_OR_AFTER),
                         "the index of long keys has an empty node");
    }
}

/* Moves to the nearest row below the node that has the relation to `key`, or to a branch that leads to it. Only the
 * slot of the key itself can have rows on both sides of the key. */
static bool search(struct row_cursor *cursor, struct trie_node node, struct slice key, enum relation relation)
{
    uint8_t memory[SLOT_MAX];
    struct slice slot = trie_slot(node, key, memory);
    bool inside = move_near(cursor, node, slot, AT_OR_AFTER);
    if (!inside || !slice_equal(cursor->slot, slot))
        return relation == BEFORE ? move_near(cursor, node, slot, BEFORE) : inside;
    if (cursor->record.form == FORM_BRANCH) {
        if (search(cursor, trie_child(node, cursor->record.body), key, relation)) return true;
    } else {
        int order = slice_compare(cursor->record.key, key);
        if (order ? (order < 0) == (relation == BEFORE) : relation == AT_OR_AFTER) return true;
    }
    return move_near(cursor, node, slot, relation == BEFORE ? BEFORE : AFTER);
}

bool row_cursor_seek(struct row_cursor *cursor, struct slice from)
{
    bool found = from.size < SLOT_MAX ? get(cursor, root, from, MDB_SET_RANGE)
                                      : search(cursor, root, from, AT_OR_AFTER);
    if (cursor->record.form) descend(cursor, false);
    return found;
}

static inline bool step(struct row_cursor *cursor, enum relation relation, MDB_cursor_op to,
                        MDB_cursor_op from_none)
{
    struct slice key = cursor->record.key;
    bool found = cursor->node.number
                     ? row_cursor_move(cursor, cursor->node, key, to) || search(cursor, root, key, relation)
                     : get(cursor, root, key, key.size ? to : from_none);
    if (cursor->record.form) descend(cursor, relation == BEFORE);
    return found;
}

bool row_cursor_next(struct row_cursor *cursor)
{
    return step(cursor, AFTER, MDB_NEXT, MDB_FIRST);
}

bool row_cursor_previous(struct row_cursor *cursor)
{
    return step(cursor, BEFORE, MDB_PREV, MDB_LAST);
}

void row_cursor_drop_copies(struct row_cursor *cursor)
{
    struct page_reader *reader = cursor->trees[0].reader;
    struct long_key memory;
    struct slice key = cursor->record.key;
    if (key.size) key = long_key_set(&memory, key);
    page_reader_clear(reader);
    row_cursor_open(cursor, reader);
    if (key.size) row_cursor_seek(cursor, key);
}
