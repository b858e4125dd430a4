/* An outline divides a revision into blocks of events, and records the lowest and the highest path of each block.
 * A watcher reads only the blocks that can have its events. The events of a large revision are mostly in the order
 * of their paths, so a watcher of a few keys reads one or two blocks. */
#include "coordd/watch/watch_outline.h"

#include "base/memory.h"

enum { BLOCK_EVENTS = PART_EVENTS, CHOICES_PER_BLOCK = 4 };

struct block {
    struct event_place first;
    struct slice lowest, highest;
};

struct outline {
    uint64_t revision;
    size_t watchers;
    struct arena arena; /* for the paths and the choices */
    struct buffer blocks;
    size_t block_count;
    struct choice *choices;
};

/* --- the life of an outline --- */

static void add_block(struct outline *outline, struct block block)
{
    block.lowest = arena_copy(&outline->arena, block.lowest);
    block.highest = arena_copy(&outline->arena, block.highest);
    buffer_add(&outline->blocks, &block, sizeof block);
    outline->block_count++;
}

static struct outline *outline_new(struct rows *rows, uint64_t revision)
{
    struct outline *outline = memory_new(sizeof *outline);
    struct event_cursor cursor;
    outline->revision = revision;
    event_cursor_open(&cursor, rows, (struct event_place){.revision = revision});
    for (bool more = event_cursor_next(&cursor); more;) {
        struct block block = {cursor.place, cursor.event.path, cursor.event.path};
        while ((more = event_cursor_next(&cursor)) && cursor.place.ordinal % BLOCK_EVENTS) {
            if (slice_compare(cursor.event.path, block.highest) > 0)
                block.highest = cursor.event.path;
            else if (slice_compare(cursor.event.path, block.lowest) < 0)
                block.lowest = cursor.event.path;
        }
        add_block(outline, block);
    }
    outline->choices =
        arena_alloc(&outline->arena, CHOICES_PER_BLOCK * outline->block_count * sizeof *outline->choices);
    return outline;
}

struct outline *outline_hold(struct watches *watches, uint64_t revision)
{
    struct outline *outline = map_get(&watches->outlines, revision);
    if (!outline) {
        outline = outline_new(watches->view.rows, revision);
        map_put(&watches->outlines, revision, outline);
    }
    outline->watchers++;
    return outline;
}

void outline_release(struct watches *watches, struct outline *outline)
{
    if (!outline || --outline->watchers) return;
    map_remove(&watches->outlines, outline->revision);
    arena_free(&outline->arena);
    buffer_free(&outline->blocks);
    free(outline);
}

struct choice *outline_choice(struct outline *outline, const struct topic *topic, size_t ordinal)
{
    uint64_t hash = (topic->serial << 32 ^ ordinal) * 0x9e3779b97f4a7c15u >> 32;
    return &outline->choices[hash % (CHOICES_PER_BLOCK * outline->block_count)];
}

/* --- finding the events of a topic --- */

/* Returns true if the topic has a path in [lowest, highest]. */
static bool overlaps(const struct topic *topic, struct slice lowest, struct slice highest)
{
    if (topic->range.to.size)
        return slice_compare(highest, topic->range.from) >= 0 && slice_compare(lowest, topic->range.to) < 0;
    return slice_compare(highest, topic->path) >= 0 &&
           (slice_compare(lowest, topic->path) <= 0 ||
            (topic->prefix && slice_starts_with(lowest, topic->path)));
}

/* Returns the first block that can have an event of the topic at or after this ordinal, or NULL. */
static const struct block *find_block(const struct outline *outline, const struct topic *topic,
                                      size_t ordinal)
{
    const struct block *blocks = (const void *)outline->blocks.data;
    for (size_t i = ordinal / BLOCK_EVENTS; i < outline->block_count; i++)
        if (overlaps(topic, blocks[i].lowest, blocks[i].highest)) return &blocks[i];
    return NULL;
}

bool outline_next(const struct outline *outline, const struct topic *topic, struct event_cursor *cursor)
{
    for (;;) {
        if (cursor->next.ordinal % BLOCK_EVENTS == 0) {
            const struct block *block = find_block(outline, topic, cursor->next.ordinal);
            if (!block) return false;
            if (block->first.ordinal != cursor->next.ordinal)
                event_cursor_open(cursor, cursor->rows, block->first);
        }
        if (!event_cursor_next(cursor)) return false;
        if (overlaps(topic, cursor->event.path, cursor->event.path) && topic_wants(topic, &cursor->event))
            return true;
    }
}

bool outline_seek(const struct outline *outline, const struct topic *topic, struct rows *rows,
                  struct event_place place, size_t ordinal, struct event_cursor *cursor)
{
    const struct block *block = find_block(outline, topic, ordinal);
    if (!block) return false;
    event_cursor_open(cursor, rows, place.ordinal > block->first.ordinal ? place : block->first);
    while (outline_next(outline, topic, cursor))
        if (cursor->place.ordinal >= ordinal) return true;
    return false;
}
