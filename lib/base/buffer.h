/* A growable byte buffer. A zero-initialized buffer is empty and ready for use. buffer_free releases its
 * memory. */
#ifndef COORDD_BASE_BUFFER_H
#define COORDD_BASE_BUFFER_H

#include "base/slice.h"

struct buffer {
    uint8_t *data;
    size_t size, capacity;
    const uint8_t *lent; /* the caller's array from BUFFER_ON, which is never freed */
};

/* An empty buffer that uses the caller's array until it outgrows it. This avoids malloc for short
 * contents. */
#define BUFFER_ON(array) ((struct buffer){.data = (array), .capacity = sizeof(array), .lent = (array)})

void buffer_grow(struct buffer *buffer, size_t size);

/* Ensures capacity for `size` more bytes and returns their address. The caller then adds the number of
 * bytes that it wrote to buffer->size. */
static inline uint8_t *buffer_reserve(struct buffer *buffer, size_t size)
{
    if (buffer->capacity - buffer->size < size) buffer_grow(buffer, size);
    return buffer->data + buffer->size;
}

void buffer_add(struct buffer *buffer, const void *data, size_t size);
void buffer_printf(struct buffer *buffer, const char *format, ...) __attribute__((format(printf, 2, 3)));
void buffer_free(struct buffer *buffer);

static inline void buffer_add_slice(struct buffer *buffer, struct slice s)
{
    buffer_add(buffer, s.data, s.size);
}

static inline void buffer_add_text(struct buffer *buffer, const char *text)
{
    buffer_add(buffer, text, strlen(text));
}

static inline void buffer_add_byte(struct buffer *buffer, uint8_t byte)
{
    *buffer_reserve(buffer, 1) = byte;
    buffer->size++;
}

/* Appends an unsigned LEB128 integer of 1 to 10 bytes: 7 bits per byte, least significant first, with the
 * top bit set in all bytes but the last. */
static inline void buffer_add_varint(struct buffer *buffer, uint64_t value)
{
    uint8_t *at = buffer_reserve(buffer, 10), *start = at;
    for (; value >= 128; value >>= 7) *at++ = (uint8_t)(value | 128);
    *at++ = (uint8_t)value;
    buffer->size += (size_t)(at - start);
}

/* Appends the size as a varint, followed by the bytes. */
static inline void buffer_add_sized(struct buffer *buffer, struct slice bytes)
{
    buffer_add_varint(buffer, bytes.size);
    buffer_add_slice(buffer, bytes);
}

/* Appends the number in decimal digits. */
void buffer_add_decimal(struct buffer *buffer, uint64_t value);

/* These append fixed-size integers. Files and network frames use little-endian. Keys use big-endian, so
 * that they sort numerically. */
void buffer_add_u32le(struct buffer *buffer, uint32_t value);
void buffer_add_u64le(struct buffer *buffer, uint64_t value);
void buffer_add_u64be(struct buffer *buffer, uint64_t value);

static inline struct slice buffer_slice(const struct buffer *buffer)
{
    return slice_of(buffer->data, buffer->size);
}

/* Each take_* function consumes a value from the front of *from. It returns false and consumes nothing if
 * there are too few bytes, or if a varint is not in its shortest form. */
bool take_long_varint(struct slice *from, uint64_t *value);
static inline bool take_varint(struct slice *from, uint64_t *value)
{
    if (!from->size || from->data[0] >= 128) return take_long_varint(from, value);
    *value = from->data[0]; /* Most varints have one byte. */
    *from = slice_skip(*from, 1);
    return true;
}
bool take_u32le(struct slice *from, uint32_t *value);
bool take_u64le(struct slice *from, uint64_t *value);
bool take_u64be(struct slice *from, uint64_t *value);
bool take_bytes(struct slice *from, size_t size, struct slice *bytes);

/* Reads what buffer_add_sized wrote. This and the next function may consume bytes even if they fail. */
static inline bool take_sized(struct slice *from, struct slice *bytes)
{
    uint64_t size;
    return take_varint(from, &size) && size <= from->size && take_bytes(from, (size_t)size, bytes);
}

/* Copies a string that is padded to `size` bytes. Fails if it has no NUL. */
static inline bool take_padded_text(struct slice *from, char *text, size_t size)
{
    struct slice bytes;
    if (!take_bytes(from, size, &bytes)) return false;
    memcpy(text, bytes.data, size);
    return memchr(text, 0, size) != NULL;
}

#endif
