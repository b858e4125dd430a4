/* The state store: a sorted map from byte-string keys to byte-string values. Its entries are called rows.
 * Recent writes are kept in a write buffer (write_buffer.c), and everything else is in the backing store
 * (stored.h). No call can fail: a storage error terminates the process and never becomes the result of an
 * operation.
 *
 * Keys have 1 to ROW_KEY_MAX bytes, of which the first is the row's kind (key.h). Values have at most 2 MiB,
 * except for the data of a znode (ZNODE_LARGE_DATA_MAX).
 * Returned slices stay valid until the next put or delete on the same store, or until a commit of the store
 * begins or ends. The values of key versions have a shorter lifetime (packed_rows.h). */
#ifndef COORDD_COORD_STORE_ROWS_H
#define COORDD_COORD_STORE_ROWS_H

#include "coord/store/key.h"

struct rows;

bool rows_get(struct rows *rows, struct slice key, struct slice *value);
/* Copies the key and the value. Returns true if the key is new. */
bool rows_put(struct rows *rows, struct slice key, struct slice value);
/* Returns false if the row did not exist. */
bool rows_delete(struct rows *rows, struct slice key);

/* Finds the first row of the same kind as `from` whose key is >= `from`. Returns false if there is none. */
bool rows_seek(struct rows *rows, struct slice from, struct slice *key, struct slice *value);
/* Finds the last row of the same kind as `before` whose key is < `before`. Returns false if there is none. */
bool rows_seek_back(struct rows *rows, struct slice before, struct slice *key, struct slice *value);
/* A cheap guess at rows_seek_back, among the recently written rows. It returns a current row, but may miss a nearer
 * one, and replicas can get different results. The caller must verify the guess, and otherwise seek. */
bool rows_seek_back_recent(struct rows *rows, struct slice before, struct slice *key, struct slice *value);

/* Iterates over the rows whose keys share the first `head` bytes with *from. Each call finds the next such
 * row at or after *from, and advances *from past it. */
bool rows_next(struct rows *rows, struct key *from, size_t head, struct slice *key, struct slice *value);
/* The same for the kinds of rows whose keys can contain a KV key. */
bool rows_next_long(struct rows *rows, struct long_key *from, size_t head, struct slice *key,
                    struct slice *value);

static inline bool rows_has(struct rows *rows, struct slice key)
{
    struct slice value;
    return rows_get(rows, key, &value);
}

/* Counts the rows whose keys start with `prefix`, by visiting each of them. */
static inline uint64_t rows_count(struct rows *rows, struct key prefix)
{
    struct slice key, value;
    uint64_t count = 0;
    for (size_t head = prefix.size; rows_next(rows, &prefix, head, &key, &value);) count++;
    return count;
}

/* These read and write a row whose value is one number (8 bytes, big-endian). Zero is stored as no row. */
uint64_t rows_number(struct rows *rows, struct slice key);
void rows_set_number(struct rows *rows, struct slice key, uint64_t number);

/* rows_savepoint_end with keep set to false rolls back every put and delete since rows_savepoint.
 * Savepoints cannot be nested. */
void rows_savepoint(struct rows *rows);
void rows_savepoint_end(struct rows *rows, bool keep);

/* Returns the sum of row_hash over all rows, modulo 2^64, which puts and deletes maintain incrementally.
 * It is equal on all replicas that have applied the same entries. */
uint64_t rows_digest(const struct rows *rows);
uint64_t row_hash(struct slice key, struct slice value);

#endif
