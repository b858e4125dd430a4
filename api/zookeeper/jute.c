/* See jute.h. */
#include "api/zookeeper/jute.h"

#include "base/check.h"

enum { NULL_COUNT = -1 };

static void fail(struct jute_reader *reader)
{
    *reader = (struct jute_reader){.failed = true};
}

static uint64_t read_number(struct jute_reader *reader, size_t size)
{
    uint64_t number = 0;
    if (reader->rest.size < size) {
        fail(reader);
        return 0;
    }
    for (size_t i = 0; i < size; i++) number = number << 8 | reader->rest.data[i];
    reader->rest = slice_skip(reader->rest, size);
    return number;
}

bool jute_read_bool(struct jute_reader *reader)
{
    return read_number(reader, 1) != 0;
}

int32_t jute_read_int(struct jute_reader *reader)
{
    return (int32_t)read_number(reader, sizeof(int32_t));
}

int64_t jute_read_long(struct jute_reader *reader)
{
    return (int64_t)read_number(reader, sizeof(int64_t));
}

struct slice jute_read_bytes(struct jute_reader *reader)
{
    int32_t size = jute_read_int(reader);
    if (size == NULL_COUNT) return (struct slice){0};
    if (size < 0 || (size_t)size > reader->rest.size) fail(reader);
    if (reader->failed) return (struct slice){0};
    struct slice bytes = slice_of(reader->rest.data, (size_t)size);
    reader->rest = slice_skip(reader->rest, bytes.size);
    return bytes;
}

size_t jute_read_count(struct jute_reader *reader, size_t item_size_min)
{
    int32_t count = jute_read_int(reader);
    if (count == NULL_COUNT) return 0;
    if (count < 0 || (size_t)count > reader->rest.size / item_size_min) fail(reader);
    return reader->failed ? 0 : (size_t)count;
}

static void store_int(uint8_t *at, uint32_t value)
{
    for (size_t i = JUTE_INT_SIZE; i--; value >>= 8) at[i] = (uint8_t)value;
}

void jute_write_bool(struct buffer *out, bool value)
{
    buffer_add_byte(out, value);
}

void jute_write_int(struct buffer *out, int32_t value)
{
    store_int(buffer_reserve(out, JUTE_INT_SIZE), (uint32_t)value);
    out->size += JUTE_INT_SIZE;
}

void jute_write_long(struct buffer *out, int64_t value)
{
    buffer_add_u64be(out, (uint64_t)value);
}

void jute_write_bytes(struct buffer *out, struct slice bytes)
{
    CHECK(bytes.size <= INT32_MAX);
    jute_write_int(out, (int32_t)bytes.size);
    buffer_add_slice(out, bytes);
}

void jute_write_null(struct buffer *out)
{
    jute_write_int(out, NULL_COUNT);
}

size_t jute_begin_frame(struct buffer *out)
{
    jute_write_int(out, 0);
    return out->size;
}

void jute_end_frame(struct buffer *out, size_t start)
{
    CHECK(out->size - start <= INT32_MAX);
    store_int(out->data + start - JUTE_INT_SIZE, (uint32_t)(out->size - start));
}
