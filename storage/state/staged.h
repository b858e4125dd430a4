/* Staged changes: a compact copy of the frozen write buffer inside LMDB, for a disk that is too full to commit
 * the buffer in one transaction. LMDB copies every page that it changes, so even deletes need space. A staged
 * delete needs a few bytes, and consecutive rows share them.
 *
 * While changes are staged, the state consists of the stored rows with those changes on top. Applying a change
 * a second time has no effect, so they can be applied in any number of transactions (staged_apply.h).
 *
 * The changes form one stream in key order, which is cut into chunks. The table "about" stores each chunk under
 * "staged" and its number (4 bytes, big-endian), with a CRC-32C like that of a row.
 *
 *   delete   varint 0, key, key              deletes all rows from the first key up to, but excluding, the second
 *   put      varint size + 1, key, value
 *   key      varint size, then repeatedly: varint number of unchanged bytes, varint number of new bytes, those
 *            bytes. Each key overwrites the beginning of one buffer, so it shares bytes with earlier keys. */
#ifndef COORDD_STORAGE_STAGED_H
#define COORDD_STORAGE_STAGED_H

#include "base/buffer.h"
#include "coord/store/key.h"

struct page_reader;
struct rows;
struct stored;

struct staged_size {
    uint64_t bytes;         /* that the stream takes in the file */
    uint64_t put_bytes;     /* the part of `bytes` that holds puts */
    uint64_t deleted_bytes; /* of the rows that the changes delete */
};

/* Returns the space that a stream of this size takes in the file. */
uint64_t staged_space(const struct stored *stored, uint64_t stream_bytes);

/* Stages the frozen rows in the open write transaction, which must have no staged changes. If the stream
 * exceeds `bytes_max`, it is left incomplete, and the caller must abort the transaction. */
struct staged_size staged_write(struct stored *stored, const struct rows *frozen, uint64_t bytes_max);
/* Removes the staged changes, if there are any, in the open write transaction. */
void staged_remove(struct stored *stored);

/* A position in the stream, which stays valid across transactions. Zero-initialized, it is the beginning. */
struct staged_position {
    uint64_t offset;
    struct long_key previous;
};

struct staged_reader {
    struct page_reader *pages;
    struct staged_position position;
    struct slice chunk; /* the unread part of the current chunk */
    /* The change that was read last. */
    bool is_put;
    struct long_key key, end;
    struct buffer value;
};

/* Reads the next change, and returns false if there is none. */
bool staged_next(struct staged_reader *reader);
void staged_reader_free(struct staged_reader *reader);

#endif
