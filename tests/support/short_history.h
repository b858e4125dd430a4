/* For tests that need a full history, or that count rows. */
#ifndef COORDD_TESTS_SUPPORT_SHORT_HISTORY_H
#define COORDD_TESTS_SUPPORT_SHORT_HISTORY_H

#include "coord/history/retention.h"
#include "coord/level.h"
#include "coord/store/key.h"

/* Sets `keep` to 0, so that the history has EVENT_BYTES_KEPT. */
static inline void shorten_history(struct rows *rows)
{
    retention_store(&(struct apply){.rows = rows, .level = LEVEL_NEWEST},
                    &(struct retention){.max_bytes = HISTORY_MAX_BYTES});
}

static inline size_t rows_of_kind(struct rows *rows, enum key_kind kind)
{
    struct key from = key_of(kind);
    struct slice key, value;
    size_t count = 0;
    while (rows_next(rows, &from, 1, &key, &value)) count++;
    return count;
}

#endif
