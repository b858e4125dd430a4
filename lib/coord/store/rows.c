#include "coord/store/rows.h"

#include "base/buffer.h"
#include "base/check.h"
#include "coord/store/key.h"
#include "coord/store/row_number.h"

static uint64_t mix(uint64_t hash, struct slice bytes)
{
    uint64_t word = 0;
    size_t at = 0;
#pragma GCC unroll 4
    for (; at + 8 <= bytes.size; at += 8) {
        memcpy(&word, bytes.data + at, 8); /* little-endian machines only, as the build checks */
        hash = (hash ^ word) * 0x9e3779b97f4a7c15u;
        hash ^= hash >> 29;
    }
    if (at && at < bytes.size) { /* the rest, from the last 8 bytes */
        size_t rest = 8 * (bytes.size - at);
        memcpy(&word, bytes.data + bytes.size - 8, 8);
        word = (uint64_t)bytes.size << rest | (__builtin_bswap64(word) & ~(UINT64_MAX << rest));
    } else {
        word = bytes.size;
        for (; at < bytes.size; at++) word = word << 8 | bytes.data[at];
    }
    hash = (hash ^ word) * 0xbf58476d1ce4e5b9u;
    return hash ^ hash >> 32;
}

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "row_hash reads words as they lie");

uint64_t row_hash(struct slice key, struct slice value)
{
    return mix(mix(0x2545f4914f6cdd1du, key), value);
}

bool rows_next(struct rows *rows, struct key *from, size_t head, struct slice *key, struct slice *value)
{
    if (!rows_seek(rows, key_slice(from), key, value)) return false;
    if (!slice_starts_with(*key, slice_of(from->bytes, head))) return false;
    from->size = 0;
    key_bytes(from, *key);
    key_byte(from, 0);
    return true;
}

uint64_t rows_number(struct rows *rows, struct slice key)
{
    struct slice value;
    uint64_t number = 0;
    if (rows_get(rows, key, &value)) CHECK(row_number_decode(value, &number));
    return number;
}

void rows_set_number(struct rows *rows, struct slice key, uint64_t number)
{
    struct key value = {.size = 0};
    key_number(&value, number);
    if (number)
        rows_put(rows, key, key_slice(&value));
    else
        rows_delete(rows, key);
}
