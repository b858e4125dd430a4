/* The words of a page are dealt to four lanes, which the processor computes in parallel. One CRC-32C over the page would
 * also be too weak: each record ends with its own CRC-32C, so it could not tell two records of the same size apart. */
#include "storage/pages/page_sum.h"

#include "storage/pages/page_format.h"

enum { LANES = 4 };

static inline uint64_t multiply(uint64_t sum, uint64_t word)
{
    sum = (sum ^ word) * 0x9e3779b97f4a7c15u;
    return sum ^ sum >> 29;
}

static inline uint64_t join(const uint64_t lanes[LANES])
{
    return multiply(multiply(multiply(multiply(1, lanes[0]), lanes[1]), lanes[2]), lanes[3]);
}

#if defined(__x86_64__)
__attribute__((target("sse4.2"))) static uint64_t sum_by_crc(const uint8_t *bytes, size_t size)
{
    uint64_t lanes[LANES] = {0};
    for (const uint8_t *end = bytes + size; bytes < end; bytes += PAGE_SUM_UNIT) {
#pragma GCC unroll 64
        for (size_t i = 0; i < PAGE_SUM_UNIT / 8; i++)
            lanes[i % LANES] = __builtin_ia32_crc32di(lanes[i % LANES], word_at(bytes + 8 * i));
    }
    return join(lanes);
}
#endif

uint64_t page_sum(const uint8_t *bytes, size_t size)
{
#if defined(__x86_64__)
    if (__builtin_cpu_supports("sse4.2")) return sum_by_crc(bytes, size);
#endif
    uint64_t lanes[LANES] = {1, 2, 3, 4};
    for (const uint8_t *end = bytes + size; bytes < end; bytes += sizeof lanes) {
#pragma GCC unroll 4
        for (size_t i = 0; i < LANES; i++) lanes[i] = multiply(lanes[i], word_at(bytes + 8 * i));
    }
    return join(lanes);
}
