#include "coordd/cli/commands/key_file.h"

#include "base/base64.h"
#include "base/json_read.h"
#include "coord/codec/number_text.h"
#include "coord/codec/time_text.h"
#include "coord/primitive/kv/kv_records.h"

#include <errno.h>
#include <stdarg.h>

enum { LINE_BYTES_MAX = 6 * (KV_KEY_MAX + KV_VALUE_MAX) + 4096 }; /* An escaped byte takes up to six. */

/* The fields after the first seven are ignored, so that the output of `coordd get --json` can be imported. */
enum { KEY, VALUE, LEASE, EXPIRES, FIRST_LINE, LAST_LINE, FLAGS };
static const char *const names[] = {"key",           "value", "lease",    "expires_in_ms",   "coordd_export",
                                    "exported_keys", "flags", "revision", "create_revision", "version",
                                    "size",          "ttl_ms"};
enum { FIELDS = sizeof names / sizeof *names };

#define EXAMPLE "each line must be one JSON object, such as {\"key\":\"a\",\"value\":\"1\"}"
#define NO_ARRAY "an array is not JSON Lines; convert it with jq -c '.[]'"
#define IF_EDITED "if that is intended, remove the lines with coordd_export and exported_keys"

__attribute__((format(printf, 2, 3))) static bool fail(struct key_file *file, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(file->error, sizeof file->error, format, arguments);
    va_end(arguments);
    return false;
}

/* A field that is null counts as absent. */
static bool split(struct key_file *file, struct slice text, struct slice fields[FIELDS])
{
    struct json_fault fault;
    if (text.data[0] == '[') return fail(file, NO_ARRAY);
    if (text.data[0] != '{') return fail(file, "the line does not start with {; " EXAMPLE);
    if (!utf8_valid(text))
        return fail(file, "byte %zu is not UTF-8 text; save the file as UTF-8", utf8_size(text) + 1);
    if (!json_check(text, &file->arena, &fault))
        return fail(file, "the line %s at byte %zu; " EXAMPLE, fault.what, fault.at + 1);
    for (struct slice rest = json_inside(text), name, value; json_next(&rest, &name, &value);) {
        struct slice plain = json_unquote(name, &file->arena);
        size_t i = 0;
        while (i < FIELDS && !slice_is(plain, names[i])) i++;
        if (i == FIELDS)
            return fail(file, "unknown field %.*s; the fields are key, value, lease and expires_in_ms",
                        SLICE_ARGS(name));
        if (!slice_is(value, "null")) fields[i] = value;
    }
    return true;
}

static bool decode_base64(struct arena *arena, struct slice object, struct slice *bytes)
{
    struct buffer decoded = {0};
    struct slice rest = json_inside(object), name, text;
    bool valid = json_next(&rest, &name, &text) && slice_is(json_unquote(name, arena), "base64") &&
                 text.data[0] == '"' && base64_decode(json_unquote(text, arena), &decoded) &&
                 !json_next(&rest, &name, &text);
    *bytes = arena_copy(arena, buffer_slice(&decoded));
    buffer_free(&decoded);
    return valid;
}

static bool read_bytes(struct key_file *file, const char *name, struct slice json, size_t max,
                       struct slice *bytes)
{
    if (!json.size) return fail(file, "%s is missing; " EXAMPLE, name);
    if (json.data[0] == '"')
        *bytes = json_unquote(json, &file->arena);
    else if (json.data[0] != '{' || !decode_base64(&file->arena, json, bytes))
        return fail(file, "%s must be a string, or {\"base64\":\"...\"} with standard, padded base64", name);
    return bytes->size <= max ||
           fail(file, "%s has %zu bytes, but at most %zu are allowed", name, bytes->size, max);
}

static bool read_number(struct key_file *file, struct slice json, uint64_t *number)
{
    return number_from_text(number_plain(json, &file->arena), number);
}

/* Rewrites Consul's value in the form that an export has. */
static bool convert_consul_value(struct key_file *file, struct slice fields[FIELDS])
{
    struct slice bytes;
    if (!slice_is(fields[FLAGS], "0"))
        return fail(file,
                    "coordd cannot store Consul's flags; set them to 0, or remove the key if it is a lock");
    fields[VALUE] = arena_printf(&file->arena, "{\"base64\":%.*s}",
                                 SLICE_ARGS(fields[VALUE].size ? fields[VALUE] : SLICE("\"\"")));
    return decode_base64(&file->arena, fields[VALUE], &bytes) ||
           fail(file, "value must be base64, because flags marks this key as one of consul kv export");
}

