/* See page_commit.h. */
#include "storage/pages/page_commit.h"

#include "base/short_keys.h"
#include "storage/pacing.h"

enum { FREE_RECORDS_PREPARED = 8 };

/* A checksum of the bytes that LMDB passes to the kernel also reveals a write that the disk has lost. */
static void note_write(void *context, uint64_t offset, struct slice bytes)
{
    struct page_commit *commit = context;
    struct page_file *file = commit->before.file;
    uint64_t number = offset / file->page_size, within = offset % file->page_size;
    if (number < META_PAGES && within + bytes.size <= sizeof(struct meta)) {
        memcpy((uint8_t *)&commit->metas[number] + within, bytes.data, bytes.size);
        commit->wrote_meta = true;
    }
    for (; !within && bytes.size >= file->page_size; bytes = slice_skip(bytes, file->page_size), number++) {
        page_file_extend(file, number);
        page_file_expect(file, number >= META_PAGES && *page_use(file, number) < USE_LIVE,
                         "its free list has a page that is in use");
        page_remember(file, number, bytes.data);
        *page_use(file, number) = USE_NOTED;
        buffer_add(&commit->written, &number, sizeof number);
    }
}

void page_commit_begin(struct page_commit *commit, struct page_file *file)
{
    *commit = (struct page_commit){.metas = {file->metas[0], file->metas[1]}};
    page_reader_begin(&commit->before, file, 0);
    for (enum table table = 0; table < TABLES; table++) {
        commit->cursors[table] = (struct tree_cursor){.reader = &commit->before, .table = table};
        tree_move(&commit->cursors[table], (struct slice){0}, MDB_LAST);
    }
    /* LMDB takes free pages from the oldest records. */
    struct tree_cursor *free_list = &commit->cursors[TABLE_FREE];
    for (size_t i = 0;
         i < FREE_RECORDS_PREPARED && tree_move(free_list, (struct slice){0}, i ? MDB_NEXT : MDB_FIRST); i++)
        tree_value(free_list);
    page_file_set_changing(file);
    pacing_observe(note_write, commit);
}

/* Returns the key of the leaf's first value with overflow pages from `index` on, or else the separator after the leaf. */
static struct slice end_of_prepared(const struct tree_cursor *cursor, const struct tree *tree, size_t index)
{
    for (size_t count = tree->overflows ? page_cells(cursor->leaf) : 0; index < count; index++)
        if (page_cell(cursor->leaf, index)->flags == CELL_OVERFLOW)
            return cell_key(page_cell(cursor->leaf, index));
    for (size_t level = tree->depth - 1u; level--;) {
        size_t next = cursor->indexes[level] + 1u;
        if (next < page_cells(cursor->pages[level])) return cell_key(page_cell(cursor->pages[level], next));
    }
    return (struct slice){0};
}

/* LMDB reads the leaf and the header of the old value's overflow pages. */
static void prepare_leaf(struct page_commit *commit, struct tree_cursor *cursor, struct slice key)
{
    size_t index = tree_find_leaf(cursor, key);
    const struct cell *cell = index < page_cells(cursor->leaf) ? page_cell(cursor->leaf, index) : NULL;
    if (cell && cell->flags == CELL_OVERFLOW && slice_equal(key, cell_key(cell))) {
        page_verified(commit->before.file, word_at(cell_body(cell)));
        index++;
    }
    if (cursor->table != TABLE_ROWS) return;
    commit->prepared_end = end_of_prepared(cursor, &commit->before.tables[TABLE_ROWS], index);
    commit->has_prepared = true;
}

void page_commit_prepare(struct page_commit *commit, enum table table, struct slice key, bool deletes)
{
    struct tree_cursor *cursor = &commit->cursors[table];
    size_t depth = commit->before.tables[table].depth;
    bool is_prepared = table == TABLE_ROWS && commit->has_prepared &&
                       (!commit->prepared_end.size || short_key_compare(key, commit->prepared_end) < 0);
    if (depth && !is_prepared) prepare_leaf(commit, cursor, key);
    if (!deletes || depth < 2 || commit->deleting_in[table] == cursor->leaf) return;
    /* A delete can merge the leaf with the previous one, or with the next one if it is the first of its branch. */
    size_t index = cursor->indexes[depth - 2];
    const struct page *branch = cursor->pages[depth - 2];
    uint64_t neighbor = cell_child(page_cell(branch, index ? index - 1 : page_cells(branch) > 1));
    if (page_in_map(commit->before.file, neighbor) != commit->deleting_in[table])
        page_verified(commit->before.file, neighbor);
    commit->deleting_in[table] = cursor->leaf;
}

