#include "coord/codec/time_text.h"

#include "coord/calendar/zone.h"

static const uint64_t duration_max_ms = ((uint64_t)1 << 53) - 1;

/* --- characters --- */

/* Returns the size in bytes of the white-space character at the start of the text, or 0 if there is none. */
static size_t space_size(struct slice text)
{
    /* These are the no-break space, the thin space and the narrow no-break space. */
    static const char *const wide[] = {"\xc2\xa0", "\xe2\x80\x89", "\xe2\x80\xaf"};
    uint8_t first = text.size ? text.data[0] : 0;
    if (first < 0x80) return first == ' ' || (first >= '\t' && first <= '\r');
    for (size_t i = 0; i < sizeof wide / sizeof *wide; i++)
        if (slice_starts_with(text, slice_text(wide[i]))) return strlen(wide[i]);
    return 0;
}

static bool skip_space(struct slice *text)
{
    size_t size, before = text->size;
    while ((size = space_size(*text))) *text = slice_skip(*text, size);
    return text->size < before;
}

struct slice text_trim(struct slice text)
{
    skip_space(&text);
    while (text.size) {
        size_t size = 1; /* bytes of the last character; white space has at most 3 */
        while (size < 3 && size < text.size && (text.data[text.size - size] & 0xc0) == 0x80) size++;
        if (space_size(slice_skip(text, text.size - size)) != size) break;
        text.size -= size;
    }
    return text;
}

struct slice text_collapse_spaces(struct slice text, struct arena *arena)
{
    text = text_trim(text);
    uint8_t *out = arena_alloc(arena, text.size + 1);
    struct slice result = {.data = out};
    while (text.size) {
        bool space = skip_space(&text);
        out[result.size++] = space ? ' ' : text.data[0];
        if (!space) text = slice_skip(text, 1);
    }
    return result;
}

uint8_t text_lower(uint8_t letter)
{
    return letter >= 'A' && letter <= 'Z' ? (uint8_t)(letter + 'a' - 'A') : letter;
}

bool text_is(struct slice text, const char *word)
{
    if (text.size != strlen(word)) return false;
    for (size_t i = 0; i < text.size; i++)
        if (text_lower(text.data[i]) != (uint8_t)word[i]) return false;
    return true;
}

/* Consumes a number. Fails if it has no digits or more than `digits`. */
static bool take_digits(struct slice *text, size_t digits, uint64_t *number)
{
    bool found = slice_starts_with_digit(*text);
    *number = slice_take_number(text, digits);
    return found && !slice_starts_with_digit(*text);
}

/* Consumes an optional fraction after a decimal point or comma, in billionths and rounded up. */
static bool take_fraction(struct slice *text, uint64_t *billionths)
{
    uint64_t scale = 100000000;
    bool more = false;
    *billionths = 0;
    if (!slice_take_any(text, ".,")) return true;
    if (!slice_starts_with_digit(*text)) return false;
    for (; slice_starts_with_digit(*text); *text = slice_skip(*text, 1), scale /= 10) {
        unsigned digit = (unsigned)(text->data[0] - '0');
        *billionths += digit * scale;
        more |= !scale && digit;
    }
    *billionths += more;
    return true;
}

/* --- durations --- */

struct unit {
    const char *names; /* separated by spaces, with a leading and a trailing space */
    uint64_t ns;
};
enum { SECOND_MS = 1000, MINUTE_MS = 60 * SECOND_MS, HOUR_MS = 60 * MINUTE_MS, DAY_MS = 24 * HOUR_MS };
static const struct unit units[] = {
    {" w week weeks ", 7 * (uint64_t)DAY_MS * 1000000},
    {" d day days ", (uint64_t)DAY_MS * 1000000},
    {" h hr hrs hour hours ", (uint64_t)HOUR_MS * 1000000},
    {" m min mins minute minutes ", (uint64_t)MINUTE_MS * 1000000},
    {" s sec secs second seconds ", (uint64_t)SECOND_MS * 1000000},
    {" ms msec msecs millisecond milliseconds ", 1000000},
    {" us \xc2\xb5s \xce\xbcs microsecond microseconds ", 1000},
    {" ns nanosecond nanoseconds ", 1},
};
enum { UNITS = sizeof units / sizeof *units };

/* The sum of the parts parsed so far: milliseconds plus a remainder in nanoseconds. */
struct duration {
    uint64_t ms, ns;
};

