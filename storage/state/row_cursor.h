/* Finds the stored rows in the byte order of their keys, which may be longer than LMDB's.
 *
 * The rows form a trie. Its root is the table "rows", in which a row's slot is the first SLOT_MAX bytes of its key.
 * If several keys need the same slot, it holds a branch to a node instead. All other nodes share the table "nodes",
 * in which a slot is the number of the node (big-endian) and as many of the key's next bytes as fit.
 *
 * Invariants:
 * 1. No node is empty.
 * 2. A row whose slot is not its key has the whole key in its record, so reads never assemble a key. */
#ifndef COORDD_STORAGE_ROW_CURSOR_H
#define COORDD_STORAGE_ROW_CURSOR_H

#include "storage/state/row_record.h"

struct stored;

enum { SLOT_MAX = 511, NODE_SIZE = 8 };

/* Zero-initialized, it is the root. */
struct trie_node {
    uint64_t number;
    size_t offset; /* the length of the prefix that all of its keys share */
};

/* Returns the slot of `key` in the node. The result points into the key or into `memory`. */
struct slice trie_slot(struct trie_node node, struct slice key, uint8_t memory[SLOT_MAX]);
/* Returns the node whose number `bytes` begin with, as a child of `parent`. */
struct trie_node trie_child(struct trie_node parent, struct slice bytes);

/* A cursor reads either a commit, through `trees`, or the open write transaction, through LMDB. */
struct row_cursor {
    struct page_file *file;
    const struct stored *writing; /* NULL if it reads a commit */
    MDB_cursor *root, *nodes;     /* `nodes` is opened on its first use */
    struct tree_cursor trees[2];  /* of the root and of the other nodes */
    struct trie_node node;
    struct slice slot;
    struct slice data;        /* the encoded record; in a commit, only its size is set */
    bool checked;             /* all of `record` is set, and not only its key */
    struct row_record record; /* its key is empty if the cursor is at no row */
};

/* This cursor need not be closed. */
void row_cursor_open(struct row_cursor *cursor, struct page_reader *reader);
void row_cursor_open_writing(struct row_cursor *cursor, const struct stored *stored);
void row_cursor_close(struct row_cursor *cursor);

/* These move the cursor, and return false if there is no such row. After a change to the rows, only a seek is
 * allowed. From no row, the next row is the first one, and the previous row is the last one. */
bool row_cursor_seek(struct row_cursor *cursor, struct slice from);
bool row_cursor_next(struct row_cursor *cursor);
bool row_cursor_previous(struct row_cursor *cursor);
/* Clears the cursor's reader, and returns to the same row. */
void row_cursor_drop_copies(struct row_cursor *cursor);

/* Returns LMDB's cursor for the table of the node. */
MDB_cursor *row_cursor_handle(struct row_cursor *cursor, struct trie_node node);
/* Moves to a slot of one node, without following a branch. Returns false if that leaves the node. */
bool row_cursor_move(struct row_cursor *cursor, struct trie_node node, struct slice slot, MDB_cursor_op to);

static inline const struct tree_cursor *row_cursor_tree(const struct row_cursor *cursor)
{
    return &cursor->trees[cursor->node.number != 0];
}

/* Returns the number of the leaf that a cursor in a commit has reached, or 0. */
static inline uint64_t row_cursor_page(const struct row_cursor *cursor)
{
    const struct page *leaf = row_cursor_tree(cursor)->leaf;
    return leaf ? leaf->number : 0;
}

/* Returns the verified record at the cursor. */
static inline const struct row_record *row_cursor_record(struct row_cursor *cursor)
{
    if (!cursor->checked)
        row_record_read(cursor->file, cursor->slot,
                        cursor->writing ? cursor->data : tree_value(row_cursor_tree(cursor)),
                        &cursor->record);
    cursor->checked = true;
    return &cursor->record;
}

#endif
