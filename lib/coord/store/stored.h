/* The backing store of the rows (rows.h), which is also a sorted map. Rows reach it through a write
 * buffer, so short-lived rows are never written to it. The implementation is selected at link time:
 * storage/state_rows.c uses LMDB, and tests/support uses memory. No call can fail: a storage error
 * terminates the process and never becomes the result of an operation.
 *
 * Returned slices stay valid until the next put, append or delete. */
#ifndef COORDD_COORD_STORE_STORED_H
#define COORDD_COORD_STORE_STORED_H

#include "coord/store/rows.h"

struct stored;

bool stored_get(struct stored *stored, struct slice key, struct slice *value);
void stored_put(struct stored *stored, struct slice key, struct slice value);
/* The key must be greater than all existing keys. */
void stored_append(struct stored *stored, struct slice key, struct slice value);
/* The row must exist. */
void stored_delete(struct stored *stored, struct slice key);
bool stored_seek(struct stored *stored, struct slice from, struct slice *key, struct slice *value);
bool stored_seek_back(struct stored *stored, struct slice before, struct slice *key, struct slice *value);

/* The functions below are for the owner of the backing store.
 *
 * Creates the rows on top of `stored`, whose current digest is `digest`. The write buffer is flushed when
 * it exceeds `buffer_max` bytes. With 0, every put is written through immediately. */
struct rows *rows_new(struct stored *stored, uint64_t digest, size_t buffer_max);
/* Frees the rows and discards buffered writes. */
void rows_free(struct rows *rows);
struct stored *rows_stored(const struct rows *rows);
/* Flushes the whole write buffer to the backing store. */
void rows_flush(struct rows *rows);
/* Flushes the first `max` buffered rows in key order. */
void rows_flush_some(struct rows *rows, size_t max);
/* Discards the write buffer and all caches after the backing store has changed, for example by a rollback. */
void rows_reset(struct rows *rows, uint64_t digest);
/* Adds a row whose key is greater than all existing keys. The write buffer must be empty. */
void rows_append(struct rows *rows, struct slice key, struct slice value);
/* Returns the number of puts and deletes so far that changed a row, plus one for each 4 KiB of a value. */
size_t rows_changes(const struct rows *rows);
/* Returns the size of the write buffer in bytes. */
size_t rows_buffered(const struct rows *rows);

#endif