static bool add(struct duration *duration, uint64_t count, uint64_t billionths, uint64_t unit_ns)
{
    uint64_t unit_ms = unit_ns / 1000000;
    if (unit_ms) {
        if (count > duration_max_ms / unit_ms) return false;
        uint64_t part = billionths * unit_ms; /* in billionths of a millisecond */
        duration->ms += count * unit_ms + part / 1000000000;
        duration->ns += (part % 1000000000 + 999) / 1000;
    } else {
        uint64_t each_ms = 1000000 / unit_ns;
        duration->ms += count / each_ms;
        duration->ns += count % each_ms * unit_ns + (billionths > 0);
    }
    return duration->ms <= duration_max_ms;
}

static bool finish(const struct duration *duration, uint64_t *ms)
{
    *ms = duration->ms + (duration->ns + 999999) / 1000000;
    return *ms <= duration_max_ms;
}

/* Consumes the name of a unit and returns its index in `units`, or UNITS if it is unknown. */
static size_t take_unit(struct slice *text)
{
    char name[16] = " ";
    size_t size = 0, unit = 0;
    while (size < text->size && size < 13 && text->data[size] &&
           !slice_starts_with_digit(slice_skip(*text, size)) && !space_size(slice_skip(*text, size)) &&
           text->data[size] != ',')
        size++;
    if (!size || (size == 1 && text->data[0] == 'M')) return UNITS; /* "M" could mean minutes or months. */
    for (size_t i = 0; i < size; i++) name[i + 1] = (char)text_lower(text->data[i]);
    name[size + 1] = ' ';
    while (unit < UNITS && !strstr(units[unit].names, name)) unit++;
    *text = slice_skip(*text, size);
    return unit;
}

/* Consumes the ":MM:SS" of "H:MM:SS". */
static bool take_clock(struct slice *text, uint64_t hours, struct duration *duration)
{
    uint64_t minutes, seconds, billionths;
    return slice_take_any(text, ":") && take_digits(text, 2, &minutes) && minutes < 60 &&
           slice_take_any(text, ":") && take_digits(text, 2, &seconds) && seconds < 60 &&
           take_fraction(text, &billionths) && add(duration, hours, 0, units[2].ns) &&
           add(duration, minutes * 60 + seconds, billionths, units[4].ns);
}

/* Detects a comma that could be a thousands separator: "1,500 ms" might mean 1.5 ms or 1500 ms. */
static bool is_thousands_separator(struct slice text)
{
    size_t digits = 0;
    if (!slice_take_any(&text, ",")) return false;
    while (slice_starts_with_digit(slice_skip(text, digits))) digits++;
    return digits == 3;
}

/* Parses parts such as "1h 30m". Units must go from largest to smallest, and only the last part may have a
 * fraction. */
static bool parse_parts(struct slice text, struct duration *duration)
{
    uint64_t count, billionths = 0;
    for (size_t first_allowed = 0; text.size; first_allowed++) {
        if (billionths || !take_digits(&text, 16, &count)) return false;
        if (text.size && text.data[0] == ':')
            return first_allowed <= 2 && take_clock(&text, count, duration) && !text.size;
        if (is_thousands_separator(text) || !take_fraction(&text, &billionths)) return false;
        skip_space(&text);
        size_t unit = take_unit(&text);
        if (unit < first_allowed || unit == UNITS || !add(duration, count, billionths, units[unit].ns))
            return false;
        first_allowed = unit;
        bool more = slice_take_any(&text, ",");
        skip_space(&text);
        if (more && !text.size) return false;
    }
    return true;
}

/* Parses an ISO 8601 duration after its "P". */
static bool parse_iso_duration(struct slice text, struct duration *duration)
{
    static const char days[] = "WD", times[] = "..HMS"; /* A letter's position is its index in `units`. */
    uint64_t count, billionths = 0;
    bool time = false, any = false;
    for (size_t first_allowed = 0; text.size; any = true) {
        if (!time && slice_take_any(&text, "Tt")) time = true;
        if (billionths || !take_digits(&text, 16, &count) || !take_fraction(&text, &billionths) || !text.size)
            return false;
        const char *found = strchr(time ? times : days, text.data[0] & ~0x20);
        size_t unit = found && *found ? (size_t)(found - (time ? times : days)) : UNITS;
        if (unit < first_allowed || unit == UNITS || !add(duration, count, billionths, units[unit].ns))
            return false;
        first_allowed = unit + 1;
        text = slice_skip(text, 1);
    }
    return any;
}

uint64_t duration_bare_ms(struct slice text)
{
    uint64_t ms;
    text = text_trim(text);
    return take_digits(&text, 16, &ms) && !text.size ? ms : 0;
}

bool duration_suggests_seconds(uint64_t bare_ms, uint64_t max_ms)
{
    enum { HOUR_S = 3600, DAY_S = 86400, TEN_SECONDS_MS = 10000, FIVE_MINUTES_MS = 300000 };
    if (bare_ms < TEN_SECONDS_MS) return bare_ms > 0;
    if (max_ms && max_ms < HOUR_MS) return false;
    if (bare_ms % DAY_S == 0) return bare_ms % FIVE_MINUTES_MS != 0;
    return bare_ms % HOUR_S == 0 && bare_ms % TEN_SECONDS_MS != 0;
}

