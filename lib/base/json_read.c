#include "base/json_read.h"

#include "base/json.h"

#include <stdlib.h>

struct name {
    struct slice text;
    const uint8_t *at;
};

struct reader {
    const uint8_t *at, *end;
    unsigned depth;
    const char *what;    /* the error that was found at `at` */
    struct buffer names; /* a stack of struct name: the field names of all open objects */
    struct arena *arena;
};

static bool fail(struct reader *reader, const char *what)
{
    reader->what = what;
    return false;
}

/* Fails where a field name or a value must begin. */
static bool fail_expecting(struct reader *reader, const char *expectation)
{
    struct slice rest = slice_of(reader->at, (size_t)(reader->end - reader->at));
    if (!rest.size) return fail(reader, "ends before the JSON is complete");
    return fail(reader, utf8_size(rest) ? expectation : "is not UTF-8");
}

/* --- validation --- */

static void skip_space(struct reader *reader)
{
    while (reader->at < reader->end &&
           (*reader->at == ' ' || *reader->at == '\n' || *reader->at == '\t' || *reader->at == '\r'))
        reader->at++;
}

static bool take(struct reader *reader, char byte)
{
    if (reader->at == reader->end || *reader->at != (uint8_t)byte) return false;
    reader->at++;
    return true;
}

static bool take_digits(struct reader *reader)
{
    const uint8_t *before = reader->at;
    while (reader->at < reader->end && *reader->at >= '0' && *reader->at <= '9') reader->at++;
    return reader->at > before;
}

/* The text starts with a digit, after an optional minus sign. */
static bool check_number(struct reader *reader)
{
    take(reader, '-');
    bool zero = take(reader, '0');
    if (zero && reader->at < reader->end && *reader->at >= '0' && *reader->at <= '9')
        return fail(reader, "has a number with a leading zero");
    if (!zero) take_digits(reader);
    if (take(reader, '.') && !take_digits(reader))
        return fail(reader, "has a number that ends with a decimal point");
    if (!take(reader, 'e') && !take(reader, 'E')) return true;
    if (!take(reader, '+')) take(reader, '-');
    return take_digits(reader) || fail(reader, "has a number without digits in its exponent");
}

/* Parses four hexadecimal digits as a UTF-16 code unit. Returns -1 if they are missing or invalid. */
static int32_t parse_code_unit(const uint8_t *at, const uint8_t *end)
{
    int32_t unit = 0;
    for (int i = 0; i < 4; i++) {
        int digit = at + i < end ? hex_value(at[i]) : -1;
        if (digit < 0) return -1;
        unit = unit << 4 | digit;
    }
    return unit;
}

static bool is_surrogate(int32_t unit, int32_t first)
{
    return unit >= first && unit < first + 0x400;
}

/* The reader is positioned just after the backslash. */
static bool check_escape(struct reader *reader)
{
    const uint8_t *at = reader->at, *end = reader->end;
    if (at < end && *at && strchr("\"\\/bfnrt", *at)) {
        reader->at++;
        return true;
    }
    int32_t unit = at < end && *at == 'u' ? parse_code_unit(at + 1, end) : -1;
    if (unit < 0) return fail(reader, "has an invalid escape sequence (write \\\\ for a backslash)");
    bool pair = is_surrogate(unit, 0xd800) && end - at >= 7 && at[5] == '\\' && at[6] == 'u' &&
                is_surrogate(parse_code_unit(at + 7, end), 0xdc00);
    if (!pair && unit >= 0xd800 && unit < 0xe000) return fail(reader, "has an unpaired UTF-16 surrogate");
    reader->at += pair ? 11 : 5;
    return true;
}

/* Skips ASCII text 8 bytes at a time, up to the first word with a quote, a backslash or a control character. */
static const uint8_t *skip_plain_words(const uint8_t *at, const uint8_t *end)
{
    const uint64_t ones = UINT64_MAX / 255;
    for (uint64_t word; end - at >= 8; at += 8) {
        memcpy(&word, at, 8);
        /* Among bytes below 0x80, only a subtraction that wraps around sets a top bit. */
        uint64_t special =
            (word - ones * 0x20) | ((word ^ ones * '"') - ones) | ((word ^ ones * '\\') - ones);
        if ((word | special) & ones * 0x80) break;
    }
    return at;
}

static bool check_string(struct reader *reader)
{
    const uint8_t *begin = reader->at + 1;
    reader->at = skip_plain_words(begin, reader->end);
    uint8_t bits = 0; /* the OR of all bytes; below 0x80 if the string is ASCII */
    while (reader->at < reader->end && *reader->at != '"') {
        bits |= *reader->at;
        if (*reader->at < 0x20)
            return fail(reader, "has an unescaped control character in a string (write \\n for a line break "
                                "and \\t for a tab)");
        if (*reader->at++ == '\\' && !check_escape(reader)) return false;
    }
    if (reader->at == reader->end) return fail(reader, "ends inside a string");
    struct slice text = slice_of(begin, (size_t)(reader->at - begin));
    size_t valid = bits < 0x80 ? text.size : utf8_size(text);
    if (valid < text.size) {
        reader->at = begin + valid;
        return fail(reader, "is not UTF-8");
    }
    reader->at++;
    return true;
}

