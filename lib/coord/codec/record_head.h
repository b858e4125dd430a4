/* Writes and reads the two varints with which each field of a record begins: its tag, and its value or size. These
 * functions are inlined, so that the loops over the fields keep their variables in registers. */
#ifndef COORDD_COORD_CODEC_RECORD_HEAD_H
#define COORDD_COORD_CODEC_RECORD_HEAD_H

#include "base/buffer.h"
#include "base/varint_word.h"

#define HEAD_INLINE __attribute__((always_inline)) static inline

enum { RECORD_HEAD_MAX = 2 + 10 };

/* Returns the address after the varint. */
HEAD_INLINE uint8_t *head_put_varint(uint8_t *at, uint64_t value)
{
    for (; value >= 128; value >>= 7) *at++ = (uint8_t)(value | 128);
    *at = (uint8_t)value;
    return at + 1;
}

HEAD_INLINE uint8_t *head_put(uint8_t *at, unsigned tag, uint64_t number)
{
    return head_put_varint(head_put_varint(at, tag), number);
}

HEAD_INLINE void head_add(struct buffer *out, unsigned tag, uint64_t number)
{
    uint8_t *at = buffer_reserve(out, RECORD_HEAD_MAX), *data = out->data;
    out->size = (size_t)(head_put(at, tag, number) - data);
}

/* Reads a varint that begins before `end`, and returns the address after it. Returns NULL if it is malformed. */
HEAD_INLINE const uint8_t *head_get_varint(const uint8_t *at, const uint8_t *end, uint64_t *value)
{
    *value = at[0];
    if (__builtin_expect(*value < 128, 1)) return at + 1;
    if (at + 1 != end && at[1] - 1u < 127) {
        *value += (uint64_t)(at[1] - 1u) << 7;
        return at + 2;
    }
    size_t size = end - at >= 8 ? varint_of_word(at, value) : 0;
    if (size) return at + size;
    struct slice rest = slice_of(at, (size_t)(end - at));
    uint64_t number;
    if (!take_long_varint(&rest, &number)) return NULL;
    *value = number;
    return rest.data;
}

/* Reads a head that begins before `end`, and returns the address after it. Returns NULL if it is malformed. */
HEAD_INLINE const uint8_t *head_get(const uint8_t *at, const uint8_t *end, uint64_t *tag, uint64_t *number)
{
    at = head_get_varint(at, end, tag);
    return at && at != end ? head_get_varint(at, end, number) : NULL;
}

#endif
