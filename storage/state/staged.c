/* Writes and reads the stream of staged changes. See staged.h. */
#include "storage/state/staged.h"

#include "base/check.h"
#include "base/crc32c.h"
#include "storage/progress.h"
#include "storage/state/state_internal.h"

enum {
    /* With its checksum and LMDB's header, a chunk fills a page of 4 KiB. It therefore fits into any free page. */
    CHUNK_BYTES = 4076,
    NAME_SIZE = 6,
    CHUNK_KEY_SIZE = NAME_SIZE + 4,
    MATCH_MIN = 4 /* A shorter match with the previous key saves nothing. */
};

static struct slice chunk_key(uint64_t offset, uint8_t key[CHUNK_KEY_SIZE])
{
    static const uint8_t name[NAME_SIZE] = {'s', 't', 'a', 'g', 'e', 'd'};
    memcpy(key, name, NAME_SIZE);
    for (size_t i = 0; i < 4; i++) key[NAME_SIZE + i] = (uint8_t)(offset / CHUNK_BYTES >> (24 - 8 * i));
    return slice_of(key, CHUNK_KEY_SIZE);
}

static size_t matching(struct slice one, struct slice other, size_t from)
{
    size_t at = from;
    while (at < one.size && at < other.size && one.data[at] == other.data[at]) at++;
    return at - from;
}

/* --- writing --- */

struct writer {
    struct stored *stored;
    struct row_cursor cursor;
    struct staged_size size;
    uint64_t bytes_max;
    struct buffer unwritten;
    struct long_key previous;
    struct slice last_change; /* the key of the last frozen row that was visited */
    /* Whether a range of deletes has begun and lacks its end. The cursor is then at the stored row after
     * last_change, if there is one. */
    bool deleting;
};

static void add_key(struct writer *writer, struct slice key)
{
    struct slice previous = long_key_slice(&writer->previous);
    buffer_add_varint(&writer->unwritten, key.size);
    for (size_t at = 0; at < key.size;) {
        size_t same = matching(key, previous, at), from = at + same;
        for (at = from; at < key.size && matching(key, previous, at) < MATCH_MIN;) at++;
        buffer_add_varint(&writer->unwritten, same);
        buffer_add_varint(&writer->unwritten, at - from);
        buffer_add(&writer->unwritten, key.data + from, at - from);
    }
    long_key_set(&writer->previous, key);
    if (previous.size > key.size) writer->previous.size = previous.size; /* Its other bytes stay in use. */
}

/* Writes the unwritten bytes as chunks, for as long as at least `least` bytes remain. */
static void write_chunks(struct writer *writer, size_t least)
{
    struct slice rest = buffer_slice(&writer->unwritten);
    while (rest.size >= least) {
        uint8_t name[CHUNK_KEY_SIZE];
        struct slice key = chunk_key(writer->size.bytes, name);
        size_t size = rest.size < CHUNK_BYTES ? rest.size : CHUNK_BYTES;
        uint32_t crc = crc32c(crc32c(0, key.data, key.size), rest.data, size);
        MDB_val k = state_val(key), v = {size + sizeof crc, NULL};
        state_must(
            mdb_put(writer->stored->writer.txn, writer->stored->about, &k, &v, MDB_RESERVE | MDB_APPEND),
            "stage");
        memcpy(state_reserved(v), rest.data, size);
        memcpy((char *)v.mv_data + size, &crc, sizeof crc);
        writer->size.bytes += size;
        rest = slice_skip(rest, size);
    }
    if (rest.size && rest.size < writer->unwritten.size)
        memmove(writer->unwritten.data, rest.data, rest.size);
    writer->unwritten.size = rest.size;
}

/* Returns the shortest prefix of `greater` that is greater than `less`. */
static struct slice separator(struct slice less, struct slice greater)
{
    return slice_of(greater.data, matching(less, greater, 0) + 1);
}

/* A range includes neither a stored row that stays nor a staged put. */
static void begin_range(struct writer *writer, struct slice first)
{
    CHECK(row_cursor_seek(&writer->cursor, first));
    row_cursor_previous(&writer->cursor);
    bool stored_is_nearer = slice_compare(writer->cursor.record.key, writer->last_change) > 0;
    buffer_add_varint(&writer->unwritten, 0);
    add_key(writer, separator(stored_is_nearer ? writer->cursor.record.key : writer->last_change, first));
    CHECK(row_cursor_seek(&writer->cursor, first));
    writer->deleting = true;
}

/* `next_change` is empty after the last change. */
static void end_range(struct writer *writer, struct slice next_change)
{
    struct slice next = writer->cursor.record.key;
    struct long_key successor;
    if (!next.size || (next_change.size && slice_compare(next_change, next) < 0)) next = next_change;
    long_key_set(&successor, writer->last_change);
    successor.bytes[successor.size++] = 0;
    add_key(writer, next.size ? separator(writer->last_change, next) : long_key_slice(&successor));
    writer->deleting = false;
}

