/* An incremental parser for backups.
 *
 * Invariant: `piece` holds the bytes received so far of the next element (the header, a chunk size or a
 * chunk), whose full size is `wanted`. */
#include "storage/backup.h"

#include "base/crc32c.h"
#include "base/memory.h"
#include "coord/store/rows.h"
#include "storage/snapshot_chunk.h"

#include <stdio.h>
#include <stdlib.h>

enum awaited { AWAITS_HEAD, AWAITS_SIZE, AWAITS_CHUNK, AWAITS_NOTHING };

struct backup_reader {
    bool (*take)(void *context, uint64_t number, struct slice chunk);
    void *context;
    enum awaited awaited;
    size_t wanted;
    struct buffer piece, last; /* `last` is the key of the last row read */
    struct backup_head head;
    struct snapshot_place place;
    uint64_t at, number, rows, digest; /* bytes, chunks and rows read so far, and the rows' digest */
    bool failed;
    char fault[256];
};

static const char magic[] = "coordbak";

static uint32_t head_crc(const uint8_t *head)
{
    return crc32c(crc32c(0, head, 12), head + 16, BACKUP_HEAD_SIZE - 16);
}

void backup_head_encode(const struct backup_head *head, struct buffer *out)
{
    size_t start = out->size;
    buffer_add(out, magic, 8);
    buffer_add_u32le(out, BACKUP_FORMAT);
    buffer_add_u32le(out, 0);
    buffer_add_u64le(out, head->cluster);
    buffer_add_u64le(out, head->level);
    buffer_add(out, head->version, sizeof head->version);
    uint32_t crc = head_crc(out->data + start);
    memcpy(out->data + start + 12, &crc, sizeof crc);
}

struct backup_reader *backup_reader_new(bool (*take)(void *context, uint64_t number, struct slice chunk),
                                        void *context)
{
    struct backup_reader *reader = memory_new(sizeof *reader);
    reader->take = take;
    reader->context = context;
    reader->wanted = BACKUP_HEAD_SIZE;
    return reader;
}

void backup_reader_free(struct backup_reader *reader)
{
    buffer_free(&reader->piece);
    buffer_free(&reader->last);
    free(reader);
}

#define REFUSE(reader, ...) (snprintf((reader)->fault, sizeof(reader)->fault, __VA_ARGS__), false)

static bool refuse_damaged(struct backup_reader *reader)
{
    return REFUSE(reader, "is damaged before byte %llu: take another copy, or an older backup",
                  (unsigned long long)reader->at);
}

static bool take_head(struct backup_reader *reader)
{
    struct slice head = buffer_slice(&reader->piece), version;
    uint32_t format = 0, crc = 0, right = head_crc(head.data);
    if (memcmp(head.data, magic, 8) != 0) return REFUSE(reader, "is no backup of coordd");
    head = slice_skip(head, 8);
    take_u32le(&head, &format);
    take_u32le(&head, &crc);
    take_u64le(&head, &reader->head.cluster);
    take_u64le(&head, &reader->head.level);
    take_bytes(&head, sizeof reader->head.version, &version);
    if (crc != right || version.data[version.size - 1]) return refuse_damaged(reader);
    memcpy(reader->head.version, version.data, version.size);
    if (format != BACKUP_FORMAT)
        return REFUSE(
            reader, "has format %u, and this coordd (%s) reads format %d: take the version that wrote it, %s",
            format, COORDD_VERSION, BACKUP_FORMAT, reader->head.version);
    return true;
}

static bool take_rows(struct backup_reader *reader, struct slice chunk)
{
    struct slice key = {0}, value, before = buffer_slice(&reader->last);
    if (!chunk.size) return true;
    for (; chunk.size; before = key, reader->rows++) {
        if (!chunk_take_row(&chunk, &key, &value) || slice_compare(before, key) >= 0) return false;
        reader->digest += row_hash(key, value);
    }
    reader->last.size = 0;
    buffer_add_slice(&reader->last, key);
    return true;
}

static bool take_end(struct backup_reader *reader, struct slice chunk)
{
    uint64_t rows, digest;
    return chunk_take_end(chunk, &rows, &digest) && rows == reader->rows && digest == reader->digest &&
           digest == reader->place.digest;
}

static bool take_chunk(struct backup_reader *reader)
{
    struct slice chunk = buffer_slice(&reader->piece);
    enum chunk_kind kind = chunk_open(&chunk, reader->number);
    bool first = reader->number == 0, good = kind && (kind == CHUNK_HEAD) == first;
    if (good && kind == CHUNK_HEAD) good = chunk_take_head(chunk, &reader->place);
    if (good && kind == CHUNK_ROWS) good = take_rows(reader, chunk);
    if (good && kind == CHUNK_END) good = take_end(reader, chunk);
    if (!good) return refuse_damaged(reader);
    if (kind == CHUNK_END) reader->awaited = AWAITS_NOTHING;
    uint64_t number = reader->number++;
    return !reader->take || reader->take(reader->context, number, buffer_slice(&reader->piece));
}

/* Processes the element in `piece`, which is now complete. */
static bool take_piece(struct backup_reader *reader)
{
    struct slice size = buffer_slice(&reader->piece);
    uint32_t chunk_size = 0;
    switch (reader->awaited) {
    case AWAITS_SIZE:
        take_u32le(&size, &chunk_size);
        if (!chunk_size || chunk_size > BACKUP_CHUNK_MAX) return refuse_damaged(reader);
        reader->awaited = AWAITS_CHUNK;
        reader->wanted = chunk_size;
        return true;
    case AWAITS_HEAD:
    case AWAITS_CHUNK: {
        bool head = reader->awaited == AWAITS_HEAD;
        reader->awaited = AWAITS_SIZE;
        reader->wanted = sizeof chunk_size;
        return head ? take_head(reader) : take_chunk(reader);
    }
    case AWAITS_NOTHING:
        break;
    }
    return false;
}

bool backup_read(struct backup_reader *reader, struct slice bytes)
{
    while (bytes.size && !reader->failed) {
        if (reader->awaited == AWAITS_NOTHING) {
            reader->failed = true;
            return REFUSE(reader,
                          "goes on after its end at byte %llu: something was added to it; take another copy",
                          (unsigned long long)reader->at);
        }
        size_t more = reader->wanted - reader->piece.size;
        if (more > bytes.size) more = bytes.size;
        buffer_add(&reader->piece, bytes.data, more);
        bytes = slice_skip(bytes, more);
        reader->at += more;
        if (reader->piece.size < reader->wanted) continue;
        reader->failed = !take_piece(reader);
        reader->piece.size = 0;
    }
    return !reader->failed;
}

bool backup_read_all(struct backup_reader *reader)
{
    if (reader->failed || reader->awaited == AWAITS_NOTHING) return !reader->failed;
    reader->failed = true;
    size_t known = reader->piece.size < 8 ? reader->piece.size : 8;
    if (reader->awaited == AWAITS_HEAD && (!known || memcmp(reader->piece.data, magic, known) != 0))
        return REFUSE(reader, "%s", reader->at ? "is no backup of coordd" : "is empty");
    return REFUSE(reader, "is cut off after %llu bytes: take another copy, or an older backup",
                  (unsigned long long)reader->at);
}

const char *backup_fault(const struct backup_reader *reader)
{
    return reader->fault;
}

const struct backup_head *backup_head(const struct backup_reader *reader)
{
    return &reader->head;
}

const struct snapshot_place *backup_place(const struct backup_reader *reader)
{
    return &reader->place;
}

uint64_t backup_rows(const struct backup_reader *reader)
{
    return reader->rows;
}
