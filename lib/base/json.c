#include "base/json.h"

#include "base/bidi.h"
#include "base/check.h"
#include "base/min_max.h"

#include <stdio.h>

static void element(struct json *json)
{
    if (json->comma) buffer_add_byte(json->out, ',');
    json->comma = true;
}

void json_open(struct json *json, char bracket)
{
    element(json);
    buffer_add_byte(json->out, (uint8_t)bracket);
    json->comma = false;
}

void json_close(struct json *json, char bracket)
{
    buffer_add_byte(json->out, (uint8_t)bracket);
    json->comma = true;
}

void json_key(struct json *json, const char *key)
{
    size_t size = strlen(key);
    uint8_t *at = buffer_reserve(json->out, size + 4), *start = at;
    if (json->comma) *at++ = ',';
    *at++ = '"';
    memcpy(at, key, size);
    at += size;
    *at++ = '"';
    *at++ = ':';
    json->out->size += (size_t)(at - start);
    json->comma = false;
}

enum { ESCAPE_MAX = 6, WORD_BYTES = 8 };
static const uint64_t each_byte = UINT64_MAX / 255;

static inline uint64_t load_word(const uint8_t *bytes)
{
    uint64_t word;
    memcpy(&word, bytes, sizeof word);
    return word;
}

/* The limit must be at most 0x80. */
static inline bool has_byte_below(uint64_t word, uint8_t limit)
{
    return (word - each_byte * limit) & ~word & each_byte * 0x80;
}

static inline bool needs_escapes(uint64_t word)
{
    return has_byte_below(word ^ each_byte * '"', 1) || has_byte_below(word, 0x20) ||
           has_byte_below(word ^ each_byte * '\\', 1) || has_byte_below(word ^ each_byte * 0x7f, 1);
}

/* The character that follows the backslash, or 0 for a byte that needs no escape. */
static const uint8_t escapes[256] = {
    [0] = 'u',  [1] = 'u',  [2] = 'u',  [3] = 'u',  [4] = 'u',   [5] = 'u',     [6] = 'u',
    [7] = 'u',  [8] = 'b',  [9] = 't',  [10] = 'n', [11] = 'u',  [12] = 'f',    [13] = 'r',
    [14] = 'u', [15] = 'u', [16] = 'u', [17] = 'u', [18] = 'u',  [19] = 'u',    [20] = 'u',
    [21] = 'u', [22] = 'u', [23] = 'u', [24] = 'u', [25] = 'u',  [26] = 'u',    [27] = 'u',
    [28] = 'u', [29] = 'u', [30] = 'u', [31] = 'u', ['"'] = '"', ['\\'] = '\\', [0x7f] = 'u'};

/* Returns the end of the escape. */
static inline uint8_t *write_escape(uint8_t *at, uint8_t byte)
{
    static const uint8_t digits[] = "0123456789abcdef";
    at[0] = '\\';
    at[1] = escapes[byte] ? escapes[byte] : 'u';
    if (at[1] != 'u') return at + 2;
    at[2] = at[3] = '0';
    at[4] = digits[byte >> 4];
    at[5] = digits[byte & 15];
    return at + ESCAPE_MAX;
}

static void add_escaped(struct buffer *out, uint8_t byte)
{
    uint8_t *at = buffer_reserve(out, ESCAPE_MAX);
    out->size += (size_t)(write_escape(at, byte) - at);
}

/* `at` must have space for the escaped text. Returns the end of the text. */
static uint8_t *write_text(uint8_t *at, const uint8_t *from, const uint8_t *end)
{
    enum { BYTEWISE = 4 * WORD_BYTES }; /* One escape is usually followed by more. */
    while (from < end) {
        for (; end - from >= WORD_BYTES && !needs_escapes(load_word(from));
             from += WORD_BYTES, at += WORD_BYTES)
            memcpy(at, from, WORD_BYTES);
        for (const uint8_t *stop = end - from > BYTEWISE ? from + BYTEWISE : end; from < stop; from++) {
            if (escapes[*from])
                at = write_escape(at, *from);
            else
                *at++ = *from;
        }
    }
    return at;
}

/* Each step takes as many bytes as are certain to fit, so that the buffer grows only when it is full. */
void json_text(struct json *json, struct slice utf8)
{
    struct buffer *out = json->out;
    element(json);
    buffer_add_byte(out, '"');
    while (utf8.size) {
        uint8_t *at = buffer_reserve(out, escapes[utf8.data[0]] ? ESCAPE_MAX : utf8.size);
        size_t step = lesser(utf8.size, larger(1, (out->capacity - out->size) / ESCAPE_MAX));
        out->size += (size_t)(write_text(at, utf8.data, utf8.data + step) - at);
        utf8 = slice_skip(utf8, step);
    }
    buffer_add_byte(out, '"');
}

