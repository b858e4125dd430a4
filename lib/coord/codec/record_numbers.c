/* A fast path for scans that read only a few numbers from each of thousands of encoded records. */
#include "coord/codec/record.h"

#include "base/buffer.h"

bool record_numbers(struct slice from, const uint8_t *fields, uint64_t *numbers, size_t count)
{
    size_t next = 0;
    memset(numbers, 0, count * sizeof *numbers);
    while (from.size && next < count) {
        struct slice skipped;
        uint64_t key, number;
        if (!take_varint(&from, &key) || !take_varint(&from, &number)) return false;
        bool sized = key & 1;
        if (sized && !take_bytes(&from, (size_t)number, &skipped)) return false;
        while (next < count && fields[next] < key >> 1) next++;
        if (next < count && fields[next] == key >> 1) numbers[next++] = sized ? 0 : number;
    }
    return true;
}
