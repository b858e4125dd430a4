/* See event_copy.h. */
#include "coord/history/event_copy.h"

#include "coord/store/key.h"

/* The history is also trimmed to free a full disk, so a copy must be small. It contains no values. */
enum { COPY_BYTES_MAX = 256 * 1024, PART_BYTES = 64 };

static struct slice part_key(struct key *key, uint64_t revision, uint64_t part)
{
    *key = key_numbered(KEY_DROPPED, revision);
    key_number(key, part);
    return key_slice(key);
}

static bool read_original(struct rows *rows, uint64_t revision, uint64_t part, struct event_row *row)
{
    return event_row_from(rows, revision, part, row) && row->index == revision && row->part == part;
}

bool event_copy_store(struct rows *rows, uint64_t revision)
{
    struct event_row row;
    size_t bytes = 0;
    for (uint64_t part = 0; read_original(rows, revision, part, &row); part++) {
        bytes += PART_BYTES + row.events.size;
        if (bytes > COPY_BYTES_MAX) return false;
    }
    for (uint64_t part = 0; read_original(rows, revision, part, &row); part++) {
        struct key key;
        struct buffer value = {0};
        buffer_add_varint(&value, row.time_ms);
        buffer_add_slice(&value, row.events);
        rows_put(rows, part_key(&key, revision, part), buffer_slice(&value));
        buffer_free(&value);
    }
    return true;
}

bool event_copy_read(struct rows *rows, uint64_t revision, uint64_t part, struct event_row *row)
{
    struct key key;
    *row = (struct event_row){.index = revision, .part = part};
    if (!rows_get(rows, part_key(&key, revision, part), &row->events)) return false;
    if (!take_varint(&row->events, &row->time_ms)) event_row_damaged();
    return true;
}

void event_copy_delete(struct rows *rows, uint64_t revision)
{
    struct key key;
    uint64_t part = 0;
    while (rows_delete(rows, part_key(&key, revision, part))) part++;
}
