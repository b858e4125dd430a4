#include "coord/history/retention.h"

#include "base/min_max.h"
#include "coord/history/dropped.h"
#include "coord/history/event_row.h"
#include "coord/level.h"
#include "coord/store/key.h"
#include "coord/watch/watch.h"

enum { TIMER_STEP_MS = 10000 }; /* Timers are rounded up to this, so that many blocks share one. */

/* --- the settings --- */

static const struct field retention_fields[] = {
    FIELD(1, UINT, retention, keep_ms, "keep_ms"),
    FIELD(2, UINT, retention, max_bytes, "max_bytes"),
    FIELD(3, UINT, retention, limit_bytes, "limit_bytes"),
    FIELD(4, UINT, retention, limit_until_ms, "limit_until_ms"),
    FIELD(5, BOOL, retention, deferred, "deferred"),
    FIELD(6, BOOL, retention, limit_keeps_pins, "limit_keeps_pins", .level = 7),
};
static const struct record retention_record = RECORD("retention", retention, retention_fields);

struct retention retention_of(struct apply *apply)
{
    struct retention retention = {.keep_ms = HISTORY_KEEP_MS, .max_bytes = HISTORY_MAX_BYTES};
    struct key key = key_of(KEY_HISTORY);
    row_get(apply, key_slice(&key), &retention_record, &retention);
    if (apply->time_ms >= retention.limit_until_ms) retention.limit_bytes = UINT64_MAX;
    return retention;
}

void retention_store(struct apply *apply, const struct retention *retention)
{
    struct key key = key_of(KEY_HISTORY);
    row_put(apply, key_slice(&key), &retention_record, retention);
}

uint64_t history_bytes(struct rows *rows)
{
    struct event_block oldest, newest;
    if (!event_block_oldest(rows, &oldest) || !event_block_newest(rows, &newest)) return 0;
    return newest.last.total - oldest.last.total;
}

uint64_t history_oldest_ms(struct rows *rows)
{
    struct event_row oldest;
    uint64_t dropped_ms = dropped_time_ms(rows);
    if (dropped_ms || !event_row_from(rows, 0, 0, &oldest)) return dropped_ms;
    /* The row of a reset has the time of the backup, after which the old cluster may have continued. */
    if (!oldest.events.size) event_row_from(rows, oldest.index + 1, 0, &oldest);
    return oldest.time_ms;
}

/* Returns the size above which only a pin keeps a block. */
static uint64_t unpinned_bytes_max(const struct retention *retention)
{
    return retention->limit_keeps_pins ? lesser(retention->max_bytes, retention->limit_bytes)
                                       : retention->max_bytes;
}

/* --- pins --- */

struct pin {
    uint64_t revision, until_ms;
};

/* Finds the first pin at or after `revision`, or the last one before it. */
static bool seek_pin(struct rows *rows, uint64_t revision, bool forward, struct pin *pin)
{
    struct key from = key_numbered(KEY_HISTORY, revision);
    struct slice key, value;
    if (!(forward ? rows_seek : rows_seek_back)(rows, key_slice(&from), &key, &value)) return false;
    key = slice_skip(key, 1);
    return take_u64be(&key, &pin->revision) && take_u64be(&value, &pin->until_ms);
}

static void store_pin(struct rows *rows, uint64_t revision, uint64_t until_ms)
{
    struct key key = key_numbered(KEY_HISTORY, revision);
    rows_set_number(rows, key_slice(&key), until_ms);
}

/* Returns the pin of the lowest revision, and deletes those that have ended. There are only a few. */
static struct pin lowest_pin(struct apply *apply)
{
    struct pin lowest = {.revision = UINT64_MAX}, pin;
    for (uint64_t from = 0; seek_pin(apply->rows, from, true, &pin); from = pin.revision + 1) {
        if (apply->time_ms >= pin.until_ms)
            store_pin(apply->rows, pin.revision, 0);
        else if (!lowest.until_ms)
            lowest = pin;
    }
    return lowest;
}

void retention_pin(struct apply *apply, uint64_t revision)
{
    lowest_pin(apply);
    if (revision >= events_floor(apply->rows) && revision <= apply->index)
        store_pin(apply->rows, revision, apply->time_ms + HISTORY_PIN_MS);
}

