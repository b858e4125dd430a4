/* See packed.h. */
#include "storage/state/packed.h"

#include "base/check.h"
#include "base/crc32c.h"
#include "storage/state/state_internal.h"

#include <zstd.h>

enum {
    /* A negative level omits Huffman coding, which takes half of the time for a small value. */
    SMALL_VALUE_LEVEL = -1,
    LARGE_VALUE_LEVEL = 1,
    SAMPLE_BYTES = 16 * 1024,
    SAMPLED_MIN = 8 * SAMPLE_BYTES,
    PIECE_MIN = 64,
    /* LMDB's layout. If these were wrong, the pages would only be less full. */
    PAGE_HEADER = 16,
    PIECE_OVERHEAD = 18, /* the key, the header and the offset of a piece in its page */
    PAGE_NUMBER = 8      /* replaces the bytes of a piece that has pages of its own */
};

struct packed packed_of(struct slice body)
{
    struct packed packed;
    CHECK(body.size == sizeof packed);
    memcpy(&packed, body.data, sizeof packed);
    return packed;
}

static size_t saved_bytes(const struct packed *packed)
{
    return (size_t)packed->size - ROW_HEAD_SIZE - packed->piece_bytes;
}

/* --- writing --- */

static struct packer *packer_of(struct stored *stored)
{
    struct packer *packer = &stored->writer.packer;
    if (!packer->cursor)
        state_must(mdb_cursor_open(stored->writer.txn, stored->pieces, &packer->cursor), "cursor");
    return packer;
}

void packer_end(struct packer *packer)
{
    if (!packer->cursor) return;
    mdb_cursor_close(packer->cursor);
    ZSTD_freeCCtx(packer->context);
    buffer_free(&packer->compressed);
    *packer = (struct packer){.saved_bytes = packer->saved_bytes, .room = packer->room};
}

/* Returns the bytes themselves if compression fails, or saves too little to be worth the time of each read. */
static struct slice compress(struct packer *packer, struct slice bytes)
{
    if (!packer->context) packer->context = ZSTD_createCCtx();
    if (!packer->context) return bytes;
    /* A sample is enough to recognize a large value that is encrypted or already compressed. */
    if (bytes.size > SAMPLED_MIN &&
        compress(packer, slice_of(bytes.data + bytes.size / 2, SAMPLE_BYTES)).size == SAMPLE_BYTES)
        return bytes;
    size_t capacity = ZSTD_compressBound(bytes.size);
    uint8_t *to = buffer_reserve(&packer->compressed, capacity);
    int level = bytes.size < SAMPLE_BYTES ? SMALL_VALUE_LEVEL : LARGE_VALUE_LEVEL;
    size_t size = ZSTD_compressCCtx(packer->context, to, capacity, bytes.data, bytes.size, level);
    return ZSTD_isError(size) || size > bytes.size - bytes.size / 16 ? bytes : slice_of(to, size);
}

/* Neighboring values are usually alike, so a long run of small ones that do not compress is only sampled. */
static struct slice compress_if_promising(struct packer *packer, struct slice bytes)
{
    enum { RUN = 16 };
    bool skips = packer->misses > RUN && packer->misses % RUN && bytes.size < SAMPLE_BYTES;
    struct slice result = skips ? bytes : compress(packer, bytes);
    packer->misses = result.size == bytes.size ? packer->misses + 1 : 0;
    return result;
}

/* Returns the size of the largest piece that shares its page. */
static size_t shared_max(size_t page)
{
    return (page - PAGE_HEADER) / 2 - PIECE_OVERHEAD;
}

/* A page that would be 7/8 full counts as a whole page. */
static size_t next_piece_size(size_t rest, size_t room, size_t page)
{
    size_t pages = (rest + PAGE_HEADER + page / 8) / page;
    size_t size = pages ? pages * page - PAGE_HEADER : shared_max(page);
    if (!pages && room >= PIECE_OVERHEAD + PIECE_MIN && room - PIECE_OVERHEAD < size)
        size = room - PIECE_OVERHEAD;
    return size < rest ? size : rest;
}

/* Appends the beginning of `rest` as a piece, and returns its size. Deletes and restarts make packer->room wrong,
 * but only until the next page begins. */
static size_t append_piece(struct stored *stored, uint64_t number, struct slice rest)
{
    struct packer *packer = &stored->writer.packer;
    MDB_stat before, after;
    state_must(mdb_stat(stored->writer.txn, stored->pieces, &before), "measure");
    size_t page = before.ms_psize, size = next_piece_size(rest.size, packer->room, page);
    uint64_t key = htobe64(number);
    MDB_val k = {sizeof key, &key}, v = state_val(slice_of(rest.data, size));
    state_must(mdb_cursor_put(packer->cursor, &k, &v, MDB_APPEND), "put");
    state_must(mdb_stat(stored->writer.txn, stored->pieces, &after), "measure");
    if (after.ms_leaf_pages > before.ms_leaf_pages) packer->room = page - PAGE_HEADER;
    size_t taken = PIECE_OVERHEAD + (size > shared_max(page) ? PAGE_NUMBER : size + size % 2);
    packer->room -= taken < packer->room ? taken : packer->room;
    return size;
}

