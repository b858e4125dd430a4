/* Sets the thresholds of sliced work (coord/thresholds.h) for a random test. */
#ifndef COORDD_TESTS_SUPPORT_SMALL_SLICES_H
#define COORDD_TESTS_SUPPORT_SMALL_SLICES_H

#include "coord/thresholds.h"

static inline struct thresholds thresholds_released(void)
{
#define X(name, value, about) .name = (value),
    return (struct thresholds){THRESHOLDS(X)};
#undef X
}

/* The result depends only on the seed and the name, so neither a test's other draws nor a new row change it. */
static inline uint32_t threshold_drawn(uint64_t seed, const char *name, uint32_t released)
{
    for (; *name; name++) seed = (seed ^ seed >> 29 ^ (uint8_t)*name) * 0x9e3779b97f4a7c15u;
    return seed >> 62 ? (uint32_t)(seed >> 62) : released;
}

/* Each threshold is 1, 2, 3 or its released value. */
static inline struct thresholds thresholds_drawn(uint64_t seed)
{
#define X(name, value, about) .name = threshold_drawn(seed, #name, (value)),
    struct thresholds drawn = {THRESHOLDS(X)};
#undef X
    if (drawn.usage_rows == 1) drawn.usage_rows = 2;
    return drawn;
}

#endif
