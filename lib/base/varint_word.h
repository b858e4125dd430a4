/* Decodes a varint of up to 8 bytes without a loop. */
#ifndef COORDD_BASE_VARINT_WORD_H
#define COORDD_BASE_VARINT_WORD_H

#include "base/slice.h"

/* `bytes` must have 8 bytes. Returns the size of the varint, or 0 if take_long_varint's loop must decide. */
__attribute__((always_inline)) static inline size_t varint_of_word(const uint8_t *bytes, uint64_t *value)
{
    uint64_t word;
    memcpy(&word, bytes, sizeof word);
    uint64_t last_bytes = ~word & 0x8080808080808080u;
    if (!last_bytes) return 0;
    size_t last = (unsigned)__builtin_ctzll(last_bytes) / 8;
    if (!bytes[last]) return 0;
    word &= last_bytes ^ (last_bytes - 1);
    /* Each step joins neighboring groups of 7, 14 and then 28 bits. */
    word = (word & 0x007f007f007f007fu) | (word & 0x7f007f007f007f00u) >> 1;
    word = (word & 0x00003fff00003fffu) | (word & 0x3fff00003fff0000u) >> 2;
    *value = (word & 0x000000000fffffffu) | (word & 0x0fffffff00000000u) >> 4;
    return last + 1;
}

#endif
