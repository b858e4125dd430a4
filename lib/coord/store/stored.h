/* The backing store of the rows (rows.h), which is also a sorted map. Rows reach it through a write
 * buffer, so short-lived rows are never written to it. The implementation is selected at link time:
 * storage/state/state_rows.c uses LMDB, and tests/support uses memory. No call can fail: a storage error
 * terminates the process and never becomes the result of an operation. */
#ifndef COORDD_COORD_STORE_STORED_H
#define COORDD_COORD_STORE_STORED_H

#include "coord/store/packed_rows.h"
#include "coord/store/rows.h"

struct memtable;
struct stored;

/* Returned slices stay valid until the changes of the next rows_store_frozen become visible. Of a packed value
 * (packed_rows.h), these return only the first ROW_HEAD_SIZE bytes. */
bool stored_get(struct stored *stored, struct slice key, struct slice *value);
bool stored_seek(struct stored *stored, struct slice from, struct slice *key, struct slice *value);
bool stored_seek_back(struct stored *stored, struct slice before, struct slice *key, struct slice *value);
/* These return the whole value and the row_hash of a row that exists and may be packed. The values of the last
 * PACKED_ROWS_HELD calls are valid. */
struct slice stored_unpack(struct stored *stored, struct slice key);
uint64_t stored_hash(struct stored *stored, struct slice key);
/* Announces that the row which the last stored_get looked for will be put or deleted, so that the store can
 * estimate the cost of its next commit. */
void stored_will_change(struct stored *stored, struct slice key);

/* Only rows_store_frozen calls these, in key order. A row that is deleted must exist. */
void stored_put(struct stored *stored, struct slice key, struct slice value);
void stored_delete(struct stored *stored, struct slice key);

/* The functions below are for the owner of the backing store.
 *
 * Creates the rows on top of `stored`, whose current digest is `digest`. They call rows_flush whenever the
 * write buffer exceeds `buffer_max` bytes, so 0 writes every change through, and SIZE_MAX leaves all writing
 * to the owner. */
struct rows *rows_new(struct stored *stored, uint64_t digest, size_t buffer_max);
/* Replaces `buffer_max`. A put or delete that exceeds it calls `exceeded`, if that is set, instead of rows_flush. */
void rows_limit_buffer(struct rows *rows, size_t buffer_max, void (*exceeded)(void *context), void *context);
/* Frees the rows and discards buffered changes. */
void rows_free(struct rows *rows);
struct stored *rows_stored(const struct rows *rows);

/* Buffered changes reach the backing store in three steps, none of which changes what a read returns.
 *
 * 1. rows_freeze freezes the changes so far. Later changes go into an empty buffer. If changes are still
 *    frozen because storing them failed, the newer ones are merged into them.
 * 2. rows_store_frozen passes the frozen changes to stored_put and stored_delete, and may be repeated after
 *    a failure. It may run on another thread while the rows are in use, provided that reads of the backing
 *    store do not see its changes before the next step.
 * 3. rows_drop_frozen frees the frozen changes. Call it as soon as reads of the backing store see them.
 *
 * Steps 1 and 3 invalidate the slices that the rows have returned. */
void rows_freeze(struct rows *rows);
void rows_store_frozen(const struct rows *rows);
void rows_drop_frozen(struct rows *rows);
/* Takes all three steps, for a backing store whose changes are visible immediately. */
void rows_flush(struct rows *rows);

/* For an owner that stores the frozen changes by itself, in several steps. Reads of the backing store may see
 * each step. After the first one, the owner must call rows_drop_frozen before the next rows_freeze, and then add
 * the changes that it has not stored with rows_add_frozen. `value` is NULL for a delete, and `is_stored`
 * specifies whether the backing store has a row with that key. rows_each_frozen visits in key order. */
void rows_each_frozen(const struct rows *rows,
                      void (*visit)(void *context, struct slice key, const struct slice *value),
                      void *context);
void rows_add_frozen(struct rows *rows, struct slice key, const struct slice *value, bool is_stored);

/* Copies all changes, including the frozen ones, into an empty memtable. Each delete becomes a tombstone. */
void rows_copy_changes(const struct rows *rows, struct memtable *copy);

/* Returns the number of puts and deletes so far that changed a row, plus one for each 4 KiB of a value. */
size_t rows_changes(const struct rows *rows);
/* Returns the memory that the changes since the last rows_freeze use, in bytes. */
size_t rows_buffered(const struct rows *rows);
/* Returns the memory of all changes, including the frozen ones and the hash tables. */
size_t rows_buffer_bytes(const struct rows *rows);

#endif
