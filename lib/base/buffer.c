#include "base/buffer.h"

#include "base/check.h"
#include "base/memory.h"
#include "base/varint_word.h"

#include <stdarg.h>
#include <stdio.h>

void buffer_grow(struct buffer *buffer, size_t size)
{
    CHECK(size < SIZE_MAX / 4 && buffer->size < SIZE_MAX / 4);
    size_t capacity = buffer->capacity ? buffer->capacity * 2 : 256;
    while (capacity - buffer->size < size) capacity *= 2;
    bool lent = buffer->data == buffer->lent;
    uint8_t *data = memory_resize(lent ? NULL : buffer->data, capacity);
    if (lent && buffer->size) memcpy(data, buffer->data, buffer->size);
    buffer->data = data;
    buffer->capacity = capacity;
}

/* This is separate, so that the usual case of buffer_add needs no stack frame. */
__attribute__((noinline)) static void grow_and_add(struct buffer *buffer, const void *data, size_t size)
{
    memcpy(buffer_reserve(buffer, size), data, size);
    buffer->size += size;
}

void buffer_add(struct buffer *buffer, const void *data, size_t size)
{
    if (buffer->capacity - buffer->size < size) {
        grow_and_add(buffer, data, size);
    } else if (size) {
        uint8_t *end = buffer->data + buffer->size;
        buffer->size += size;
        memcpy(end, data, size);
    }
}

void buffer_printf(struct buffer *buffer, const char *format, ...)
{
    va_list arguments, again;
    va_start(arguments, format);
    va_copy(again, arguments);
    int size = vsnprintf(NULL, 0, format, arguments);
    va_end(arguments);
    CHECK(size >= 0);
    vsnprintf((char *)buffer_reserve(buffer, (size_t)size + 1), (size_t)size + 1, format, again);
    va_end(again);
    buffer->size += (size_t)size;
}

void buffer_free(struct buffer *buffer)
{
    if (buffer->data != buffer->lent) free(buffer->data);
    *buffer = (struct buffer){0};
}

void buffer_add_decimal(struct buffer *buffer, uint64_t value)
{
    size_t size = 1;
    for (uint64_t power = 10; size < 20 && value >= power; power *= 10) size++;
    uint8_t *at = buffer_reserve(buffer, size) + size;
    buffer->size += size;
    do *--at = (uint8_t)('0' + value % 10);
    while (value /= 10);
}

/* Little-endian machines only, as the build checks (coord/store/rows.c). */
void buffer_add_u32le(struct buffer *buffer, uint32_t value)
{
    buffer_add(buffer, &value, sizeof value);
}

void buffer_add_u64le(struct buffer *buffer, uint64_t value)
{
    buffer_add(buffer, &value, sizeof value);
}

void buffer_add_u64be(struct buffer *buffer, uint64_t value)
{
    buffer_add_u64le(buffer, __builtin_bswap64(value));
}

bool take_long_varint(struct slice *from, uint64_t *value)
{
    size_t size = from->size >= sizeof *value ? varint_of_word(from->data, value) : 0;
    if (size) {
        *from = slice_of(from->data + size, from->size - size);
        return true;
    }
    if (!from->size) return false;
    const uint8_t *at = from->data, *end = at + (from->size < 10 ? from->size : 10);
    uint64_t result = 0;
    for (unsigned shift = 0; at < end; shift += 7) {
        uint8_t byte = *at++;
        result |= (uint64_t)(byte & 127) << shift;
        if (byte & 128) continue;
        if ((shift && !byte) || (shift == 63 && byte > 1)) return false;
        *value = result;
        *from = slice_skip(*from, (size_t)(at - from->data));
        return true;
    }
    return false;
}

static bool take_fixed(struct slice *from, void *value, size_t size)
{
    if (from->size < size) return false;
    memcpy(value, from->data, size);
    *from = slice_skip(*from, size);
    return true;
}

bool take_u32le(struct slice *from, uint32_t *value)
{
    return take_fixed(from, value, sizeof *value);
}

bool take_u64le(struct slice *from, uint64_t *value)
{
    return take_fixed(from, value, sizeof *value);
}

bool take_u64be(struct slice *from, uint64_t *value)
{
    if (!take_u64le(from, value)) return false;
    *value = __builtin_bswap64(*value);
    return true;
}

bool take_bytes(struct slice *from, size_t size, struct slice *bytes)
{
    if (from->size < size) return false;
    *bytes = slice_of(from->data, size);
    *from = slice_skip(*from, size);
    return true;
}
