#include "coord/history/event_row.h"

#include "base/check.h"
#include "coord/event_cursor.h"
#include "coord/history/dropped.h"
#include "coord/store/key.h"

enum {
    BLOCK_FORM = 2,
    BLOCK_BYTES = 1250 /* With their headers, three such blocks fill a page of 4 KiB. */
};

static struct slice set_key(struct key *key, uint64_t index, uint64_t part, bool block)
{
    key->size = 0;
    key_byte(key, KEY_EVENT);
    key_number(key, index);
    key_number(key, part);
    if (block) key_byte(key, BLOCK_FORM);
    return key_slice(key);
}

/* --- reading --- */

static inline uint64_t take_number(struct slice *from)
{
    uint64_t number;
    if (!take_varint(from, &number)) event_row_damaged();
    return number;
}

static inline struct slice take_string(struct slice *from)
{
    struct slice bytes;
    if (!take_sized(from, &bytes)) event_row_damaged();
    return bytes;
}

/* Finds the first block that begins at or after (index, part), or the last one that begins before it. */
static bool seek(struct rows *rows, uint64_t index, uint64_t part, bool forward, struct event_block *block)
{
    struct event_row *last = &block->last;
    struct key from;
    struct slice key, value;
    if (!(forward ? rows_seek : rows_seek_back)(rows, set_key(&from, index, part, false), &key, &value))
        return false;
    key = slice_skip(key, 1);
    CHECK(take_u64be(&key, &block->first_index) && take_u64be(&key, &last->part));
    last->in_block = key.size;
    last->total = take_number(&value);
    last->before = take_number(&value);
    last->time_ms = take_number(&value);
    last->index = last->in_block ? take_number(&value) : block->first_index;
    block->total_before = last->in_block ? take_number(&value) : 0;
    last->events = value;
    return true;
}

bool event_block_oldest(struct rows *rows, struct event_block *block)
{
    return seek(rows, 0, 0, true, block);
}

bool event_block_newest(struct rows *rows, struct event_block *block)
{
    return seek(rows, UINT64_MAX, UINT64_MAX, false, block);
}

static bool next_entry(struct slice *rest, struct event_row *row)
{
    if (!rest->size) return false;
    row->before = row->index;
    row->index += take_number(rest);
    row->total += take_number(rest);
    row->time_ms += take_number(rest);
    row->events = take_string(rest);
    return true;
}

/* Reads the first part of a block, and returns the rest for next_entry. */
static struct slice first_entry(const struct event_block *block, struct event_row *row)
{
    struct slice rest = block->last.events;
    *row = block->last;
    if (!row->in_block) return (struct slice){0};
    *row = (struct event_row){.index = block->last.before, .total = block->total_before, .in_block = true};
    if (!next_entry(&rest, row)) event_row_damaged();
    return rest;
}

bool event_row_from(struct rows *rows, uint64_t index, uint64_t part, struct event_row *row)
{
    struct event_block block;
    uint64_t whole = index + (part > 0); /* the first entry of a block that qualifies */
    bool found = part && seek(rows, index, part, true, &block) && block.first_index == index;
    if (!found) found = index && seek(rows, index, part, false, &block) && block.last.index >= whole;
    if (!found && !seek(rows, index, part, true, &block)) return false;
    struct slice rest = first_entry(&block, row);
    while (row->index < whole && next_entry(&rest, row)) continue;
    return true;
}

bool event_row_last(struct rows *rows, uint64_t index, struct event_row *row)
{
    struct event_block block;
    if (!seek(rows, index, UINT64_MAX, false, &block)) return false;
    struct slice rest = first_entry(&block, row);
    for (struct event_row next = *row; next_entry(&rest, &next) && next.index <= index;) *row = next;
    return true;
}

/* --- writing --- */

void event_row_put(struct rows *rows, const struct event_row *row)
{
    struct key key;
    uint8_t room[1024];
    struct buffer value = BUFFER_ON(room);
    buffer_add_varint(&value, row->total);
    buffer_add_varint(&value, row->before);
    buffer_add_varint(&value, row->time_ms);
    buffer_add_slice(&value, row->events);
    rows_put(rows, set_key(&key, row->index, row->part, false), buffer_slice(&value));
    buffer_free(&value);
}

void event_block_append(struct rows *rows, const struct event_block *newest, const struct event_row *row,
                        uint64_t span_max)
{
    if (row->events.size > BLOCK_BYTES) {
        event_row_put(rows, row);
        return;
    }
    const struct event_row *last = &newest->last;
    bool joins = last->in_block && last->events.size + row->events.size <= BLOCK_BYTES &&
                 row->total - newest->total_before <= span_max;
    struct key key;
    uint8_t room[BLOCK_BYTES + 128];
    struct buffer value = BUFFER_ON(room);
    buffer_add_varint(&value, row->total);
    buffer_add_varint(&value, joins ? last->before : last->index);
    buffer_add_varint(&value, row->time_ms);
    buffer_add_varint(&value, row->index);
    buffer_add_varint(&value, joins ? newest->total_before : last->total);
    if (joins) buffer_add_slice(&value, last->events);
    buffer_add_varint(&value, row->index - last->index);
    buffer_add_varint(&value, row->total - last->total);
    buffer_add_varint(&value, row->time_ms - (joins ? last->time_ms : 0));
    buffer_add_varint(&value, row->events.size);
    buffer_add_slice(&value, row->events);
    rows_put(rows, set_key(&key, joins ? newest->first_index : row->index, 0, true), buffer_slice(&value));
    buffer_free(&value);
}

/* --- dropping --- */

/* Most kinds of events keep no other rows, and those are not decoded. */
static void drop_events(struct apply *apply, const struct event_row *row, struct dropped *dropped)
{
    for (struct slice rest = row->events, codes; rest.size;) {
        struct slice encoded = rest;
        if (!take_bytes(&rest, 2, &codes)) event_row_damaged();
        struct slice path = take_string(&rest);
        take_string(&rest);
        if (dropped) dropped_add(dropped, path, row->index, row->time_ms);
        const struct primitive *primitive = primitive_by_code(codes.data[0]);
        if (!primitive || !primitive->event_gone) continue;
        struct event *event = event_decode(apply->arena, &encoded);
        event->revision = row->index;
        primitive->event_gone(apply, event);
    }
}

/* An entry leaves the history with its first part, so the paths of all its parts count as dropped. */
static void note_entry(struct rows *rows, uint64_t index, struct dropped *dropped)
{
    struct event_cursor cursor;
    event_cursor_open(&cursor, rows, (struct event_place){.revision = index});
    while (event_cursor_next(&cursor)) dropped_add(dropped, cursor.event.path, index, cursor.event.time_ms);
}

void event_block_drop(struct apply *apply, const struct event_block *block, struct dropped *dropped)
{
    struct event_block copy = *block;
    struct event_row row;
    struct key key;
    copy.last.events = arena_copy(apply->arena, block->last.events);
    if (dropped && !copy.last.in_block && !copy.last.part) note_entry(apply->rows, copy.first_index, dropped);
    rows_delete(apply->rows, set_key(&key, copy.first_index, copy.last.part, copy.last.in_block));
    struct slice rest = first_entry(&copy, &row);
    do {
        drop_events(apply, &row, row.in_block ? dropped : NULL);
    } while (next_entry(&rest, &row));
}
