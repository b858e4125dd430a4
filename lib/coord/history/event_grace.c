/* Watchers read a large revision from the history, part by part. A revision that takes most of the history by
 * itself would be trimmed before they could, so it is kept for a grace period. Its size consists of deleted
 * values, which were on disk before. */
#include "coord/history/event_row.h"
#include "coord/history/retention.h"
#include "coord/level.h"
#include "coord/watch/watch.h"

enum { GRACE_MIN_MS = 10000, GRACE_MAX_MS = 60000, READ_BYTES_PER_MS = 16 * 1024 };

bool event_grace_keeps(struct apply *apply, const struct event_row *oldest, const struct event_row *newest)
{
    struct event_row last;
    if (oldest->part || apply->time_ms >= oldest->time_ms + GRACE_MAX_MS ||
        !rule_holds(apply, RULE_HISTORY_GRACE))
        return false;
    if (!event_row_last(apply->rows, oldest->index, &last)) event_row_damaged();
    uint64_t size = last.total - oldest->total, grace_ms = GRACE_MIN_MS + size / READ_BYTES_PER_MS;
    const uint64_t kept = (size_t)EVENT_BYTES_KEPT;
    uint64_t until_ms = oldest->time_ms + (grace_ms < GRACE_MAX_MS ? grace_ms : GRACE_MAX_MS);
    if (size <= kept / 2 || newest->total - last.total > kept || apply->time_ms >= until_ms) return false;
    timer_set(apply, until_ms, WATCH_CODE, slice_of(NULL, 0));
    return true;
}

void events_grace_ended(struct apply *apply, uint64_t at_ms, struct slice tag)
{
    (void)at_ms, (void)tag;
    retention_defer(apply);
}
