/* Keeps pages full when a commit appends rows in the middle of the tree, such as the tasks of one queue.
 *
 * LMDB splits a full leaf in the middle, unless the new row is its last. A run of ascending puts before an existing row
 * would therefore leave every page half empty. The rows that follow the run in its leaf are the *tail*. They are deleted
 * during a long run, and put back unchanged before any later key is changed and before the transaction ends.
 *
 * The changes must come in key order. The tail is then still what the previous commit holds, and is read from there. */
#ifndef COORDD_STORAGE_LEAF_TAIL_H
#define COORDD_STORAGE_LEAF_TAIL_H

#include "storage/pages/page_format.h"

struct stored_writer;

struct leaf_tail {
    const struct page *leaf; /* of the previous commit */
    enum { TAIL_UNKNOWN, TAIL_FOUND, TAIL_REMOVED } stage;
    size_t first, bytes; /* the tail's first cell and its size, once it is found */
    size_t run_bytes;
};

/* Call this for each change, after page_commit_prepare. `put_bytes` is the size of the new row, or 0 for a delete. */
void leaf_tail_prepare(struct stored_writer *writer, struct slice slot, size_t put_bytes);
/* Ends the run, and puts its tail back. */
void leaf_tail_restore(struct stored_writer *writer);

#endif
