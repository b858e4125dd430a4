/* Parses the time zones that users enter, and looks up names in the built-in table. */
#include "coord/codec/time_text.h"
#include "coord/calendar/zone.h"

#include <stdio.h>

/* --- the built-in table --- */

/* Searches the space-separated `names` for `name`, ignoring case. Returns the match or NULL. */
static const char *name_in(const char *names, struct slice name)
{
    for (const char *at = names + 1; *at;) {
        size_t size = strcspn(at, " ");
        bool same = size == name.size;
        for (size_t i = 0; same && i < size; i++)
            same = text_lower(name.data[i]) == text_lower((uint8_t)at[i]);
        if (same) return at;
        at += size + 1;
    }
    return NULL;
}

static enum zone_known find(struct slice name, struct arena *arena, struct slice *stored)
{
    for (const struct zone_table_row *row = zone_table; row->rule; row++) {
        const char *found = name_in(row->names, name);
        if (!found) continue;
        *stored = arena_printf(arena, "%.*s %s", (int)name.size, found, row->rule);
        return *row->rule ? ZONE_KNOWN : ZONE_IRREGULAR;
    }
    return ZONE_UNKNOWN;
}

static struct slice version(struct arena *arena)
{
    (void)arena;
    return slice_text(zone_table_version);
}

const struct zone_source zone_built_in = {find, version};
const struct zone_source *zone_source = &zone_built_in;

/* Levels without transition lists reject zones that follow no yearly rule. A zone with a list therefore
 * needs the higher level only if the built-in table has no rule for it. */
uint64_t zone_level(struct slice stored)
{
    if (zone_stored_at(stored, 0).size == stored.size) return 0;
    for (const struct zone_table_row *row = zone_table; row->rule; row++)
        if (*row->rule && name_in(row->names, zone_shown(stored))) return 0;
    return ZONE_LISTED_LEVEL;
}

/* --- user input --- */

static bool take_two(struct slice *text, unsigned most, unsigned *number)
{
    size_t size = 0;
    for (*number = 0; size < 2 && size < text->size && text->data[size] >= '0' && text->data[size] <= '9';
         size++)
        *number = *number * 10 + (unsigned)(text->data[size] - '0');
    *text = slice_skip(*text, size);
    return size && *number <= most;
}

/* Returns true if the text starts with "UTC" or "GMT" and has more after it. */
static bool is_utc(struct slice text)
{
    struct slice three = slice_of(text.data, text.size < 3 ? text.size : 3);
    return text.size > 3 && (text_is(three, "utc") || text_is(three, "gmt"));
}

/* Builds the stored form of a fixed offset, such as "UTC+5:30 <+0530>-5:30". */
static void put_offset(int32_t ahead_s, struct arena *arena, struct slice *stored)
{
    char sign = ahead_s < 0 ? '-' : '+', west = ahead_s < 0 ? '+' : '-', digits[20], colons[20];
    unsigned all_s = (unsigned)(ahead_s < 0 ? -ahead_s : ahead_s), hours = all_s / 3600;
    unsigned minutes = all_s / 60 % 60, seconds = all_s % 60, left_out = seconds ? 0 : minutes ? 1 : 2;
    int size = snprintf(digits, sizeof digits, "%02u%02u%02u", hours, minutes, seconds);
    digits[(unsigned)size - 2 * left_out] = 0;
    size = snprintf(colons, sizeof colons, "%u:%02u:%02u", hours, minutes, seconds);
    colons[(unsigned)size - 3 * left_out] = 0;
    *stored = arena_printf(arena, "UTC%c%s <%c%s>%c%s", sign, colons, sign, digits, west, colons);
}

/* Parses an offset such as "UTC+1", "GMT-03:30" or "+0530". A plus means east of UTC, as users expect,
 * although POSIX rules use the opposite sign. A space counts as a plus, because URL query decoding turns a
 * plus into a space. */
static bool offset_from_text(struct slice text, struct arena *arena, struct slice *stored)
{
    unsigned hours, minutes = 0;
    bool named = is_utc(text);
    if (named) text = slice_skip(text, 3);
    bool blank = text.size && text.data[0] == ' ';
    text = text_trim(text);
    bool given = text.size && (text.data[0] == '+' || text.data[0] == '-');
    /* "+05:30" whose plus became a space and was trimmed */
    bool bare = !named && text.size == 5 && text.data[2] == ':';
    if (!blank && !given && !bare) return false;
    bool behind = given && text.data[0] == '-';
    if (given) text = text_trim(slice_skip(text, 1));
    if (!take_two(&text, named ? 24 : 14, &hours)) return false;
    if (text.size && text.data[0] == ':') text = slice_skip(text, 1);
    if (text.size && (text.size != 2 || !take_two(&text, 59, &minutes) || text.size)) return false;
    int32_t ahead_s = (int32_t)(hours * 3600 + minutes * 60);
    put_offset(behind ? -ahead_s : ahead_s, arena, stored);
    return true;
}

/* Handles input such as "UTC+05:30:00", which parses as a POSIX rule but is still meant as east of UTC. */
static bool offset_from_rule(struct slice text, const struct zone *zone, struct arena *arena,
                             struct slice *stored)
{
    if (!is_utc(text) || (text.data[3] != '+' && text.data[3] != '-') || zone->changes) return false;
    put_offset(-zone->offset_s, arena, stored);
    return true;
}

/* Falls back to the built-in table, because legacy names such as US/Pacific are in a separate tzdata
 * package that a machine may lack. */
enum zone_known zone_from_text(struct slice text, struct arena *arena, struct slice *stored)
{
    struct zone zone;
    /* Repair spaces, as in "America/New York", or in "Etc/GMT+1" after URL query decoding. */
    uint8_t *bytes = arena_alloc(arena, text.size + 1);
    for (size_t i = 0; i < text.size; i++) {
        bool number = i + 1 < text.size && text.data[i + 1] >= '0' && text.data[i + 1] <= '9';
        bytes[i] = text.data[i] != ' ' ? text.data[i] : number ? '+' : '_';
    }
    struct slice name = slice_of(bytes, text.size);
    enum zone_known known = name.size ? zone_source->find(name, arena, stored) : ZONE_UNKNOWN;
    if (known == ZONE_UNKNOWN && name.size) known = zone_built_in.find(name, arena, stored);
    if (known != ZONE_UNKNOWN || offset_from_text(text, arena, stored)) return known ? known : ZONE_KNOWN;
    if (!zone_parse(text, &zone)) return ZONE_UNKNOWN;
    if (!offset_from_rule(text, &zone, arena, stored)) *stored = text;
    return ZONE_KNOWN;
}
