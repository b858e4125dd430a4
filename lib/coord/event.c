#include "coord/event.h"

#include "base/check.h"
#include "coord/budget.h"
#include "coord/event_row.h"
#include "coord/store/key.h"
#include "coord/level.h"
#include "coord/watch/watch.h"

/* Whenever so many bytes have come, as many may go: no row is smaller than TRIM_BYTES_A_ROW. One entry trims
 * TRIM_SLICE bytes and a row at most, some milliseconds; what one large change made too much is deferred.
 * At level 1 it was TRIM_MOST, and the rest went with later changes. */
enum {
    TRIM_BYTES = 4096,
    TRIM_BYTES_A_ROW = 8,
    TRIM_SLICE = 1024 * 1024,
    TRIM_MOST = 16 * 1024 * 1024,
    ROW_BYTES = 256 * 1024
};

static struct key event_key(uint64_t index, uint64_t part)
{
    struct key key = key_numbered(KEY_EVENT, index);
    key_number(&key, part);
    return key;
}

void event_row_damaged(void)
{
    fatal("the state is damaged: a record of the event history cannot be decoded; restore this node from the "
          "others");
}

static void read_row(struct slice key, struct slice value, struct event_row *row)
{
    key = slice_skip(key, 1);
    CHECK(take_u64be(&key, &row->index) && take_u64be(&key, &row->part));
    row->events = value;
    if (!take_varint(&row->events, &row->total) || !take_varint(&row->events, &row->before) ||
        !take_varint(&row->events, &row->time_ms))
        event_row_damaged();
}

/* The row at (index, part) or after it. */
bool event_row_from(struct rows *rows, uint64_t index, uint64_t part, struct event_row *row)
{
    struct key from = event_key(index, part);
    struct slice key, value;
    if (!rows_seek(rows, key_slice(&from), &key, &value)) return false;
    read_row(key, value, row);
    return true;
}

bool event_row_last(struct rows *rows, uint64_t index, struct event_row *row)
{
    struct key end = event_key(index, UINT64_MAX);
    struct slice key, value;
    if (!rows_seek_back(rows, key_slice(&end), &key, &value)) return false;
    read_row(key, value, row);
    return true;
}

/* --- telling --- */

void event_add(struct apply *apply, const struct primitive *primitive, uint8_t kind, struct slice path,
               const void *data, uint64_t extra_bytes)
{
    const struct event_kind *told = NULL;
    for (size_t i = 0; i < primitive->event_count; i++)
        if (primitive->events[i].code == kind) told = &primitive->events[i];
    CHECK(told && path.size && path.size <= EVENT_PATH_MAX);
    budget_move(apply, MOVED_EVENT + path.size);
    struct event *event = arena_alloc(apply->arena, sizeof *event);
    *event = (struct event){.revision = apply->index,
                            .time_ms = apply->time_ms,
                            .primitive = primitive,
                            .kind = told,
                            .path = arena_copy(apply->arena, path),
                            .shape = told->kept,
                            .data = data,
                            .extra_bytes = extra_bytes};
    CHAIN_APPEND(&apply->events, event, link);
}

static void encode(const struct event *event, uint64_t level, struct buffer *out)
{
    buffer_add_byte(out, event->primitive->code);
    buffer_add_byte(out, event->kind->code);
    buffer_add_sized(out, event->path);
    record_encode_sized(event->kind->kept, event->data, level, out);
}

/* --- reading --- */

struct event *event_decode(struct arena *arena, struct slice *from)
{
    struct event *event = arena_alloc(arena, sizeof *event);
    struct slice codes, record;
    if (!take_bytes(from, 2, &codes) || !take_sized(from, &event->path) || !take_sized(from, &record))
        event_row_damaged();
    event->primitive = primitive_by_code(codes.data[0]);
    for (size_t i = 0; event->primitive && i < event->primitive->event_count; i++)
        if (event->primitive->events[i].code == codes.data[1]) event->kind = &event->primitive->events[i];
    if (!event->kind) event_row_damaged();
    void *data = arena_alloc(arena, event->kind->kept->size);
    if (!record_decode(event->kind->kept, data, record, arena)) event_row_damaged();
    event->shape = event->kind->kept;
    event->data = data;
    return event;
}

static void decode(struct arena *arena, const struct event_row *row, struct event_chain *events)
{
    struct slice from = arena_copy(arena, row->events);
    while (from.size) {
        struct event *event = event_decode(arena, &from);
        event->revision = row->index;
        event->time_ms = row->time_ms;
        CHAIN_APPEND(events, event, link);
    }
}

void events_complete(struct rows *rows, struct arena *arena, struct event *events)
{
    for (struct event *event = events; event; event = event->link.next)
        if (event->primitive->event_read) event->primitive->event_read(rows, arena, event);
}

struct event *events_next(struct rows *rows, struct arena *arena, uint64_t after)
{
    struct event_row row;
    struct event_chain events = {0};
    if (after == UINT64_MAX || !event_row_from(rows, after + 1, 0, &row)) return NULL;
    for (uint64_t index = row.index; row.index == index;) {
        decode(arena, &row, &events);
        if (!event_row_from(rows, index, row.part + 1, &row)) break;
    }
    events_complete(rows, arena, events.first);
    return events.first;
}

uint64_t events_floor(struct rows *rows)
{
    struct event_row row;
    return event_row_from(rows, 0, 0, &row) ? row.before : 0;
}

/* --- keeping --- */

/* Most kinds of events leave nothing to clear away: those are not decoded. */
static bool leaves_something(struct slice events)
{
    struct slice codes, skipped;
    while (events.size) {
        if (!take_bytes(&events, 2, &codes) || !take_sized(&events, &skipped) ||
            !take_sized(&events, &skipped))
            event_row_damaged();
        const struct primitive *primitive = primitive_by_code(codes.data[0]);
        if (primitive && primitive->event_gone) return true;
    }
    return false;
}

