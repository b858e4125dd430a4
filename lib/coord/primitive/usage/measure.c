/* Ranges of paths, and the totals of the objects in them. */
#include "coord/primitive/usage/usage.h"

#include "coord/access/access.h"
#include "coord/budget.h"
#include "coord/lease/lease_dormant.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/task_usage.h"
#include "coord/thresholds.h"

#include <stdlib.h>

/* --- ranges --- */

static struct slice followed_by(struct arena *arena, struct slice path, uint8_t byte)
{
    uint8_t *bytes = memcpy(arena_alloc(arena, path.size + 1), path.data, path.size);
    bytes[path.size] = byte;
    return slice_of(bytes, path.size + 1);
}

struct path_range range_of_path(struct arena *arena, struct slice path)
{
    return (struct path_range){path, followed_by(arena, path, 0)};
}

struct path_range range_of_prefix(struct arena *arena, struct slice prefix)
{
    size_t last = prefix.size - 1;
    while (prefix.data[last] == 0xff) last--;
    return (struct path_range){
        prefix, followed_by(arena, slice_of(prefix.data, last), (uint8_t)(prefix.data[last] + 1))};
}

struct path_range range_intersection(struct path_range a, struct path_range b)
{
    return (struct path_range){slice_compare(a.from, b.from) > 0 ? a.from : b.from,
                               slice_compare(a.to, b.to) < 0 ? a.to : b.to};
}

size_t ranges_of_rule(struct arena *arena, struct slice rule, struct path_range ranges[2])
{
    if (slice_is(rule, "*")) rule = SLICE("/");
    if (!slice_starts_with(rule, SLICE("/"))) return 0;
    uint8_t last = rule.data[rule.size - 1];
    if (last == '*' || last == '/') {
        ranges[0] = range_of_prefix(arena, slice_of(rule.data, rule.size - (last == '*')));
        return 1;
    }
    ranges[0] = range_of_prefix(arena, followed_by(arena, rule, '/'));
    ranges[1] = range_of_path(arena, rule);
    return 2;
}

static int by_start(const void *a, const void *b)
{
    return slice_compare(((const struct path_range *)a)->from, ((const struct path_range *)b)->from);
}

void ranges_sort(struct path_range *ranges, size_t count)
{
    if (count) qsort(ranges, count, sizeof *ranges, by_start);
}

/* --- the rows of a range --- */

enum { QUEUE_WEIGHT = 2, BYTES_PER_LOOK = 4096 };

/* The part of a range that is in one space, without the parent path. */
struct names {
    struct slice from, to;
    bool endless;
};

/* A bound that is longer than every name selects the same names if it is shortened. */
static struct slice bound_of(struct slice parent, struct slice path)
{
    struct slice name = slice_skip(path, parent.size);
    return slice_of(name.data, name.size > KV_KEY_MAX ? KV_KEY_MAX + 1 : name.size);
}

static bool names_of(const struct storage_space *space, bool level_6, struct path_range range,
                     struct names *names)
{
    struct slice parent = slice_text(space->parent);
    bool begins_inside = slice_starts_with(range.from, parent);
    if ((level_6 && !space->counts_itself) || range_is_empty(range) || slice_compare(range.to, parent) <= 0 ||
        (!begins_inside && slice_compare(range.from, parent) > 0))
        return false;
    names->endless = !slice_starts_with(range.to, parent);
    names->from = bound_of(parent, begins_inside ? range.from : parent);
    names->to = bound_of(parent, names->endless ? parent : range.to);
    return true;
}

/* Znodes are the last space. A check of the invariants has no level, and visits all spaces. */
bool usage_has_space(const struct apply *apply, const struct storage_space *space)
{
    return space->parent &&
           (space->kind != KEY_ZNODE || !apply->level || rule_holds(apply, RULE_ZNODE_PATHS));
}

bool range_has_storage(struct apply *apply, struct path_range range)
{
    struct names names;
    for (const struct storage_space *space = storage_spaces; usage_has_space(apply, space); space++)
        if (names_of(space, !rule_holds(apply, RULE_OBJECTS_COUNTED), range, &names) &&
            (!space->numbered || (!names.from.size && names.endless)))
            return true;
    return false;
}

/* Merges the kinds of rows of a space in name order. */
struct scan {
    struct apply *apply;
    const struct storage_space *space;
    struct names names;
    size_t count;
    struct cursor {
        struct long_key next;
        struct slice name, key, row;
        bool valid;
    } cursors[1 + SPACE_PARTS_MAX];
};

static void advance(const struct scan *scan, struct cursor *cursor)
{
    budget_spend(scan->apply, 1);
    cursor->valid = rows_next_long(scan->apply->rows, &cursor->next, 1, &cursor->key, &cursor->row);
    if (!cursor->valid) return;
    cursor->name = storage_row_name(scan->space, cursor->key);
    cursor->valid = scan->names.endless || slice_compare(cursor->name, scan->names.to) < 0;
}