bool duration_from_text(struct slice text, uint64_t *ms)
{
    struct slice rest = text = text_trim(text);
    struct duration duration = {0};
    if (take_digits(&rest, 16, ms) && !rest.size) return *ms <= duration_max_ms;
    rest = text;
    return text.size &&
           (slice_take_any(&rest, "Pp") ? parse_iso_duration(rest, &duration)
                                        : parse_parts(text, &duration)) &&
           finish(&duration, ms);
}

/* --- times --- */

uint64_t time_from_number(uint64_t number)
{
    enum { FIRST = 1000 * 1000 * 1000 };
    return number >= FIRST && number < 100ull * FIRST ? number * 1000 : number;
}

/* Consumes two digits, preceded by `separator` unless that is NULL. This covers 2026-12-24 and 20261224. */
static bool take_two_digits(struct slice *text, const char *separator, uint64_t min, uint64_t max,
                            uint64_t *number)
{
    if (separator && !slice_take_any(text, separator)) return false;
    struct slice two = slice_of(text->data, text->size < 2 ? text->size : 2);
    if (two.size < 2 || !take_digits(&two, 2, number) || two.size) return false;
    *text = slice_skip(*text, 2);
    return *number >= min && *number <= max;
}

static bool take_date(struct slice *text, int64_t *days)
{
    uint64_t century, year, month, day;
    if (!take_two_digits(text, NULL, 0, 99, &century) || !take_two_digits(text, NULL, 0, 99, &year))
        return false;
    const char *separator = text->size && text->data[0] == '-' ? "-" : NULL;
    if (!take_two_digits(text, separator, 1, 12, &month) || !take_two_digits(text, separator, 1, 31, &day))
        return false;
    year += century * 100;
    *days = date_days((int64_t)year, (unsigned)month, (unsigned)day);
    return year >= 1970 && day <= date_month_size((int64_t)year, (unsigned)month);
}

static bool take_time_of_day(struct slice *text, uint64_t *seconds, uint64_t *billionths)
{
    uint64_t hours, minutes, rest = 0;
    *billionths = 0;
    if (!take_two_digits(text, NULL, 0, 23, &hours)) return false;
    const char *separator = text->size && text->data[0] == ':' ? ":" : NULL;
    if (!take_two_digits(text, separator, 0, 59, &minutes)) return false;
    bool more = separator ? text->size && text->data[0] == ':' : slice_starts_with_digit(*text);
    if (more && (!take_two_digits(text, separator, 0, 60, &rest) || !take_fraction(text, billionths)))
        return false;
    *seconds = hours * 3600 + minutes * 60 + rest;
    return true;
}

/* Parses the UTC offset that follows the time of day. A positive result is east of UTC. */
static bool parse_offset(struct slice text, int64_t *seconds)
{
    uint64_t hours, minutes = 0;
    *seconds = 0;
    bool space = skip_space(&text);
    if (text_is(text, "z") || text_is(text, "utc") || text_is(text, "gmt")) return true;
    bool minus = text.size && text.data[0] == '-';
    if (!slice_take_any(&text, "+-") && !space) return false;
    if (!take_two_digits(&text, NULL, 0, 23, &hours)) return false;
    slice_take_any(&text, ":");
    if (text.size && !take_two_digits(&text, NULL, 0, 59, &minutes)) return false;
    *seconds = (int64_t)(hours * 3600 + minutes * 60) * (minus ? -1 : 1);
    return !text.size;
}

static bool parse_unix_time(struct slice text, uint64_t *ms)
{
    uint64_t number, billionths;
    if (!take_digits(&text, 16, &number) || !take_fraction(&text, &billionths) || text.size) return false;
    *ms = time_from_number(number);
    if (billionths && *ms == number) return false; /* Only seconds may have a fraction. */
    *ms += (billionths + 999999) / 1000000;
    return true;
}

bool time_from_text(struct slice text, uint64_t *ms)
{
    int64_t days, offset;
    uint64_t seconds, billionths;
    text = text_trim(text);
    if (parse_unix_time(text, ms)) return true;
    if (!take_date(&text, &days) || (!slice_take_any(&text, "Tt") && !skip_space(&text)) ||
        !take_time_of_day(&text, &seconds, &billionths) || !parse_offset(text, &offset))
        return false;
    int64_t at_s = days * 86400 + (int64_t)seconds - offset;
    *ms = (uint64_t)at_s * 1000 + (billionths + 999999) / 1000000;
    return at_s >= 0;
}
