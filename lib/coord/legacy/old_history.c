/* Below RULE_HISTORY_BLOCKS, the history has a fixed size. Each of its blocks is one part of an entry. */
#include "coord/history/event_row.h"
#include "coord/history/retention.h"
#include "coord/level.h"
#include "coord/watch/watch.h"

enum { ROW_BYTES_MIN = 8, TRIMMED_MAX_AT_LEVEL_1 = 16 * 1024 * 1024 };

/* From level 2 on, deferred work trims what this entry leaves, including the parts of the newest entry. */
void history_trim_below_6(struct apply *apply, uint64_t kept_bytes, uint64_t added_bytes)
{
    struct event_block oldest, newest;
    if (!event_block_newest(apply->rows, &newest)) return;
    bool defers = rule_holds(apply, RULE_HISTORY_TRIM_DEFERRED),
         later = defers && newest.last.index < apply->index;
    uint64_t most = defers ? HISTORY_TRIM_BYTES : TRIMMED_MAX_AT_LEVEL_1, first_total = 0;
    for (uint64_t rows = added_bytes / ROW_BYTES_MIN; rows && event_block_oldest(apply->rows, &oldest);
         rows--) {
        if (newest.last.total - oldest.last.total <= kept_bytes) return;
        if (!first_total) first_total = oldest.last.total;
        if ((oldest.last.index == newest.last.index && !later) || oldest.last.total - first_total > most) {
            if (defers) work_defer(apply, WATCH_CODE, (struct slice){0});
            return;
        }
        event_block_drop(apply, &oldest, NULL);
    }
}
