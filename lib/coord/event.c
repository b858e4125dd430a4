#include "coord/event.h"

#include "base/check.h"
#include "coord/budget.h"
#include "coord/history/dropped.h"
#include "coord/history/event_row.h"
#include "coord/history/retention.h"
#include "coord/store/key.h"
#include "coord/level.h"

enum { TRIM_BYTES = 4096, TRIM_STEPS = 512, BLOCKS_MIN = 8 };

void event_row_damaged(void)
{
    fatal("the state is damaged: a record of the event history cannot be decoded; restore this node from the "
          "others");
}

/* --- telling --- */

void event_add(struct apply *apply, const struct primitive *primitive, uint8_t kind, struct slice path,
               const void *data, uint64_t extra_bytes)
{
    const struct event_kind *told = NULL;
    for (size_t i = 0; !told && i < primitive->event_count; i++)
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
    for (struct event *event = events; event; event = event->link.next) {
        if (!event->primitive->event_read) continue;
        event->primitive->event_read(rows, arena, event);
        if (event->shape) event->data = record_copy(event->shape, event->data, arena, NULL, NULL);
    }
}

struct event *events_next(struct rows *rows, struct arena *arena, uint64_t after)
{
    struct event_row row;
    struct event_chain events = {0};
    if (after == UINT64_MAX || !event_row_from(rows, after + 1, 0, &row)) return NULL;
    for (uint64_t index = row.index; row.index == index;) {
        decode(arena, &row, &events);
        if (row.in_block || !event_row_from(rows, index, row.part + 1, &row)) break;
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

void events_deferred(struct apply *apply, struct slice tag)
{
    (void)tag;
    if (rule_holds(apply, RULE_HISTORY_BLOCKS))
        retention_continue(apply, EVENT_BYTES_KEPT);
    else
        history_trim_below_6(apply, EVENT_BYTES_KEPT, UINT32_MAX);
}

void events_keep(struct apply *apply)
{
    if (!apply->events.first) return;
    bool blocks = rule_holds(apply, RULE_HISTORY_BLOCKS);
    uint64_t kept = EVENT_BYTES_KEPT,
             span = kept / BLOCKS_MIN < EVENT_ROW_BYTES ? kept / BLOCKS_MIN : EVENT_ROW_BYTES;
    struct event_block newest = {0};
    uint8_t room[1024];
    struct buffer events = BUFFER_ON(room);
    uint64_t extra_bytes = 0;
    event_block_newest(apply->rows, &newest);
    struct event_row row = {.index = apply->index,
                            .total = newest.last.total,
                            .before = newest.last.index,
                            .time_ms = apply->time_ms};
    for (const struct event *event = apply->events.first; event; event = event->link.next) {
        size_t before = events.size;
        encode(event, apply->level, &events);
        row.total += events.size - before + event->extra_bytes;
        extra_bytes += event->extra_bytes;
        if (event->link.next && events.size + extra_bytes < EVENT_ROW_BYTES) continue;
        row.events = buffer_slice(&events);
        if (blocks && !row.part && !event->link.next)
            event_block_append(apply->rows, &newest, &row, span);
        else
            event_row_put(apply->rows, &row);
        row.part++;
        row.before = apply->index; /* whoever lacks a part lacks the entry */
        events.size = 0;
        extra_bytes = 0;
    }
    buffer_free(&events);
    uint64_t step = blocks && kept / TRIM_STEPS > TRIM_BYTES ? kept / TRIM_STEPS : TRIM_BYTES;
    uint64_t due = row.total / step - newest.last.total / step;
    if (due && blocks)
        retention_enforce(apply, kept);
    else if (due)
        history_trim_below_6(apply, kept, due * TRIM_BYTES);
}

void events_mark_lost(struct apply *apply, uint64_t last)
{
    struct key lost = key_numbered(KEY_LOST, apply->index);
    rows_set_number(apply->rows, key_slice(&lost), last);
}

void events_reset(struct apply *apply, uint64_t last)
{
    struct event_row row, newest = {0};
    events_mark_lost(apply, last);
    event_row_last(apply->rows, UINT64_MAX, &newest);
    dropped_reset(apply->rows);
    for (struct event_block oldest; event_block_oldest(apply->rows, &oldest);) {
        event_block_drop(apply, &oldest, NULL);
        arena_reset(apply->arena);
    }
    row = (struct event_row){
        .index = apply->index, .total = newest.total + 1, .before = apply->index, .time_ms = apply->time_ms};
    event_row_put(apply->rows, &row);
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
        struct arena mark = *arena;
        decode(arena, &row, &events);
        CHECK(events.first || row.before == row.index);
        arena_rewind(arena, mark);
        last = row;
        first = false;
    }
}
