/* The arguments of an action as JSON, for the audit trail.
 *
 * The text is stored in rows, so every version must produce the same bytes at the same cluster feature level.
 * That is why this file does not use record_json, which also prints the fields of later levels. */
#include "base/base64.h"
#include "coord/journal/journal.h"
#include "coord/codec/fraction.h"
#include "coord/codec/record_field.h"
#include "coord/calendar/zone.h"

enum { BRIEF_TEXT_MAX = 255 };

struct writer {
    struct json json;
    uint64_t level;
    bool with_json; /* JSON fields are the application's payloads, except in operations on /auth. */
    bool is_brief;
};

static void write_record(struct writer *writer, const struct record *record, const void *data);

/* Escaping a control character takes six bytes, so such strings are written as base64. This keeps the largest
 * possible policy below JOURNAL_ARGUMENTS_MAX. */
static void write_string(struct json *json, struct slice text)
{
    struct buffer encoded = {0};
    bool printable = utf8_valid(text);
    for (size_t i = 0; printable && i < text.size; i++)
        printable = text.data[i] >= ' ' && text.data[i] != 0x7f;
    if (printable) {
        json_text(json, text);
        return;
    }
    base64_encode(text, &encoded);
    json_open(json, '{');
    json_key(json, "base64");
    json_text(json, buffer_slice(&encoded));
    json_close(json, '}');
    buffer_free(&encoded);
}

static void write_choice(struct json *json, const char *const *choices, uint64_t position)
{
    for (; *choices && position > 1; position--) choices++;
    if (!position || !*choices)
        json_write_null(json);
    else
        json_text(json, slice_text(*choices));
}

static void write_number(struct json *json, const struct field *field, uint64_t number)
{
    if (field->type == FIELD_CHOICE)
        write_choice(json, field->choices, number);
    else if (field->type == FIELD_TIME && number)
        json_time(json, number);
    else if (field->flags & FIELD_FRACTION)
        fraction_json(json, number);
    else if (field->flags & FIELD_SIGNED)
        json_int(json, (int64_t)number);
    else
        json_uint(json, number);
}

static void write_list(struct writer *writer, const struct field *field, struct list list)
{
    json_open(&writer->json, '[');
    for (size_t i = 0; i < list.count; i++)
        if (field->type == FIELD_TEXTS)
            write_string(&writer->json, ((const struct slice *)list.items)[i]);
        else
            write_record(writer, field->record, item_at(field, list, i));
    json_close(&writer->json, ']');
}

static bool is_empty(const struct field *field, const void *data)
{
    if (is_number(field)) return !number_at(field, data) && !field->initial;
    if (field->type == FIELD_BOOL) return !bool_at(field, data);
    if (field->type == FIELD_RECORD) return !pointer_at(field, data);
    return field->type < FIELD_TEXTS && !slice_at(field, data).size;
}

static void write_value(struct writer *writer, const struct field *field, const void *data)
{
    struct json *json = &writer->json;
    if (is_number(field))
        write_number(json, field, number_at(field, data));
    else if (field->type == FIELD_BOOL)
        json_bool(json, bool_at(field, data));
    else if (is_empty(field, data))
        json_write_null(json);
    else if (field->type == FIELD_RECORD)
        write_record(writer, field->record, pointer_at(field, data));
    else if (field->type >= FIELD_TEXTS)
        write_list(writer, field, list_at(field, data));
    else if (field->type == FIELD_JSON)
        json_raw(json, slice_at(field, data));
    else
        write_string(json,
                     field->type == FIELD_ZONE ? zone_shown(slice_at(field, data)) : slice_at(field, data));
}

static bool holds_data(const struct field *field)
{
    if (field->type == FIELD_TEXT) return !field->max || field->max > BRIEF_TEXT_MAX;
    return field->type >= FIELD_JSON;
}

static bool is_recorded(const struct writer *writer, const struct field *field)
{
    if ((field->flags & (FIELD_HIDDEN | FIELD_SECRET)) || field->level > writer->level) return false;
    if (writer->is_brief && holds_data(field)) return false;
    if (field->type == FIELD_JSON) return writer->with_json;
    return field->type != FIELD_OPERATIONS && field->type != FIELD_RESULTS && field->type != FIELD_LEASES;
}

/* A patch lists the fields that the client gave. Any other record lists the fields that have a value. */
static void write_record(struct writer *writer, const struct record *record, const void *data)
{
    const struct field *changes = record_changes(record);
    json_open(&writer->json, '{');
    for (size_t i = 0; i < record->field_count; i++) {
        const struct field *field = &record->fields[i];
        if (!is_recorded(writer, field)) continue;
        if (changes ? !(number_at(changes, data) >> field->number & 1) : is_empty(field, data)) continue;
        json_key(&writer->json, field->name);
        write_value(writer, field, data);
    }
    json_close(&writer->json, '}');
}

static struct slice arguments_text(struct arena *arena, uint64_t level, const struct operation *operation,
                                   const void *args, bool is_brief)
{
    struct buffer text = {0};
    bool on_auth = operation->on && slice_starts_with(slice_text(operation->on), SLICE("/auth/"));
    write_record(&(struct writer){{&text, false}, level, on_auth, is_brief}, operation->args, args);
    struct slice arguments = arena_copy(arena, buffer_slice(&text));
    buffer_free(&text);
    return arguments;
}

struct slice journal_arguments(struct arena *arena, uint64_t level, const struct operation *operation,
                               const void *args)
{
    return arguments_text(arena, level, operation, args, false);
}

struct slice journal_brief_arguments(struct arena *arena, uint64_t level, const struct operation *operation,
                                     const void *args)
{
    return arguments_text(arena, level, operation, args, true);
}
