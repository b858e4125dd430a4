/* Keeps damage out of a write transaction, and the checksums of the pages current.
 *
 * LMDB copies each page that it changes from the map, so damage in the old page would get a valid checksum in the new
 * one. The old pages are therefore verified after the commit, before anything reads it. Most are also verified before
 * LMDB parses them, so that it does not crash. */
#ifndef COORDD_STORAGE_PAGE_COMMIT_H
#define COORDD_STORAGE_PAGE_COMMIT_H

#include "base/buffer.h"
#include "storage/pages/page_reader.h"

struct page_commit {
    struct page_reader before; /* reads the previous commit */
    struct tree_cursor cursors[TABLES];
    /* Changes of the rows before this key need no more pages than the last one. It is empty if that holds for all rows. */
    struct slice prepared_end;
    bool has_prepared;
    const struct page *deleting_in[TABLES]; /* the last leaf whose neighbor was verified */
    struct buffer written;                  /* page numbers */
    struct meta metas[META_PAGES];
    bool wrote_meta;
};

void page_commit_begin(struct page_commit *commit, struct page_file *file);
/* Call this before LMDB puts or deletes `key`. The keys of TABLE_ROWS must ascend. */
void page_commit_prepare(struct page_commit *commit, enum table table, struct slice key, bool deletes);
/* Call this after the transaction has ended in any way. */
void page_commit_end(struct page_commit *commit, bool committed);

#endif
