/* The entries of random lives that begin at level $ENTRIES_LEVEL, and stay there, written to the file
 * $ENTRIES: for the released version of that level to do the same (tests/released/replay.c). */
#ifndef COORDD_TESTS_UNIT_ENGINE_ENTRIES_KEPT_H
#define COORDD_TESTS_UNIT_ENGINE_ENTRIES_KEPT_H

#include "base/slice.h"

#include <stdio.h>
#include <stdlib.h>

static inline FILE *entries_file(void)
{
    static FILE *file;
    const char *path = getenv("ENTRIES");
    if (!file && path) file = fopen(path, "wb");
    return file;
}

static inline uint64_t entries_level(void)
{
    const char *wanted = getenv("ENTRIES_LEVEL");
    return wanted ? strtoull(wanted, NULL, 10) : 1;
}

/* With $ENTRIES_BULKY, the lives have rows that count toward the budget (coord/budget.h), and often exceed it. */
static inline bool entries_are_bulky(void)
{
    return entries_file() && getenv("ENTRIES_BULKY");
}

/* A life begins with an entry of index 0, whose term is the level and whose time is how many bytes of events
 * are kept. If the life raises its level, that entry's digest is the last level. Elsewhere, a digest of 0 is not
 * compared, and a term of 0 stores the time as a number under the payload's key, as a restore does. Without a
 * payload, the time is instead the bytes_moved with which the next entry begins, whose digest then covers budget_spent too. */
static inline void entry_kept(uint64_t index, uint64_t term, uint64_t time_ms, struct slice payload,
                              uint64_t digest)
{
    FILE *file = entries_file();
    const uint64_t head[] = {index, term, time_ms, digest, payload.size};
    if (!file) return;
    fwrite(head, sizeof head, 1, file);
    if (payload.size) fwrite(payload.data, payload.size, 1, file);
    fflush(file);
}

#endif
