#include "coord/event_cursor.h"

#include "base/check.h"
#include "coord/history/event_copy.h"
#include "coord/operation.h"

static void begin(struct event_cursor *cursor, struct rows *rows, const struct event_row *row)
{
    *cursor = (struct event_cursor){.event = {.revision = row->index, .time_ms = row->time_ms},
                                    .rows = rows,
                                    .next = {.revision = row->index, .part = row->part},
                                    .part = row->events,
                                    .whole = row->in_block};
}

void event_cursor_open(struct event_cursor *cursor, struct rows *rows, struct event_place place)
{
    struct event_row row;
    bool is_copy = !event_row_from(rows, place.revision, place.part, &row) || row.index != place.revision ||
                   row.part != place.part;
    if (is_copy) CHECK(event_copy_read(rows, place.revision, place.part, &row));
    CHECK(place.offset <= row.events.size);
    begin(cursor, rows, &row);
    cursor->is_copy = is_copy;
    cursor->next = place;
}

bool event_cursor_after(struct event_cursor *cursor, struct rows *rows, uint64_t after)
{
    struct event_row row;
    if (after == UINT64_MAX || !event_row_from(rows, after + 1, 0, &row)) return false;
    begin(cursor, rows, &row);
    return true;
}

static bool next_part(struct event_cursor *cursor)
{
    struct event_row row;
    if (cursor->whole ||
        !(cursor->is_copy ? event_copy_read : event_row_from)(cursor->rows, cursor->next.revision,
                                                              cursor->next.part + 1, &row) ||
        row.index != cursor->next.revision)
        return false;
    cursor->part = row.events;
    cursor->next.part = row.part;
    cursor->next.offset = 0;
    return true;
}

static void set_kind(struct event *event, uint8_t primitive, uint8_t kind)
{
    if (event->kind && event->primitive->code == primitive && event->kind->code == kind) return;
    event->primitive = primitive_by_code(primitive);
    event->kind = NULL;
    for (size_t i = 0; event->primitive && i < event->primitive->event_count; i++)
        if (event->primitive->events[i].code == kind) event->kind = &event->primitive->events[i];
    if (!event->kind) event_row_damaged();
}

bool event_cursor_next(struct event_cursor *cursor)
{
    if (cursor->next.offset == cursor->part.size && !next_part(cursor)) return false;
    struct slice rest = slice_skip(cursor->part, cursor->next.offset), codes, record;
    if (!take_bytes(&rest, 2, &codes) || !take_sized(&rest, &cursor->event.path) ||
        !take_sized(&rest, &record))
        event_row_damaged();
    set_kind(&cursor->event, codes.data[0], codes.data[1]);
    cursor->place = cursor->next;
    cursor->next.offset = cursor->part.size - rest.size;
    cursor->next.ordinal++;
    return true;
}

struct event *event_cursor_load(const struct event_cursor *cursor, struct arena *arena)
{
    struct slice from = slice_skip(cursor->part, cursor->place.offset);
    struct event *event = event_decode(arena, &from);
    struct event_cursor *later = arena_alloc(arena, sizeof *later);
    *later = *cursor;
    event->revision = cursor->event.revision;
    event->time_ms = cursor->event.time_ms;
    event->cursor = later;
    return event;
}
