/* Forms of slice_compare and slice_equal for the loops that search keys. Most keys are short, so comparing words is
 * cheaper than calling memcmp. The last word may overlap the one before it. */
#ifndef COORDD_BASE_SHORT_KEYS_H
#define COORDD_BASE_SHORT_KEYS_H

#include "base/slice.h"

static inline uint64_t short_key_word(struct slice key, size_t at)
{
    uint64_t word;
    memcpy(&word, key.data + at, sizeof word);
    return word;
}

__attribute__((always_inline)) static inline int short_key_compare(struct slice a, struct slice b)
{
    size_t size = a.size < b.size ? a.size : b.size, at = 0;
    if (size < 8) {
        for (; at < size; at++)
            if (a.data[at] != b.data[at]) return a.data[at] - b.data[at];
        return (a.size > b.size) - (a.size < b.size);
    }
    uint64_t one = short_key_word(a, 0), other = short_key_word(b, 0);
    while (one == other) {
        at += 8;
        if (at >= size) return (a.size > b.size) - (a.size < b.size);
        if (at > size - 8) at = size - 8;
        one = short_key_word(a, at), other = short_key_word(b, at);
    }
    return __builtin_bswap64(one) < __builtin_bswap64(other) ? -1 : 1;
}

__attribute__((always_inline)) static inline bool short_key_equal(struct slice a, struct slice b)
{
    if (a.size != b.size) return false;
    if (a.size < 8) return !short_key_compare(a, b);
    for (size_t at = a.size; at > 8; at -= 8)
        if (short_key_word(a, at - 8) != short_key_word(b, at - 8)) return false;
    return short_key_word(a, 0) == short_key_word(b, 0);
}

#endif
