#include "coordd/cli/settings/document.h"

#include "base/json.h"
#include "base/lines.h"
#include "coordd/cli/settings/memory_guard.h"
#include "coordd/process/limits.h"

#include <stdarg.h>
#include <stdio.h>
#include <sys/stat.h>

bool document_report(const struct document *document, size_t line, const char *format, ...)
{
    char text[1024];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    cli_message(document->args, "%s:%zu: %s", document->name, line, text);
    return false;
}

size_t document_line_at(struct slice text, size_t offset)
{
    size_t line = 1;
    for (size_t i = 0; i < offset && i + 1 < text.size; i++) line += text.data[i] == '\n';
    return line;
}

static struct document_value *json_tree(struct arena *arena, struct slice json, size_t line)
{
    struct document_value *value = arena_alloc(arena, sizeof *value), **last = &value->first;
    *value = (struct document_value){.json = json, .line = line};
    bool is_map = document_is_map(value);
    if (!is_map && json.data[0] != '[') return value;
    struct slice inside = json_inside(json), key, item;
    for (const uint8_t *at = json.data; json_next(&inside, is_map ? &key : NULL, &item);
         last = &(*last)->next) {
        for (; at < item.data; at++) line += *at == '\n';
        *last = json_tree(arena, item, line);
        if (is_map) (*last)->key = json_unquote(key, arena);
    }
    return value;
}

static bool parse_json(struct document *document, struct slice text)
{
    struct json_fault fault;
    if (!json_check(text, document->arena, &fault))
        return document_report(document, document_line_at(text, fault.at), "the file %s", fault.what);
    struct slice json = json_trim(text);
    document->root =
        json_tree(document->arena, json, document_line_at(text, (size_t)(json.data - text.data)));
    return true;
}

/* libyaml rejects some valid JSON, and would read some mistakes in JSON as strings. */
static bool is_json(struct slice text)
{
    text = json_trim(text);
    if (slice_starts_with(text, SLICE("//")) || slice_starts_with(text, SLICE("/*"))) return true;
    if (!slice_take_any(&text, "{") || memmem(text.data, text.size, "\n---", 4)) return false;
    text = json_trim(text);
    return slice_take_any(&text, "\"/");
}

/* Converts the content to UTF-8 with LF line endings. */
static bool decode(const struct document *document, const struct buffer *content, struct buffer *text)
{
    struct lines lines = {
        .max = DOCUMENT_MAX, .structured = true, .input = buffer_slice(content), .ended = true};
    const char *error = lines.error;
    while (!*error && lines_next(&lines)) {
        if (!utf8_valid(lines.text)) error = "the line is not UTF-8 text; save the file as UTF-8";
        buffer_add_slice(text, lines.text);
        if (lines.terminated) buffer_add_byte(text, '\n');
    }
    lines_free(&lines);
    return !*error || document_report(document, lines.number, "%s", error);
}

/* Rejects an oversized regular file without reading it. Decoding needs at least twice the size of a file. */
static bool read_content(const struct document *document, struct buffer *content)
{
    size_t max = lesser(DOCUMENT_MAX, limits_of_command_memory() / 2);
    struct stat status;
    bool oversized = strcmp(document->name, "-") != 0 && stat(document->name, &status) == 0 &&
                     (uint64_t)status.st_size > max;
    if (oversized)
        cli_message(document->args, "%s is larger than the limit of %zu bytes", document->name, max);
    else if (cli_input(document->args, document->name, max, content))
        return true;
    if ((oversized || content->size > max) && max < DOCUMENT_MAX)
        cli_message(document->args, "this limit depends on the available memory; " MEMORY_GUARD_ADVICE);
    return false;
}

bool document_read(const struct document *document, struct slice *text)
{
    struct buffer content = {0}, decoded = {0};
    bool read = read_content(document, &content) && decode(document, &content, &decoded);
    buffer_free(&content);
    *text = arena_copy(document->arena, buffer_slice(&decoded));
    buffer_free(&decoded);
    return read;
}

bool document_parse(struct document *document, struct slice text)
{
    if (!json_trim(text).size) return true;
    return is_json(text) ? parse_json(document, text) : document_parse_yaml(document, text);
}
