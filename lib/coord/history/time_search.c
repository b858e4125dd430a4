#include "coord/history/time_search.h"

#include "coord/history/event_row.h"
#include "coord/history/retention.h"
#include "coord/wall_time.h"

uint64_t history_revision_at(struct rows *rows, uint64_t time_ms)
{
    struct event_row row;
    int64_t entry_ms = (int64_t)(time_ms - wall_time_ahead_ms(rows));
    if (entry_ms < (int64_t)history_oldest_ms(rows) || !event_row_last(rows, UINT64_MAX, &row)) return 0;
    /* Entry times never decrease. `low` is early enough, and all events after `high` are too late. */
    uint64_t low = events_floor(rows), high = row.index;
    while (low < high) {
        uint64_t middle = high - (high - low) / 2;
        if (event_row_from(rows, middle, 0, &row) && (int64_t)row.time_ms <= entry_ms)
            low = row.index;
        else
            high = middle - 1;
    }
    return low;
}