void event_row_drop(struct apply *apply, const struct event_row *row)
{
    struct event_chain events = {0};
    if (leaves_something(row->events)) decode(apply->arena, row, &events);
    struct key key = event_key(row->index, row->part);
    rows_delete(apply->rows, key_slice(&key));
    CHAIN_EACH (event, &events, link)
        if (event->primitive->event_gone) event->primitive->event_gone(apply, event);
}

/* True when there is still too much, and enough was trimmed for one entry. Of the newest entry with events
 * only a later one trims, and leaves its last part: it may be larger than all that is kept, when many values
 * were deleted. */
static bool trim(struct apply *apply, const struct event_row *newest, uint64_t rows_max)
{
    bool budget = rule_holds(apply, RULE_HISTORY_TRIM_DEFERRED),
         later = budget && newest->index < apply->index;
    uint64_t most = budget ? TRIM_SLICE : TRIM_MOST, first_total = 0, previous_total = 0;
    struct event_row row;
    while (rows_max-- && event_row_from(apply->rows, 0, 0, &row)) {
        if (newest->total - row.total <= EVENT_BYTES_KEPT) return false;
        if (row.index == newest->index && !later) return budget;
        bool may_continue = row.total - previous_total >= ROW_BYTES; /* A smaller row ends its revision. */
        if (may_continue && event_grace_keeps(apply, &row, newest)) return false;
        previous_total = row.total;
        if (!first_total) first_total = row.total;
        if (row.total - first_total > most) return true;
        event_row_drop(apply, &row);
    }
    return false;
}

static void go_on_later(struct apply *apply)
{
    if (rule_holds(apply, RULE_HISTORY_TRIM_DEFERRED)) work_defer(apply, WATCH_CODE, slice_of(NULL, 0));
}

void events_deferred(struct apply *apply, struct slice tag)
{
    struct event_row newest;
    (void)tag;
    if (event_row_last(apply->rows, UINT64_MAX, &newest) && trim(apply, &newest, UINT64_MAX))
        go_on_later(apply);
}

static void put_row(struct apply *apply, const struct event_row *row, struct slice events)
{
    struct key key = event_key(row->index, row->part);
    uint8_t room[1024];
    struct buffer value = BUFFER_ON(room);
    buffer_add_varint(&value, row->total);
    buffer_add_varint(&value, row->before);
    buffer_add_varint(&value, row->time_ms);
    buffer_add_slice(&value, events);
    rows_put(apply->rows, key_slice(&key), buffer_slice(&value));
    buffer_free(&value);
}

void events_keep(struct apply *apply)
{
    if (!apply->events.first) return;
    struct event_row row, newest = {0};
    uint8_t room[1024];
    struct buffer events = BUFFER_ON(room);
    uint64_t extra_bytes = 0;
    event_row_last(apply->rows, UINT64_MAX, &newest);
    row = (struct event_row){
        .index = apply->index, .total = newest.total, .before = newest.index, .time_ms = apply->time_ms};
    for (const struct event *event = apply->events.first; event; event = event->link.next) {
        size_t before = events.size;
        encode(event, apply->level, &events);
        row.total += events.size - before + event->extra_bytes;
        extra_bytes += event->extra_bytes;
        if (event->link.next && events.size + extra_bytes < ROW_BYTES) continue;
        put_row(apply, &row, buffer_slice(&events));
        row.part++;
        row.before = apply->index; /* whoever lacks a part lacks the entry */
        events.size = 0;
        extra_bytes = 0;
    }
    buffer_free(&events);
    uint64_t due = row.total / TRIM_BYTES - newest.total / TRIM_BYTES;
    if (due && trim(apply, &row, due * (TRIM_BYTES / TRIM_BYTES_A_ROW))) go_on_later(apply);
}

void events_reset(struct apply *apply, uint64_t last)
{
    struct event_row row, newest = {0};
    struct key lost = key_numbered(KEY_LOST, apply->index);
    rows_set_number(apply->rows, key_slice(&lost), last);
    event_row_last(apply->rows, UINT64_MAX, &newest);
    while (event_row_from(apply->rows, 0, 0, &row)) {
        event_row_drop(apply, &row);
        arena_reset(apply->arena);
    }
    row = (struct event_row){
        .index = apply->index, .total = newest.total + 1, .before = apply->index, .time_ms = apply->time_ms};
    put_row(apply, &row, (struct slice){0});
}

uint64_t events_last_before(struct rows *rows, uint64_t index)
{
    struct key lost = key_numbered(KEY_LOST, index);
    return rows_number(rows, key_slice(&lost));
}

bool events_lost(struct rows *rows, uint64_t revision)
{
    struct key from = key_of(KEY_LOST);
    struct slice key, value;
    uint64_t last;
    key_number(&from, revision + 2); /* nobody gave the one before a cluster's first */
    return revision < UINT64_MAX - 1 && rows_seek(rows, key_slice(&from), &key, &value) &&
           take_u64be(&value, &last) && revision > last;
}

void events_check(struct rows *rows, struct arena *arena)
{
    struct event_row row, last = {0};
    bool first = true;
    while (event_row_from(rows, last.index, first ? 0 : last.part + 1, &row)) {
        CHECK(row.total > last.total && row.before <= row.index);
        if (!first) CHECK(row.before == last.index && (row.index > last.index || row.part == last.part + 1));
        struct event_chain events = {0};
        decode(arena, &row, &events);
        CHECK(events.first || row.before == row.index);
        last = row;
        first = false;
    }
}
