#include "coord/calendar/tzif.h"

#include "base/buffer.h"

enum { HEADER_SIZE = 44, TYPE_SIZE = 6 };

/* The counts in a TZif header, in file order. */
struct counts {
    size_t isut, isstd, leap, times, types, chars;
};

/* The 64-bit data block (transition times, the type index of each transition, and the local time types),
 * and the POSIX rule in the footer. */
struct tzif {
    const uint8_t *times, *type_indexes, *types;
    size_t count, type_count;
    struct slice rule;
};

static int64_t number_at(const uint8_t *bytes, size_t size)
{
    uint64_t number = bytes[0] & 0x80 ? UINT64_MAX : 0;
    for (size_t i = 0; i < size; i++) number = number << 8 | bytes[i];
    return (int64_t)number;
}

static bool take_header(struct slice *file, struct counts *counts)
{
    size_t *const all[] = {&counts->isut,  &counts->isstd, &counts->leap,
                           &counts->times, &counts->types, &counts->chars};
    if (file->size < HEADER_SIZE || memcmp(file->data, "TZif", 4) != 0 || file->data[4] < '2') return false;
    for (size_t i = 0; i < 6; i++) {
        *all[i] = (size_t)number_at(file->data + 20 + 4 * i, 4);
        if (*all[i] > 100000) return false;
    }
    *file = slice_skip(*file, HEADER_SIZE);
    return counts->types > 0;
}

static size_t block_size(const struct counts *counts, size_t time_size)
{
    return counts->times * (time_size + 1) + counts->types * TYPE_SIZE + counts->chars +
           counts->leap * (time_size + 4) + counts->isstd + counts->isut;
}

static bool parse(struct slice file, struct tzif *tzif)
{
    struct counts counts;
    if (!take_header(&file, &counts) || block_size(&counts, 4) > file.size) return false;
    file = slice_skip(file, block_size(&counts, 4));
    if (!take_header(&file, &counts) || block_size(&counts, 8) > file.size) return false;
    *tzif = (struct tzif){.times = file.data, .count = counts.times, .type_count = counts.types};
    tzif->type_indexes = tzif->times + 8 * tzif->count;
    tzif->types = tzif->type_indexes + tzif->count;
    for (size_t i = 0; i < tzif->count; i++)
        if (tzif->type_indexes[i] >= tzif->type_count) return false;
    file = slice_skip(file, block_size(&counts, 8));
    if (file.size < 2 || file.data[0] != '\n' || file.data[file.size - 1] != '\n') return false;
    tzif->rule = slice_of(file.data + 1, file.size - 2);
    return true;
}

static int64_t time_at(const struct tzif *tzif, size_t i)
{
    return number_at(tzif->times + 8 * i, 8);
}

/* Returns the UTC offset that applies from transition i on. */
static int64_t offset_at(const struct tzif *tzif, size_t i)
{
    return number_at(tzif->types + (size_t)TYPE_SIZE * (tzif->count ? tzif->type_indexes[i] : 0), 4);
}

/* Returns true if the rule gives the same offset as the file from transition i (or from_s, if that is
 * later) until the file's offset next changes. */
static bool matches_rule(const struct tzif *tzif, size_t i, int64_t from_s, struct zone *rule)
{
    size_t next = i + 1;
    while (next < tzif->count && offset_at(tzif, next) == offset_at(tzif, i)) next++;
    int64_t at_s = time_at(tzif, i) > from_s ? time_at(tzif, i) : from_s;
    return zone_offset(rule, at_s) == offset_at(tzif, i) &&
           (next == tzif->count || zone_next_change(rule, at_s) >= time_at(tzif, next));
}

/* Appends the offset at transition `first`, and then the transitions up to `last`, where the rule takes
 * over. It stops early after ZONE_LISTED_MAX transitions, or at one that is too close to the previous one. */
static void append_transitions(const struct tzif *tzif, size_t first, size_t last, struct buffer *out)
{
    buffer_printf(out, " %lld", (long long)offset_at(tzif, first));
    int64_t before_s = INT64_MIN / 2;
    for (size_t i = first + 1, listed = 0; i <= last && i < tzif->count && listed < ZONE_LISTED_MAX; i++) {
        int64_t at_s = time_at(tzif, i);
        if (offset_at(tzif, i) == offset_at(tzif, i - 1)) continue;
        if (at_s - before_s < ZONE_LISTED_APART_S) return;
        buffer_printf(out, ",%lld=%lld", (long long)at_s, (long long)offset_at(tzif, i));
        before_s = at_s;
        listed++;
    }
}

bool tzif_read(struct slice file, struct slice name, int64_t from_s, struct arena *arena,
               struct slice *stored)
{
    struct tzif tzif;
    struct zone zone;
    struct buffer text = {0};
    if (!parse(file, &tzif) || !zone_parse(tzif.rule, &zone)) return false;
    size_t first = 0, last = tzif.count;
    while (first + 1 < tzif.count && time_at(&tzif, first + 1) <= from_s) first++;
    while (last > first && matches_rule(&tzif, last - 1, from_s, &zone)) last--;
    buffer_printf(&text, "%.*s %.*s", SLICE_ARGS(name), SLICE_ARGS(tzif.rule));
    if (last > first) append_transitions(&tzif, first, last, &text);
    *stored = arena_copy(arena, buffer_slice(&text));
    buffer_free(&text);
    return zone_of(*stored, &zone);
}