/* The scan must begin after the parts of the name before a zero byte, and after the row without a name. */
static void add_cursor(struct scan *scan, uint8_t kind)
{
    struct cursor *cursor = &scan->cursors[scan->count++];
    struct slice name = storage_row_name(scan->space, long_key_with(&cursor->next, kind, scan->names.from));
    cursor->next.size = 1 + name.size;
    if (name.size < scan->names.from.size)
        long_key_byte(&cursor->next, 1);
    else if (!name.size)
        long_key_byte(&cursor->next, 0);
    advance(scan, cursor);
}

static void scan_begin(struct scan *scan, struct apply *apply, const struct storage_space *space,
                       struct names names)
{
    scan->apply = apply;
    scan->space = space;
    scan->names = names;
    scan->count = 0;
    if (space->kind) add_cursor(scan, space->kind);
    for (size_t i = 0; i < SPACE_PARTS_MAX && space->parts[i]; i++) add_cursor(scan, space->parts[i]);
}

/* Returns NULL at the end. */
static struct cursor *scan_current(struct scan *scan)
{
    struct cursor *first = NULL;
    for (struct cursor *each = scan->cursors; each < scan->cursors + scan->count; each++)
        if (each->valid && (!first || slice_compare(each->name, first->name) < 0)) first = each;
    return first;
}

struct slice usage_first_path(struct apply *apply, struct path_range range)
{
    for (const struct storage_space *space = storage_spaces; usage_has_space(apply, space); space++) {
        struct names names;
        struct scan scan;
        if (!names_of(space, !rule_holds(apply, RULE_OBJECTS_COUNTED), range, &names)) continue;
        scan_begin(&scan, apply, space, names);
        const struct cursor *first = scan_current(&scan);
        if (first) return access_path(apply->arena, space->parent, first->name);
    }
    return (struct slice){0};
}

/* --- totals --- */

static void tally_queue(struct apply *apply, struct slice name, struct tally *tally)
{
    struct queue queue;
    queue_load(&queue, apply, name);
    budget_spend(apply, QUEUE_WEIGHT);
    tally->count += queue_count(&queue.row);
    tally->bytes += task_usage_saved_bytes(&queue, tally->level_6);
    if (!tally->level_6) tally->evictable += queue.saved_evictable;
    if (!tally->level_6) tally->retained += queue.saved_retained;
    tally->inspected += QUEUE_WEIGHT;
}

/* Adds all rows of the object at the cursor, and moves the scan past them. */
static void tally_object(struct scan *scan, struct cursor *cursor, struct tally *tally)
{
    struct long_key name;
    uint64_t bytes = 0;
    long_key_set(&name, cursor->name);
    for (; cursor && slice_equal(cursor->name, long_key_slice(&name)); cursor = scan_current(scan)) {
        if (scan->space->kind == KEY_KEY) {
            kv_tally_row(cursor->name, cursor->row, tally);
        } else if (scan->space->kind == KEY_QUEUE) {
            tally_queue(scan->apply, cursor->name, tally);
        } else {
            bytes += storage_row_bytes(scan->space, cursor->key, cursor->row);
            tally->inspected += 1 + cursor->row.size / BYTES_PER_LOOK;
        }
        advance(scan, cursor);
    }
    tally->bytes += bytes;
    if (!scan->space->is_data) tally->objects += bytes;
    /* The row of a dormant lease has a different name than its on_expire actions, and is counted separately. */
    struct slice id = long_key_slice(&name);
    uint64_t lease = 0;
    if (scan->space->kind == KEY_LEASE) take_u64be(&id, &lease);
    tally->count += bytes > 0 && !(lease && lease_is_dormant(scan->apply->rows, lease));
}

/* Keys are inspected one by one only in a store that is too small for an index, or that is still building it. */
struct slice usage_measure(struct apply *apply, struct path_range range, struct tally *tally)
{
    if (tally->inspected++ >= thresholds.usage_rows) return range.from;
    for (const struct storage_space *space = storage_spaces; usage_has_space(apply, space); space++) {
        struct names names;
        struct scan scan;
        if (!names_of(space, tally->level_6, range, &names)) continue;
        if (space->kind == KEY_KEY && kv_tally(apply, names.from, names.endless ? NULL : &names.to, tally))
            continue;
        scan_begin(&scan, apply, space, names);
        for (struct cursor *cursor; (cursor = scan_current(&scan));) {
            if (tally->inspected >= thresholds.usage_rows)
                return access_path(apply->arena, space->parent, cursor->name);
            tally_object(&scan, cursor, tally);
        }
    }
    return range.to;
}