void json_escape_controls(struct slice text, struct buffer *out)
{
    for (size_t i = 0; i < text.size; i++) {
        unsigned bidi = bidi_control(slice_skip(text, i));
        if (bidi) {
            buffer_printf(out, "\\u%04x", bidi);
            i += BIDI_CONTROL_SIZE - 1;
            continue;
        }
        bool c1 = text.data[i] == 0xc2 && i + 1 < text.size && (text.data[i + 1] & 0xe0) == 0x80;
        i += c1;
        if (c1 || text.data[i] == 0x7f)
            add_escaped(out, text.data[i]);
        else
            buffer_add_byte(out, text.data[i]);
    }
}

void json_uint(struct json *json, uint64_t value)
{
    element(json);
    buffer_add_decimal(json->out, value);
}

void json_int(struct json *json, int64_t value)
{
    element(json);
    if (value < 0) buffer_add_byte(json->out, '-');
    buffer_add_decimal(json->out, value < 0 ? -(uint64_t)value : (uint64_t)value);
}

/* Inlined, this copies a literal without a call. */
static inline void add_literal(struct json *json, struct slice literal)
{
    element(json);
    memcpy(buffer_reserve(json->out, literal.size), literal.data, literal.size);
    json->out->size += literal.size;
}

void json_bool(struct json *json, bool value)
{
    add_literal(json, value ? SLICE("true") : SLICE("false"));
}

void json_write_null(struct json *json)
{
    add_literal(json, SLICE("null"));
}

void json_raw(struct json *json, struct slice text)
{
    element(json);
    buffer_add_slice(json->out, text);
}

/* From its end on: the number, with zeroes before it when it has fewer digits, and what stands behind it. */
static char *before(char *at, uint64_t number, size_t digits, char behind)
{
    *--at = behind;
    for (size_t i = 0; i < digits || number; i++, number /= 10) *--at = (char)('0' + number % 10);
    return at;
}

/* Days to a civil date: Howard Hinnant, "chrono-compatible low-level date algorithms", civil_from_days. */
void json_time(struct json *json, uint64_t ms)
{
    uint64_t seconds = ms / 1000, days = seconds / 86400 + 719468;
    unsigned second = (unsigned)(seconds % 86400);
    uint64_t era = days / 146097, day_of_era = days % 146097;
    uint64_t year_of_era = (day_of_era - day_of_era / 1460 + day_of_era / 36524 - day_of_era / 146096) / 365;
    uint64_t day_of_year = day_of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    uint64_t shifted = (5 * day_of_year + 2) / 153, day = day_of_year - (153 * shifted + 2) / 5 + 1;
    uint64_t month = shifted < 10 ? shifted + 3 : shifted - 9;
    uint64_t year = year_of_era + era * 400 + (month <= 2);
    char text[48], *end = text + sizeof text, *at = end;
    *--at = '"';
    at = before(at, ms % 1000, 3, 'Z');
    at = before(at, second % 60, 2, '.');
    at = before(at, second / 60 % 60, 2, ':');
    at = before(at, second / 3600, 2, ':');
    at = before(at, day, 2, 'T');
    at = before(at, month, 2, '-');
    at = before(at, year, 4, '-');
    *--at = '"';
    json_raw(json, slice_of(at, (size_t)(end - at)));
}

static inline bool is_ascii_without_nul(uint64_t word)
{
    return !((word | (word - each_byte)) & each_byte * 0x80);
}

size_t utf8_size(struct slice bytes)
{
    size_t i = 0;
    while (i < bytes.size) {
        uint8_t lead = bytes.data[i];
        if (lead && lead < 0x80) { /* most are */
            i++;
            while (bytes.size - i >= WORD_BYTES && is_ascii_without_nul(load_word(bytes.data + i)))
                i += WORD_BYTES;
            continue;
        }
        size_t more = lead < 0xe0 ? 1 : lead < 0xf0 ? 2 : 3;
        if (lead < 0xc2 || lead > 0xf4 || bytes.size - i <= more) return i;
        uint32_t point = lead & (0x3fu >> more);
        for (size_t k = 1; k <= more; k++) {
            if ((bytes.data[i + k] & 0xc0) != 0x80) return i;
            point = point << 6 | (bytes.data[i + k] & 0x3f);
        }
        if ((more == 2 && (point < 0x800 || (point >= 0xd800 && point < 0xe000))) ||
            (more == 3 && (point < 0x10000 || point > 0x10ffff)))
            return i;
        i += more + 1;
    }
    return i;
}

struct slice utf8_skip_bom(struct slice text)
{
    const struct slice mark = SLICE("\xef\xbb\xbf");
    return slice_starts_with(text, mark) ? slice_skip(text, mark.size) : text;
}

bool utf8_valid(struct slice bytes)
{
    return utf8_size(bytes) == bytes.size;
}