static int compare_names(const void *left, const void *valid)
{
    const struct name *a = left, *b = valid;
    int order = slice_compare(a->text, b->text);
    return order ? order : (a->at > b->at) - (a->at < b->at);
}

/* Returns false if the names are known to be distinct. It compares only a few names, for which pairwise
 * comparison is faster than sorting. */
static bool may_repeat(const struct name *names, size_t count)
{
    enum { FEW = 8 };
    for (size_t i = 1; i < count && count <= FEW; i++)
        for (size_t j = 0; j < i; j++)
            if (slice_equal(names[i].text, names[j].text)) return true;
    return count > FEW;
}

static bool check_unique_names(struct reader *reader, size_t before)
{
    if (reader->names.size == before) return true;
    struct name *names = (struct name *)(void *)(reader->names.data + before);
    size_t count = (reader->names.size - before) / sizeof *names;
    if (!may_repeat(names, count)) count = 0;
    if (count) qsort(names, count, sizeof *names, compare_names);
    for (size_t i = 1; i < count; i++) {
        if (!slice_equal(names[i - 1].text, names[i].text)) continue;
        reader->at = names[i].at;
        return fail(reader, "has a duplicate field name in an object");
    }
    reader->names.size = before;
    return true;
}

static bool check_value(struct reader *reader);

static bool check_member(struct reader *reader)
{
    struct name name = {.at = reader->at};
    if (reader->at == reader->end || *reader->at != '"')
        return fail_expecting(reader, "needs a field name in double quotes");
    if (!check_string(reader)) return false;
    name.text = json_unquote(slice_of(name.at, (size_t)(reader->at - name.at)), reader->arena);
    buffer_add(&reader->names, &name, sizeof name);
    skip_space(reader);
    if (!take(reader, ':'))
        return fail(reader, reader->at == reader->end ? "ends before the JSON is complete"
                                                      : "has a field name without a colon after it");
    return check_value(reader);
}

/* Validates an object or an array. `end` is its closing bracket. */
static bool check_container(struct reader *reader, char end)
{
    size_t before = reader->names.size;
    if (reader->depth == JSON_DEPTH_MAX) return fail(reader, "is nested deeper than 32 levels");
    reader->depth++;
    reader->at++;
    skip_space(reader);
    bool more = !take(reader, end);
    while (more) {
        skip_space(reader);
        if (!(end == '}' ? check_member(reader) : check_value(reader))) return false;
        skip_space(reader);
        more = take(reader, ',');
        if (!more && !take(reader, end))
            return fail(reader, reader->at == reader->end ? "ends before the JSON is complete"
                                                          : "has two values without a comma between them");
    }
    reader->depth--;
    return end == ']' || check_unique_names(reader, before);
}

static bool check_literal(struct reader *reader)
{
    static const char *const words[] = {"true", "false", "null"};
    struct slice rest = slice_of(reader->at, (size_t)(reader->end - reader->at));
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        if (!slice_starts_with(rest, slice_text(words[i]))) continue;
        reader->at += strlen(words[i]);
        return true;
    }
    return fail_expecting(
        reader,
        "needs a JSON value (an object, an array, a string in double quotes, a number, true, false or null)");
}

static bool check_value(struct reader *reader)
{
    skip_space(reader);
    if (reader->at == reader->end) return fail(reader, "ends before the JSON is complete");
    uint8_t byte = *reader->at;
    if (byte == '{') return check_container(reader, '}');
    if (byte == '[') return check_container(reader, ']');
    if (byte == '"') return check_string(reader);
    if (byte == '-' && reader->at + 1 < reader->end) byte = reader->at[1];
    return byte >= '0' && byte <= '9' ? check_number(reader) : check_literal(reader);
}

bool json_check(struct slice text, struct arena *arena, struct json_fault *fault)
{
    if (!text.size) text = SLICE("");
    struct reader reader = {.at = text.data, .end = text.data + text.size, .arena = arena};
    bool ok = check_value(&reader);
    if (ok) skip_space(&reader);
    if (ok && reader.at < reader.end) ok = fail(&reader, "has extra text after the JSON value");
    if (!ok) *fault = (struct json_fault){(size_t)(reader.at - text.data), reader.what};
    buffer_free(&reader.names);
    return ok;
}

/* --- traversal of validated text --- */

static bool is_space(uint8_t byte)
{
    return byte == ' ' || byte == '\n' || byte == '\t' || byte == '\r';
}

struct slice json_trim(struct slice text)
{
    while (text.size && is_space(text.data[0])) text = slice_skip(text, 1);
    while (text.size && is_space(text.data[text.size - 1])) text.size--;
    return text;
}

struct slice json_inside(struct slice value)
{
    return json_trim(slice_of(value.data + 1, value.size - 2));
}

/* Returns the size of the string at the start of the text, with its quotes. */
static size_t string_size(struct slice text)
{
    const uint8_t *end = text.data + text.size, *quote = text.data, *before;
    do {
        quote = memchr(quote + 1, '"', (size_t)(end - quote - 1));
        for (before = quote; before[-1] == '\\';) before--;
    } while ((quote - before) % 2); /* An odd number of backslashes escapes the quote. */
    return (size_t)(quote + 1 - text.data);
}

