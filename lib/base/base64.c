#include "base/base64.h"

static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

void base64_encode(struct slice bytes, struct buffer *out)
{
    if (!bytes.size) return;
    size_t size = (bytes.size + 2) / 3 * 4;
    uint8_t *at = buffer_reserve(out, size);
    for (size_t i = 0; i < bytes.size; i += 3) {
        size_t left = bytes.size - i;
        uint32_t word = (uint32_t)bytes.data[i] << 16;
        if (left > 1) word |= (uint32_t)bytes.data[i + 1] << 8;
        if (left > 2) word |= bytes.data[i + 2];
        *at++ = (uint8_t)alphabet[word >> 18];
        *at++ = (uint8_t)alphabet[word >> 12 & 63];
        *at++ = left > 1 ? (uint8_t)alphabet[word >> 6 & 63] : '=';
        *at++ = left > 2 ? (uint8_t)alphabet[word & 63] : '=';
    }
    out->size += size;
}

/* Each digit's value plus one, or 0 for any other byte. */
static const uint8_t digits[256] = {
    ['A'] = 1,  ['B'] = 2,  ['C'] = 3,  ['D'] = 4,  ['E'] = 5,  ['F'] = 6,  ['G'] = 7,  ['H'] = 8,
    ['I'] = 9,  ['J'] = 10, ['K'] = 11, ['L'] = 12, ['M'] = 13, ['N'] = 14, ['O'] = 15, ['P'] = 16,
    ['Q'] = 17, ['R'] = 18, ['S'] = 19, ['T'] = 20, ['U'] = 21, ['V'] = 22, ['W'] = 23, ['X'] = 24,
    ['Y'] = 25, ['Z'] = 26, ['a'] = 27, ['b'] = 28, ['c'] = 29, ['d'] = 30, ['e'] = 31, ['f'] = 32,
    ['g'] = 33, ['h'] = 34, ['i'] = 35, ['j'] = 36, ['k'] = 37, ['l'] = 38, ['m'] = 39, ['n'] = 40,
    ['o'] = 41, ['p'] = 42, ['q'] = 43, ['r'] = 44, ['s'] = 45, ['t'] = 46, ['u'] = 47, ['v'] = 48,
    ['w'] = 49, ['x'] = 50, ['y'] = 51, ['z'] = 52, ['0'] = 53, ['1'] = 54, ['2'] = 55, ['3'] = 56,
    ['4'] = 57, ['5'] = 58, ['6'] = 59, ['7'] = 60, ['8'] = 61, ['9'] = 62, ['+'] = 63, ['/'] = 64};

/* Returns the 24 bits of four digits. Higher bits are set if one of the bytes is not a digit. */
static inline uint32_t decode_group(const uint8_t *group)
{
    return (digits[group[0]] - 1u) << 18 | (digits[group[1]] - 1u) << 12 | (digits[group[2]] - 1u) << 6 |
           (digits[group[3]] - 1u);
}

bool base64_decode(struct slice text, struct buffer *out)
{
    if (text.size % 4) return false;
    if (!text.size) return true;
    const uint8_t *last = text.data + text.size - 4;
    size_t padding = last[3] == '=' ? 1 + (last[2] == '=') : 0, size = text.size / 4 * 3 - padding;
    uint8_t *at = buffer_reserve(out, size);
    for (const uint8_t *group = text.data; group < last; group += 4, at += 3) {
        uint32_t word = decode_group(group);
        if (word >> 24) return false;
        word = __builtin_bswap32(word << 8);
        memcpy(at, &word, sizeof word); /* The next group overwrites the fourth byte. */
    }
    uint8_t filled[] = {'A', 'A', 'A', 'A'};
    memcpy(filled, last, 4 - padding);
    uint32_t word = decode_group(filled);
    if (word >> 24 || word & ((1u << 8 * padding) - 1)) return false;
    for (size_t i = 0; i < 3 - padding; i++) at[i] = (uint8_t)(word >> (16 - 8 * i));
    out->size += size;
    return true;
}
