/* A fast path for scans that read only a few numbers from each of thousands of encoded records. */
#include "coord/codec/record.h"

#include "coord/codec/record_head.h"

bool record_numbers(struct slice from, const uint8_t *fields, uint64_t *numbers, size_t count)
{
    size_t next = 0;
    memset(numbers, 0, count * sizeof *numbers);
    const uint8_t *at = from.data, *end = slice_skip(from, from.size).data;
    while (at != end && next < count) {
        uint64_t key, number;
        if (!(at = head_get(at, end, &key, &number))) return false;
        bool sized = key & 1;
        if (sized && number > (size_t)(end - at)) return false;
        if (sized) at += number;
        while (next < count && fields[next] < key >> 1) next++;
        if (next < count && fields[next] == key >> 1) numbers[next++] = sized ? 0 : number;
    }
    return true;
}