static bool read_key(struct key_file *file, struct slice fields[FIELDS], struct key_line *line)
{
    if (fields[FLAGS].size && !convert_consul_value(file, fields)) return false;
    *line = (struct key_line){.key_json = fields[KEY],
                              .value_json = fields[VALUE],
                              .expires = fields[LEASE].size || fields[EXPIRES].size};
    file->keys++;
    if (fields[EXPIRES].size && !read_number(file, fields[EXPIRES], &line->expires_in_ms))
        return fail(file, "expires_in_ms must be an integer that is not negative");
    return read_bytes(file, "key", fields[KEY], KV_KEY_MAX, &line->key) &&
           (line->key.size || fail(file, "key is empty")) &&
           read_bytes(file, "value", fields[VALUE], KV_VALUE_MAX, &line->value);
}

static bool check_ended(struct key_file *file)
{
    return !file->in_export || fail(file, "the export is incomplete, because its last line with "
                                          "exported_keys is missing; export the keys again");
}

static bool begin_export(struct key_file *file, struct slice json)
{
    uint64_t format;
    if (!check_ended(file)) return false;
    file->in_export = true;
    file->keys = 0;
    return (read_number(file, json, &format) && format == KEY_FILE_FORMAT) ||
           fail(file, "coordd_export must be the number %d; a later format needs a newer version of coordd",
                KEY_FILE_FORMAT);
}

static bool end_export(struct key_file *file, struct slice json)
{
    uint64_t count;
    if (!file->in_export) return fail(file, "the beginning of the export is missing; " IF_EDITED);
    if (!read_number(file, json, &count)) return fail(file, "exported_keys must be an integer");
    file->in_export = false;
    return count == file->keys || fail(file, "exported_keys is %llu, but the file has %llu; " IF_EDITED,
                                       (unsigned long long)count, file->keys);
}

struct key_file key_file_open(FILE *source, long offset)
{
    struct key_file file = {.source = source, .lines = {.max = LINE_BYTES_MAX, .structured = true}};
    if (fseek(source, offset, SEEK_SET)) fail(&file, "%s", strerror(errno));
    return file;
}

static bool next_line(struct key_file *file)
{
    uint8_t chunk[64 << 10];
    while (!*file->error && !lines_next(&file->lines)) {
        file->number = file->lines.number;
        if (*file->lines.error) return fail(file, "%s", file->lines.error);
        if (file->lines.ended) return false;
        lines_add(&file->lines, slice_of(chunk, fread(chunk, 1, sizeof chunk, file->source)));
        if (ferror(file->source)) return fail(file, "%s", strerror(errno));
    }
    file->number = file->lines.number;
    return !*file->error;
}

static void count_lines(struct key_file *file, size_t until)
{
    for (; file->counted < until; file->counted++) file->number += file->array.data[file->counted] == '\n';
}

/* Reads the rest of the input, from the current line on. */
static bool open_array(struct key_file *file)
{
    struct json_fault fault;
    unsigned long long first = file->number;
    do {
        if (file->array.size) buffer_add_byte(&file->array, '\n');
        buffer_add_slice(&file->array, file->lines.text);
    } while (next_line(file));
    if (*file->error) return false;
    file->number = first;
    if (!json_check(buffer_slice(&file->array), &file->arena, &fault)) {
        count_lines(file, fault.at < file->array.size ? fault.at : file->array.size);
        return fail(file, "the array %s", fault.what);
    }
    file->items = json_inside(json_trim(buffer_slice(&file->array)));
    return true;
}

static bool next_item(struct key_file *file, struct key_line *line)
{
    struct slice item, fields[FIELDS] = {0};
    if (*file->error || !json_next(&file->items, NULL, &item)) return false;
    count_lines(file, (size_t)(item.data - file->array.data));
    arena_reset(&file->arena);
    if (item.data[0] == '{' && !split(file, item, fields)) return false;
    return fields[FLAGS].size ? read_key(file, fields, line) : fail(file, NO_ARRAY);
}

bool key_file_next(struct key_file *file, struct key_line *line)
{
    if (file->array.size) return next_item(file, line);
    while (next_line(file)) {
        struct slice text = text_trim(file->lines.text), fields[FIELDS] = {0};
        if (!text.size) continue;
        if (!file->has_content && text.data[0] == '[') return open_array(file) && next_item(file, line);
        file->has_content = true;
        arena_reset(&file->arena);
        if (!split(file, text, fields)) return false;
        if (fields[KEY].size || (!fields[FIRST_LINE].size && !fields[LAST_LINE].size))
            return read_key(file, fields, line);
        if (!(fields[FIRST_LINE].size ? begin_export(file, fields[FIRST_LINE])
                                      : end_export(file, fields[LAST_LINE])))
            return false;
    }
    if (*file->error) return false;
    if (!file->has_content) return fail(file, "the input is empty, as it is after a failed export");
    check_ended(file);
    return false;
}

void key_file_free(struct key_file *file)
{
    lines_free(&file->lines);
    buffer_free(&file->array);
    arena_free(&file->arena);
}