/* Returns the size of the object or array at the start of the text. */
static size_t container_size(struct slice text)
{
    size_t depth = 0, size = 0;
    do {
        uint8_t byte = text.data[size] | 0x20; /* This maps [ to { and ] to }. */
        depth += (size_t)(byte == '{') - (byte == '}');
        size += text.data[size] == '"' ? string_size(slice_skip(text, size)) : 1;
    } while (depth);
    return size;
}

static size_t value_size(struct slice text)
{
    size_t size = 0;
    if (text.data[0] == '"') return string_size(text);
    if (text.data[0] == '{' || text.data[0] == '[') return container_size(text);
    while (size < text.size && text.data[size] != ',' && !is_space(text.data[size])) size++;
    return size;
}

static struct slice take_value(struct slice *rest)
{
    struct slice value = slice_of(rest->data, value_size(*rest));
    *rest = json_trim(slice_skip(*rest, value.size));
    return value;
}

bool json_next(struct slice *inside, struct slice *name, struct slice *value)
{
    if (!inside->size) return false;
    if (name) {
        *name = take_value(inside);
        *inside = json_trim(slice_skip(*inside, 1)); /* Skip the colon. */
    }
    *value = take_value(inside);
    if (inside->size) *inside = json_trim(slice_skip(*inside, 1)); /* Skip the comma. */
    return true;
}

static size_t encode_utf8(uint8_t *out, uint32_t code_point)
{
    size_t more = code_point < 0x80 ? 0 : code_point < 0x800 ? 1 : code_point < 0x10000 ? 2 : 3;
    static const uint8_t leads[] = {0, 0xc0, 0xe0, 0xf0};
    for (size_t i = more; i; i--, code_point >>= 6) out[i] = (uint8_t)(0x80 | (code_point & 0x3f));
    out[0] = (uint8_t)(leads[more] | code_point);
    return more + 1;
}

struct slice json_unquote(struct slice string, struct arena *arena)
{
    static const char letters[] = "bfnrt", bytes[] = "\b\f\n\r\t";
    struct slice text = slice_of(string.data + 1, string.size - 2);
    if (!text.size || !memchr(text.data, '\\', text.size)) return text;
    uint8_t *out = arena_alloc(arena, text.size);
    const uint8_t *at = text.data, *end = at + text.size;
    size_t size = 0;
    while (at < end) {
        if (*at != '\\') {
            out[size++] = *at++;
        } else if (at[1] == 'u') {
            uint32_t code_point = (uint32_t)parse_code_unit(at + 2, end);
            bool pair = code_point >= 0xd800 && code_point < 0xdc00;
            if (pair)
                code_point =
                    0x10000 + ((code_point - 0xd800) << 10) + (uint32_t)parse_code_unit(at + 8, end) - 0xdc00;
            size += encode_utf8(out + size, code_point);
            at += pair ? 12 : 6;
        } else {
            const char *letter = strchr(letters, at[1]);
            out[size++] = letter ? (uint8_t)bytes[letter - letters] : at[1];
            at += 2;
        }
    }
    return slice_of(out, size);
}

void json_copy_text(struct slice value, enum json_form form, struct arena *arena, struct buffer *out)
{
    if (form == JSON_VERBATIM) {
        buffer_add_slice(out, value);
        return;
    }
    while (value.size) {
        bool string = value.data[0] == '"', space = is_space(value.data[0]);
        size_t size = string ? string_size(value) : 1;
        while (!string && !space && size < value.size && value.data[size] != '"' &&
               !is_space(value.data[size]))
            size++;
        if (string && form == JSON_SHORTEST)
            json_text(&(struct json){out, false}, json_unquote(slice_of(value.data, size), arena));
        else if (!space)
            buffer_add(out, value.data, size);
        value = slice_skip(value, size);
    }
}

/* Returns true for a text without escapes, DEL, and whitespace outside its strings. */
static bool is_plainly_shortest(struct slice text)
{
    if (!text.size || memchr(text.data, '\\', text.size) || memchr(text.data, 0x7f, text.size)) return false;
    for (const uint8_t *at = text.data, *end = at + text.size; at < end; at++) {
        if (*at == '"') at = memchr(at + 1, '"', (size_t)(end - at - 1));
        if (!at || *at <= ' ') return false;
    }
    return true;
}

struct slice json_shortest(struct slice text, struct buffer *out)
{
    if (is_plainly_shortest(text)) return text;
    struct arena arena = {0};
    struct json_fault fault;
    bool valid = json_check(text, &arena, &fault);
    if (valid) json_copy_text(text, JSON_SHORTEST, &arena, out);
    arena_free(&arena);
    return valid ? buffer_slice(out) : text;
}

struct slice json_member(struct slice object, const char *wanted, struct arena *arena)
{
    struct slice inside = json_inside(object), name, value;
    while (json_next(&inside, &name, &value))
        if (slice_is(json_unquote(name, arena), wanted)) return value;
    return (struct slice){0};
}
