#include "coordd/config/config_file.h"

#include "base/failure.h"
#include "base/lines.h"
#include "coord/codec/time_text.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

enum { FILE_MAX_BYTES = 1024 * 1024 };

struct parser {
    const char *path;
    struct arena *arena;
    unsigned number; /* the current line number */
    char *error;
    size_t error_size;
    CHAIN(, config_line) lines;
};

static bool parse_error(struct parser *parser, const char *format, ...) __attribute__((format(printf, 2, 3)));
static bool parse_error(struct parser *parser, const char *format, ...)
{
    char why[400];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(why, sizeof why, format, arguments);
    va_end(arguments);
    return FAILURE(parser->error, parser->error_size, "%s:%u: %s", parser->path, parser->number, why);
}

static bool is_blank(uint8_t byte)
{
    return byte == ' ' || byte == '\t';
}

static struct slice trim(struct slice text)
{
    while (text.size && is_blank(text.data[0])) text = slice_skip(text, 1);
    while (text.size && is_blank(text.data[text.size - 1])) text.size--;
    return text;
}

static const char *copy_string(struct parser *parser, struct slice text)
{
    return (const char *)arena_printf(parser->arena, "%.*s", SLICE_ARGS(text)).data;
}

/* Removes the typographic quotes and invisible spaces that word processors put around a value. */
static struct slice trim_typographic(struct slice value)
{
    static const char *const marks[] = {"\u201c", "\u201d", "\u201e", "\u2018", "\u2019",
                                        "\u00ab", "\u00bb", "\u00a0", "\u200b"};
    for (size_t i = 0; i < sizeof marks / sizeof *marks; i++) {
        struct slice bytes = slice_text(marks[i]);
        size_t size = value.size;
        if (slice_starts_with(value, bytes)) value = slice_skip(value, bytes.size);
        if (value.size >= bytes.size && slice_equal(slice_skip(value, value.size - bytes.size), bytes))
            value.size -= bytes.size;
        if (value.size != size) return trim_typographic(trim(value));
    }
    return value;
}

/* Sets `value` to the text between the quotes. Returns false unless `text` is one quoted string,
 * optionally followed by a comment. */
static bool parse_quoted(struct slice text, struct slice *value)
{
    const uint8_t *end = text.size > 1 ? memchr(text.data + 1, text.data[0], text.size - 1) : NULL;
    if (!end || (text.data[0] != '"' && text.data[0] != '\'')) return false;
    *value = slice_of(text.data + 1, (size_t)(end - text.data) - 1);
    struct slice rest = slice_skip(text, value->size + 2), tail = trim(rest);
    return !tail.size || (tail.data[0] == '#' && is_blank(rest.data[0]));
}

/* Returns the value without its quotes or trailing comment. `text` is already trimmed, and `after_blank`
 * is true if a blank preceded it, in which case a leading '#' starts a comment. */
static struct slice parse_value(struct slice text, bool after_blank)
{
    struct slice value;
    if (parse_quoted(text, &value)) return value;
    size_t size = 0;
    while (size < text.size &&
           !(text.data[size] == '#' && (size ? is_blank(text.data[size - 1]) : after_blank)))
        size++;
    return trim_typographic(trim(slice_of(text.data, size)));
}

static bool parse_line(struct parser *parser, struct slice line)
{
    if (line.size && memchr(line.data, 0, line.size))
        return parse_error(parser, "the line contains a NUL byte; save the file as UTF-8");
    line = trim(line);
    struct slice visible = text_trim(line);
    if (!visible.size || visible.data[0] == '#') return true;
    const uint8_t *equals = memchr(line.data, '=', line.size);
    if (!equals) return parse_error(parser, "not a `key = value` line: '%.*s'", SLICE_ARGS(line));
    size_t size = (size_t)(equals - line.data);
    struct slice tail = slice_skip(line, size + 1), whole = trim(tail);
    struct config_line *parsed = arena_alloc(parser->arena, sizeof *parsed);
    *parsed = (struct config_line){.number = parser->number,
                                   .key = copy_string(parser, text_trim(slice_of(line.data, size))),
                                   .value = copy_string(parser, parse_value(whole, whole.data > tail.data)),
                                   .whole = copy_string(parser, whole)};
    CHAIN_APPEND(&parser->lines, parsed, link);
    return true;
}

/* A machine crash can leave zero bytes at the end of a file. In UTF-16, one of them can belong to the text. */
static struct slice without_padding(struct slice text)
{
    size_t size = text.size;
    while (size && !text.data[size - 1]) size--;
    bool splits_unit = size % 2 && size < text.size && encoding_of(text) == ENCODING_UTF16_LE;
    return slice_of(text.data, size + splits_unit);
}

static bool parse_lines(struct parser *parser, struct slice text)
{
    struct lines lines = {.max = FILE_MAX_BYTES, .input = without_padding(text), .ended = true};
    bool good = true;
    for (parser->number = 1; good && lines_next(&lines); parser->number++)
        good = parse_line(parser, lines.text);
    lines_free(&lines);
    return *lines.error ? parse_error(parser, "%s", lines.error) : good;
}

static bool load(const char *path, struct buffer *text)
{
    FILE *file = fopen(path, "re");
    if (!file) return false;
    size_t size;
    do {
        size = fread(buffer_reserve(text, 4096), 1, 4096, file);
        text->size += size;
    } while (size && text->size <= FILE_MAX_BYTES);
    int error = ferror(file) ? errno : text->size > FILE_MAX_BYTES ? EFBIG : 0;
    fclose(file);
    errno = error;
    return !error;
}

bool config_file_read(const char *path, struct arena *arena, const struct config_line **lines, char *error,
                      size_t error_size)
{
    struct parser parser = {.path = path, .arena = arena, .error = error, .error_size = error_size};
    struct buffer text = {0};
    bool good = load(path, &text);
    if (good)
        good = parse_lines(&parser, buffer_slice(&text));
    else
        snprintf(error, error_size, "cannot read --config %s: %s", path, strerror(errno));
    buffer_free(&text);
    *lines = parser.lines.first;
    return good;
}