static void add_change(void *context, struct slice key, const struct slice *value)
{
    struct writer *writer = context;
    if (writer->size.bytes > writer->bytes_max) return;
    if (writer->deleting && (value || !slice_equal(key, writer->cursor.record.key))) end_range(writer, key);
    if (value) {
        size_t before = writer->unwritten.size;
        buffer_add_varint(&writer->unwritten, value->size + 1);
        add_key(writer, key);
        buffer_add_slice(&writer->unwritten, *value);
        writer->size.put_bytes += writer->unwritten.size - before;
    } else {
        if (!writer->deleting) begin_range(writer, key);
        writer->size.deleted_bytes += writer->cursor.slot.size + writer->cursor.data.size;
        if (row_is_packed(&writer->cursor))
            writer->size.deleted_bytes += packed_of(writer->cursor.record.body).piece_bytes;
        row_cursor_next(&writer->cursor);
    }
    writer->last_change = key;
    write_chunks(writer, CHUNK_BYTES);
    progress_step();
}

/* A larger page holds the chunks together with their keys, which costs it the space of one chunk. */
uint64_t staged_space(const struct stored *stored, uint64_t stream_bytes)
{
    size_t weight = stored_page_weight(stored);
    return weight > 1 ? stream_bytes * weight / (weight - 1) : stream_bytes;
}

struct staged_size staged_write(struct stored *stored, const struct rows *frozen, uint64_t bytes_max)
{
    struct writer writer = {.stored = stored, .bytes_max = bytes_max};
    row_cursor_open(&writer.cursor, &stored->writer.pages.before);
    rows_each_frozen(frozen, add_change, &writer);
    if (writer.deleting) end_range(&writer, (struct slice){0});
    write_chunks(&writer, 1);
    buffer_free(&writer.unwritten);
    writer.size.bytes = staged_space(stored, writer.size.bytes);
    writer.size.put_bytes = staged_space(stored, writer.size.put_bytes);
    return writer.size;
}

void staged_remove(struct stored *stored)
{
    for (uint64_t offset = 0;; offset += CHUNK_BYTES) {
        uint8_t name[CHUNK_KEY_SIZE];
        MDB_val k = state_val(chunk_key(offset, name));
        page_commit_prepare(&stored->writer.pages, TABLE_ABOUT, slice_of(name, sizeof name), true);
        int error = mdb_del(stored->writer.txn, stored->about, &k, NULL);
        if (error == MDB_NOTFOUND) return;
        state_must(error, "delete");
        progress_step();
    }
}

/* --- reading --- */

static void expect(const struct staged_reader *reader, bool valid)
{
    page_file_expect(reader->pages->file, valid, "its staged changes cannot be decoded");
}

/* Returns false at the end of the stream. */
static bool has_more(struct staged_reader *reader)
{
    if (reader->chunk.size) return true;
    uint8_t name[CHUNK_KEY_SIZE];
    struct slice key = chunk_key(reader->position.offset, name), chunk;
    if (!row_record_get(reader->pages, key, &chunk)) return false;
    expect(reader, reader->position.offset % CHUNK_BYTES <= chunk.size);
    reader->chunk = slice_skip(chunk, reader->position.offset % CHUNK_BYTES);
    progress_step();
    return reader->chunk.size != 0;
}

static void read_bytes(struct staged_reader *reader, uint8_t *to, size_t size)
{
    for (size_t part; size; to += part, size -= part) {
        expect(reader, has_more(reader));
        part = size < reader->chunk.size ? size : reader->chunk.size;
        memcpy(to, reader->chunk.data, part);
        reader->chunk = slice_skip(reader->chunk, part);
        reader->position.offset += part;
    }
}

static size_t read_number(struct staged_reader *reader, size_t max)
{
    size_t number = 0;
    uint8_t byte = 128;
    for (unsigned shift = 0; byte & 128; shift += 7) {
        expect(reader, shift < 32);
        read_bytes(reader, &byte, 1);
        number |= (size_t)(byte & 127) << shift;
    }
    expect(reader, number <= max);
    return number;
}

static void read_key(struct staged_reader *reader, struct long_key *result)
{
    struct long_key *key = &reader->position.previous;
    key->size = read_number(reader, sizeof key->bytes);
    expect(reader, key->size != 0);
    for (size_t at = 0, other; at < key->size; at += other) {
        at += read_number(reader, key->size - at);
        other = read_number(reader, key->size - at);
        read_bytes(reader, key->bytes + at, other);
    }
    long_key_set(result, long_key_slice(key));
}

bool staged_next(struct staged_reader *reader)
{
    if (!has_more(reader)) return false;
    size_t tag = read_number(reader, UINT32_MAX);
    reader->is_put = tag != 0;
    reader->value.size = 0;
    read_key(reader, &reader->key);
    if (reader->is_put) {
        read_bytes(reader, buffer_reserve(&reader->value, tag), tag - 1);
        reader->value.size = tag - 1;
    } else {
        read_key(reader, &reader->end);
    }
    return true;
}

void staged_reader_free(struct staged_reader *reader)
{
    buffer_free(&reader->value);
}