void packed_write(struct stored *stored, struct slice key, struct slice value, struct packed *packed)
{
    struct packer *packer = packer_of(stored);
    struct slice rest = compress_if_promising(packer, slice_skip(value, ROW_HEAD_SIZE));
    *packed = (struct packed){.hash = row_hash(key, value),
                              .first_piece = state_last_number(packer->cursor) + 1,
                              .piece_bytes = (uint32_t)rest.size,
                              .crc = crc32c(0, rest.data, rest.size),
                              .size = (uint32_t)value.size};
    memcpy(packed->head, value.data, ROW_HEAD_SIZE);
    while (rest.size)
        rest = slice_skip(rest, append_piece(stored, packed->first_piece + packed->pieces++, rest));
    packer->saved_bytes += saved_bytes(packed);
}

void packed_delete(struct stored *stored, struct slice body)
{
    struct packed packed = packed_of(body);
    struct packer *packer = packer_of(stored);
    for (uint32_t i = 0; i < packed.pieces; i++) {
        uint64_t key = htobe64(packed.first_piece + i);
        MDB_val k = {sizeof key, &key};
        page_commit_prepare(&stored->writer.pages, TABLE_PIECES, slice_of(&key, sizeof key), true);
        state_must(mdb_cursor_get(packer->cursor, &k, NULL, MDB_SET), "delete");
        state_must(mdb_cursor_del(packer->cursor, 0), "delete");
    }
    packer->saved_bytes -= saved_bytes(&packed);
}

/* --- reading --- */

/* If `to` is NULL, the pieces are only verified. */
static void join_pieces(const struct row_cursor *row, const struct packed *packed, uint8_t *to)
{
    struct tree_cursor cursor = {.reader = row->trees[0].reader, .table = TABLE_PIECES};
    size_t size = 0;
    uint32_t crc = 0;
    for (uint32_t i = 0; i < packed->pieces; i++) {
        uint64_t key = htobe64(packed->first_piece + i);
        page_file_expect(row->file, tree_move(&cursor, slice_of(&key, sizeof key), MDB_SET),
                         "a piece of a packed value is missing");
        struct slice piece = tree_value(&cursor);
        if (piece.size > packed->piece_bytes - size) break;
        crc = crc32c(crc, to ? memcpy(to + size, piece.data, piece.size) : piece.data, piece.size);
        size += piece.size;
    }
    page_file_expect(row->file, size == packed->piece_bytes && crc == packed->crc,
                     "a packed value has a wrong checksum");
}

void packed_verify(const struct row_cursor *row)
{
    struct packed packed = packed_of(row->record.body);
    join_pieces(row, &packed, NULL);
}

static void unpack(struct unpacker *unpacker, const struct row_cursor *row, const struct packed *packed,
                   struct buffer *value)
{
    value->size = 0;
    memcpy(buffer_reserve(value, packed->size), packed->head, ROW_HEAD_SIZE);
    value->size = packed->size;
    uint8_t *rest = value->data + ROW_HEAD_SIZE;
    size_t size = value->size - ROW_HEAD_SIZE;
    if (packed->piece_bytes == size) {
        join_pieces(row, packed, rest);
        return;
    }
    uint8_t *frame = buffer_reserve(&unpacker->compressed, packed->piece_bytes);
    join_pieces(row, packed, frame);
    if (!unpacker->context) unpacker->context = ZSTD_createDCtx();
    if (!unpacker->context) fatal("out of memory");
    page_file_expect(row->file,
                     ZSTD_decompressDCtx(unpacker->context, rest, size, frame, packed->piece_bytes) == size,
                     "a packed value cannot be decompressed");
}

struct slice row_value(struct unpacker *unpacker, struct row_cursor *cursor)
{
    const struct row_record *record = row_cursor_record(cursor);
    if (!(record->form & FORM_PACKED)) return record->body;
    struct packed packed = packed_of(record->body);
    size_t at = 0;
    while (at < PACKED_ROWS_HELD - 1 && unpacker->held[at].first_piece != packed.first_piece) at++;
    struct buffer value = unpacker->held[at].value;
    if (unpacker->held[at].first_piece != packed.first_piece) unpack(unpacker, cursor, &packed, &value);
    memmove(unpacker->held + 1, unpacker->held, at * sizeof *unpacker->held);
    unpacker->held[0] = (struct unpacked){packed.first_piece, value};
    return buffer_slice(&value);
}

void unpacker_free(struct unpacker *unpacker)
{
    if (!unpacker->held[0].first_piece) return;
    ZSTD_freeDCtx(unpacker->context);
    buffer_free(&unpacker->compressed);
    for (size_t i = 0; i < PACKED_ROWS_HELD; i++) buffer_free(&unpacker->held[i].value);
    *unpacker = (struct unpacker){0};
}

struct slice stored_unpack(struct stored *stored, struct slice key)
{
    return row_value(&stored->reader.unpacker, stored_position(stored, key));
}

uint64_t row_cursor_hash(struct row_cursor *cursor)
{
    const struct row_record *record = row_cursor_record(cursor);
    return record->form & FORM_PACKED ? packed_of(record->body).hash : row_hash(record->key, record->body);
}

uint64_t stored_hash(struct stored *stored, struct slice key)
{
    return row_cursor_hash(stored_position(stored, key));
}
