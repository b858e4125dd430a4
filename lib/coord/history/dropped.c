/* The row KEY_DROPPED is a struct dropped up to its last prefix in use, with little-endian numbers. The
 * prefixes are sorted, and none starts with another. A whole path ends with a zero byte, so that it is no
 * prefix of the longer paths. */
#include "coord/history/dropped.h"

#include "base/memory.h"
#include "base/short_keys.h"
#include "coord/history/event_row.h"
#include "coord/store/key.h"

enum {
    PREFIXES_MAX = 256,
    PREFIX_BYTES = 87,
    MERGED_MIN = 12 /* The fewest prefixes that are replaced by their common one. */
};

struct prefix {
    uint64_t revision; /* of the last dropped event with this prefix */
    uint8_t size, bytes[PREFIX_BYTES];
};

struct dropped {
    uint64_t since; /* The summary has the events after this revision. */
    uint64_t time_ms, count;
    struct prefix prefixes[PREFIXES_MAX];
};
enum { HEAD_BYTES = offsetof(struct dropped, prefixes) };
_Static_assert(HEAD_BYTES == 24 && sizeof(struct prefix) == 96, "the row must have no padding");

static const uint8_t row_key[] = {KEY_DROPPED};

static struct slice bytes_of(const struct prefix *prefix)
{
    return slice_of(prefix->bytes, prefix->size);
}

static struct prefix prefix_of(struct slice path, bool whole, uint64_t revision)
{
    struct prefix prefix = {revision, (uint8_t)(path.size < PREFIX_BYTES ? path.size : PREFIX_BYTES), {0}};
    if (prefix.size) memcpy(prefix.bytes, path.data, prefix.size);
    if (whole && prefix.size < PREFIX_BYTES) prefix.size++;
    return prefix;
}

/* Returns 0 if one starts with the other. */
static inline int compare(const struct prefix *a, const struct prefix *b)
{
    size_t size = a->size < b->size ? a->size : b->size;
    return short_key_compare(slice_of(a->bytes, size), slice_of(b->bytes, size));
}

/* --- the row --- */

static bool read_row(struct rows *rows, struct slice *row)
{
    if (!rows_get(rows, slice_of(row_key, 1), row)) return false;
    if (row->size < HEAD_BYTES || row->size > sizeof(struct dropped)) event_row_damaged();
    return true;
}

struct dropped *dropped_load(struct apply *apply)
{
    struct dropped *dropped = memory_resize(NULL, sizeof *dropped);
    memset(dropped, 0, HEAD_BYTES); /* Zeroing the unused prefixes would slow down every trim. */
    struct slice row;
    if (read_row(apply->rows, &row))
        memcpy(dropped, row.data, row.size);
    else
        dropped->since = events_floor(apply->rows);
    if (dropped->count > PREFIXES_MAX) event_row_damaged();
    return dropped;
}

void dropped_store(struct rows *rows, struct dropped *dropped)
{
    rows_put(rows, slice_of(row_key, 1),
             slice_of(dropped, HEAD_BYTES + dropped->count * sizeof(struct prefix)));
    free(dropped);
}

void dropped_reset(struct rows *rows)
{
    rows_delete(rows, slice_of(row_key, 1));
}

uint64_t dropped_time_ms(struct rows *rows)
{
    struct slice row;
    uint64_t time_ms = 0;
    if (read_row(rows, &row)) memcpy(&time_ms, row.data + offsetof(struct dropped, time_ms), sizeof time_ms);
    return time_ms;
}

uint64_t history_floor_for(struct rows *rows, uint64_t revision)
{
    uint64_t floor = events_floor(rows);
    if (revision < floor || !events_lost(rows, revision)) return floor;
    struct key from = key_numbered(KEY_LOST, revision);
    struct slice key, value;
    CHECK(rows_seek(rows, key_slice(&from), &key, &value));
    key = slice_skip(key, 1);
    CHECK(take_u64be(&key, &floor));
    return floor;
}

bool history_is_complete(struct rows *rows, struct slice path, bool prefix, uint64_t since)
{
    struct prefix wanted = prefix_of(path, !prefix, 0), each;
    struct slice row;
    uint64_t known_since;
    if (events_lost(rows, since)) return false;
    if (since >= events_floor(rows)) return true;
    if (!read_row(rows, &row)) return false;
    memcpy(&known_since, row.data, sizeof known_since);
    for (size_t at = HEAD_BYTES; at + sizeof each <= row.size; at += sizeof each) {
        memcpy(&each, row.data + at, sizeof each);
        if (each.revision > since && !compare(&each, &wanted)) return false;
    }
    return since >= known_since;
}

/* --- adding paths --- */

/* Replaces the prefixes in [from, to), which may be none, by one that covers them. */
static void replace(struct dropped *dropped, size_t from, size_t to, struct prefix prefix)
{
    struct prefix *all = dropped->prefixes;
    for (size_t i = from; i < to; i++)
        if (all[i].revision > prefix.revision) prefix.revision = all[i].revision;
    memmove(&all[from + 1], &all[to], (dropped->count - to) * sizeof *all);
    all[from] = prefix;
    dropped->count += from + 1 - to;
}

/* Descends into the largest subtree for as long as that is worth merging. Busy subtrees thus lose their
 * detail first, and the gaps between subtrees, in which idle watches lie, remain. */
static void merge_crowded(struct dropped *dropped)
{
    const struct prefix *all = dropped->prefixes;
    size_t from = 0, to = dropped->count, depth = 0;
    for (;;) {
        size_t largest = from, size = 0;
        while (all[from].bytes[depth] == all[to - 1].bytes[depth]) depth++;
        for (size_t begin = from, end = from; begin < to; begin = end) {
            while (end < to && all[end].bytes[depth] == all[begin].bytes[depth]) end++;
            if (end - begin <= size) continue;
            largest = begin;
            size = end - begin;
        }
        if (size < MERGED_MIN) break;
        from = largest;
        to = largest + size;
    }
    replace(dropped, from, to, prefix_of(slice_of(all[from].bytes, depth), false, 0));
}

void dropped_add(struct dropped *dropped, struct slice path, uint64_t revision, uint64_t time_ms)
{
    struct prefix added = prefix_of(path, true, revision), *all = dropped->prefixes;
    size_t from = 0, to = dropped->count;
    dropped->time_ms = time_ms;
    while (from < to) {
        size_t middle = (from + to) / 2;
        int order = compare(&all[middle], &added);
        if (!order && all[middle].size <= added.size) {
            all[middle].revision = revision;
            return;
        }
        if (order < 0)
            from = middle + 1;
        else
            to = middle;
    }
    /* A path can contain zero bytes, so even a whole one may cover others. */
    while (to < dropped->count && slice_starts_with(bytes_of(&all[to]), bytes_of(&added))) to++;
    replace(dropped, from, to, added);
    if (dropped->count == PREFIXES_MAX) merge_crowded(dropped);
}