bool retention_needs_pin(struct apply *apply, uint64_t revision)
{
    struct retention retention = retention_of(apply);
    struct event_row next = {.time_ms = apply->time_ms};
    struct event_block newest = {0};
    struct pin pin;
    if (event_row_from(apply->rows, revision + 1, 0, &next)) event_block_newest(apply->rows, &newest);
    if (next.time_ms + retention.keep_ms > apply->time_ms + HISTORY_PIN_MS &&
        newest.last.total - next.total + HISTORY_PINNED_BYTES < unpinned_bytes_max(&retention))
        return false;
    return !seek_pin(apply->rows, revision + 1, false, &pin) ||
           pin.until_ms < apply->time_ms + HISTORY_PIN_MS / 2;
}

/* --- dropping --- */

struct rules {
    struct retention retention;
    struct pin pin;
    uint64_t min_bytes;
    bool grace;
};

/* Returns when the block that ends with `last` may be dropped, if `bytes` of the history follow it. */
static uint64_t due_ms(const struct rules *rules, const struct event_row *last, uint64_t bytes)
{
    const struct retention *retention = &rules->retention;
    uint64_t max_bytes = unpinned_bytes_max(retention);
    if (bytes > retention->limit_bytes && !retention->limit_keeps_pins) return 0;
    if (bytes <= rules->min_bytes) return UINT64_MAX;
    if (last->index > rules->pin.revision && bytes <= max_bytes + HISTORY_PINNED_BYTES)
        return rules->pin.until_ms;
    return bytes > max_bytes ? 0 : last->time_ms + retention->keep_ms;
}

static void announce_trim(struct apply *apply, struct event_block *oldest)
{
    if (oldest->last.part || !rule_holds(apply, RULE_LAST_CHANGE_KEPT)) return;
    oldest->last.events = arena_copy(apply->arena, oldest->last.events); /* The callbacks may write. */
    for (size_t i = 0; primitives[i]; i++)
        if (primitives[i]->before_trim)
            primitives[i]->before_trim(apply, oldest->first_index, oldest->last.index);
}

/* Returns when the next block is due, which is 0 if this entry has left one that is due now. */
static uint64_t drop_due(struct apply *apply, const struct rules *rules)
{
    struct event_block oldest, newest;
    struct dropped *dropped = NULL;
    uint64_t first_total = 0, next_ms = UINT64_MAX;
    if (!event_block_newest(apply->rows, &newest)) return next_ms;
    while (event_block_oldest(apply->rows, &oldest)) {
        const struct event_row *last = &oldest.last;
        next_ms = due_ms(rules, last, newest.last.total - last->total);
        if (next_ms <= apply->time_ms)
            next_ms = rules->grace && !last->in_block && event_grace_keeps(apply, last, &newest.last)
                          ? UINT64_MAX
                          : 0;
        if (!first_total) first_total = last->total;
        if (next_ms || last->index == apply->index || last->total - first_total > HISTORY_TRIM_BYTES) break;
        if (!dropped) dropped = dropped_load(apply);
        announce_trim(apply, &oldest);
        event_block_drop(apply, &oldest, dropped);
    }
    if (dropped) dropped_store(apply->rows, dropped);
    return next_ms;
}

void retention_enforce(struct apply *apply, uint64_t min_bytes)
{
    struct pin pin = lowest_pin(apply);
    uint64_t next_ms = drop_due(apply, &(struct rules){retention_of(apply), pin, min_bytes, true});
    if (!next_ms)
        retention_defer(apply);
    else if (next_ms != UINT64_MAX)
        timer_set(apply, (next_ms / TIMER_STEP_MS + 1) * TIMER_STEP_MS, WATCH_CODE, (struct slice){0});
}

void retention_defer(struct apply *apply)
{
    struct retention retention = retention_of(apply);
    if (retention.deferred) return;
    retention.deferred = true;
    retention_store(apply, &retention);
    work_defer(apply, WATCH_CODE, (struct slice){0});
}

void retention_continue(struct apply *apply, uint64_t min_bytes)
{
    struct retention retention = retention_of(apply);
    retention.deferred = false;
    retention_store(apply, &retention);
    retention_enforce(apply, min_bytes);
}

void retention_override(struct apply *apply, uint64_t kept_bytes)
{
    drop_due(apply, &(struct rules){.retention.limit_bytes = kept_bytes, .min_bytes = kept_bytes});
}