/* --- after the commit --- */

/* Returns false if the page was already in use. A page whose write was not observed (pacing.h) is read back. */
static inline bool adopt_page(struct page_file *file, uint64_t number, enum page_use use)
{
    page_file_expect(file, number <= page_file_meta(file)->last_page, "a new page is invalid");
    if (*page_use(file, number) >= USE_LIVE) return false;
    if (*page_use(file, number) == USE_FREE) {
        page_remember(file, number, page_in_map(file, number));
        file->missed_writes = true;
    }
    *page_use(file, number) = (uint8_t)use;
    return true;
}

/* Follows the references of a new page. Only a new page can refer to another one. */
static void adopt_children(struct page_file *file, const struct tree *tree, uint64_t number, size_t height)
{
    if (height == 1 && !tree->overflows) return;
    const struct page *page = page_in_map(file, number);
    for (size_t i = 0, count = page_cells(page); i < count; i++) {
        const struct cell *cell = page_cell(page, i);
        if (height > 1) {
            if (adopt_page(file, cell_child(cell), USE_LIVE))
                adopt_children(file, tree, cell_child(cell), height - 1);
        } else if (cell->flags == CELL_OVERFLOW) {
            uint64_t first = word_at(cell_body(cell));
            uint64_t run = adopt_page(file, first, USE_LIVE) ? page_in_map(file, first)->run : 0;
            for (uint64_t k = 1; k < run; k++) adopt_page(file, first + k, USE_BODY);
        }
    }
}

/* The newest record of the free list has the pages that the transaction has replaced. */
static void retire_pages(struct page_file *file)
{
    struct page_reader reader = {0};
    struct tree_cursor cursor = {.reader = &reader, .table = TABLE_FREE};
    page_reader_begin(&reader, file, 0);
    page_file_expect(file,
                     tree_move(&cursor, (struct slice){0}, MDB_LAST) &&
                         word_at(cell_key(cursor.cell).data) == page_file_meta(file)->transaction,
                     "its free list lacks the last commit");
    struct slice list = tree_value(&cursor);
    for (uint64_t i = word_at(list.data); i; i--) {
        uint64_t number = word_at(list.data + 8 * i);
        page_file_expect(file, number <= page_file_meta(file)->last_page, "its free list is invalid");
        if (*page_use(file, number) == USE_LIVE) page_verified(file, number);
        *page_use(file, number) = USE_FREE;
    }
}

static void adopt_commit(const struct page_commit *commit, struct page_file *file)
{
    uint64_t transaction = page_file_meta(file)->transaction + 1, number = transaction % META_PAGES;
    const struct meta *meta =
        commit->wrote_meta ? &commit->metas[number] : (const void *)page_in_map(file, number);
    if (meta->transaction != transaction) return; /* LMDB writes nothing if nothing has changed. */
    if (!commit->wrote_meta) file->missed_writes = true;
    page_file_extend(file, meta->last_page);
    file->metas[number] = *meta;
    adopt_page(file, meta->main.root, USE_LIVE);
    page_file_find_tables(file);
    for (const struct tree *tree = file->tables; tree < file->tables + TABLES; tree++)
        if (tree->depth && adopt_page(file, tree->root, USE_LIVE))
            adopt_children(file, tree, tree->root, tree->depth);
    retire_pages(file);
}

void page_commit_end(struct page_commit *commit, bool committed)
{
    struct page_file *file = commit->before.file;
    pacing_observe(NULL, NULL);
    if (committed) adopt_commit(commit, file);
    for (size_t at = 0; at < commit->written.size; at += sizeof(uint64_t)) {
        uint8_t *use = page_use(file, word_at(commit->written.data + at));
        if (*use == USE_NOTED) *use = USE_FREE;
    }
    buffer_free(&commit->written);
    page_file_set_changing(NULL);
}
