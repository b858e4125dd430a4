/* Packed values. LMDB rounds a value of more than half a page up to whole pages, and leaves gaps between smaller
 * ones. A packed value is therefore compressed and cut into pieces that fill pages: one piece for its whole pages,
 * and a few for the rest, which share pages with the pieces of other values. The table "pieces" has them under
 * consecutive numbers (8 bytes, big-endian). Readers do not depend on where the cuts are. */
#ifndef COORDD_STORAGE_PACKED_H
#define COORDD_STORAGE_PACKED_H

#include "base/buffer.h"
#include "coord/store/packed_rows.h"
#include "storage/state/row_cursor.h"

enum {
    PACKED_VALUE_MIN = 1024,
    PACKED_PAGES = 2 /* Deleting the pieces of a value rewrites about this many pages. */
};

/* The body of the row's record. Its pieces hold the bytes after the head: as one Zstandard frame if they are smaller
 * than those bytes, and unchanged otherwise. */
struct packed {
    uint64_t hash; /* row_hash of the row */
    uint64_t first_piece;
    uint32_t pieces, piece_bytes;
    uint32_t crc;  /* CRC-32C of the pieces */
    uint32_t size; /* of the value */
    uint8_t head[ROW_HEAD_SIZE];
};
_Static_assert(sizeof(struct packed) == 112, "the layout is persisted");

struct packed packed_of(struct slice body);

/* Verifies the record only if it has the size of a packed row. */
static inline bool row_is_packed(struct row_cursor *cursor)
{
    return (cursor->checked || cursor->data.size == sizeof(struct packed) + RECORD_CRC_SIZE) &&
           row_cursor_record(cursor)->form & FORM_PACKED;
}

/* --- in the open write transaction --- */

struct packer {
    MDB_cursor *cursor;
    struct ZSTD_CCtx_s *context;
    struct buffer compressed;
    uint64_t saved_bytes; /* by the compression of all stored values */
    size_t misses;        /* consecutive values of this transaction that were stored uncompressed */
    size_t room;          /* an estimate of the free bytes in the last page of the table */
};

void packed_write(struct stored *stored, struct slice key, struct slice value, struct packed *packed);
void packed_delete(struct stored *stored, struct slice body);
/* Frees what those two have allocated. Call it before the transaction ends. */
void packer_end(struct packer *packer);

/* --- reading --- */

/* Zero-initialized, it is ready for use. It also caches the values, so free it when pieces may have changed. */
struct unpacker {
    struct ZSTD_DCtx_s *context;
    struct buffer compressed;
    struct unpacked {
        uint64_t first_piece;
        struct buffer value;
    } held[PACKED_ROWS_HELD]; /* the most recently used one first */
};

/* Returns the value of the row at the cursor, whether it is packed or not. The results of the last PACKED_ROWS_HELD
 * calls are valid. */
struct slice row_value(struct unpacker *unpacker, struct row_cursor *cursor);
/* Returns the row_hash of the row at the cursor, without unpacking it. */
uint64_t row_cursor_hash(struct row_cursor *cursor);
/* Reports damage unless the pieces of the packed row at the cursor match their checksum. */
void packed_verify(const struct row_cursor *row);
/* The unpacker can be used again afterwards. */
void unpacker_free(struct unpacker *unpacker);

#endif
