/* Prints records for scripts, and selects the fields that a script names. */
#include "tests/script/output.h"

#include "base/json_read.h"
#include "coord/codec/record_field.h"
#include "coord/operation.h"

/* This distinguishes a record from a user's object, which must match exactly. It is valid JSON, but cannot
 * occur in a value, because values have no line breaks. */
#define RECORD_START "{\r"
#define ABSENT "\"<absent>\""

static void write_name(struct slice quoted, struct json *json)
{
    json_raw(json, quoted);
    buffer_add_byte(json->out, ':');
    json->comma = false;
}

/* --- printing: these functions copy the product's JSON, and mark the records in it --- */

static void mark_record(const struct record *record, const void *data, struct slice text, struct json *json);

static void open_record(struct json *json)
{
    json_raw(json, SLICE(RECORD_START));
    json->comma = false;
}

static void note_if_absent(struct slice object, const char *name, struct json *json)
{
    struct arena arena = {0};
    if (!json_member(object, name, &arena).size) {
        json_key(json, name);
        json_raw(json, SLICE(ABSENT));
    }
    arena_free(&arena);
}

static void mark_result(const struct operation_result *result, struct slice text, struct json *json)
{
    struct slice inside = json_inside(text), name, value;
    open_record(json);
    while (json_next(&inside, &name, &value)) {
        write_name(name, json);
        if (result->shape && slice_is(name, "\"result\""))
            mark_record(result->shape, result->data, value, json);
        else
            json_raw(json, value);
    }
    note_if_absent(text, "detail", json);
    json_close(json, '}');
}

static void mark_list(const struct field *field, struct list list, struct slice text, struct json *json)
{
    const struct operation_result *results = list.items;
    const struct operation_item *operations = list.items;
    struct slice inside = json_inside(text), item;
    json_open(json, '[');
    for (size_t i = 0; json_next(&inside, NULL, &item); i++) {
        if (field->type == FIELD_RESULTS)
            mark_result(&results[i], item, json);
        else if (field->type == FIELD_OPERATIONS)
            mark_record(operations[i].operation->args, operations[i].args, item, json);
        else
            mark_record(field->record, item_at(field, list, i), item, json);
    }
    json_close(json, ']');
}

static void mark_field(const struct field *field, const void *data, struct slice text, struct json *json)
{
    if (field->type == FIELD_RECORD && pointer_at(field, data))
        mark_record(field->record, pointer_at(field, data), text, json);
    else if (field->type == FIELD_LIST || field->type == FIELD_OPERATIONS || field->type == FIELD_RESULTS)
        mark_list(field, list_at(field, data), text, json);
    else
        json_raw(json, text);
}

static void mark_record(const struct record *record, const void *data, struct slice text, struct json *json)
{
    struct slice inside = json_inside(text), name, value;
    open_record(json);
    while (json_next(&inside, &name, &value)) {
        const struct field *field = record_field(record, slice_of(name.data + 1, name.size - 2));
        write_name(name, json);
        if (field)
            mark_field(field, data, value, json);
        else
            json_raw(json, value);
    }
    for (size_t i = 0; i < record->field_count; i++)
        if (!(record->fields[i].flags & FIELD_HIDDEN)) note_if_absent(text, record->fields[i].name, json);
    json_close(json, '}');
}

void output_record(const struct record *record, const void *data, struct buffer *out)
{
    struct buffer text = {0};
    record_json(record, data, &(struct json){&text, false});
    mark_record(record, data, buffer_slice(&text), &(struct json){out, false});
    buffer_free(&text);
}

/* --- selecting --- */

static void select_value(struct slice expected, struct slice actual, struct json *json);

/* Returns the value of the field, or an empty slice. */
static struct slice find_field(struct slice object, struct slice quoted)
{
    struct slice inside = json_inside(object), name, value;
    while (json_next(&inside, &name, &value))
        if (slice_equal(name, quoted)) return value;
    return SLICE("");
}

static void select_fields(struct slice expected, struct slice actual, struct json *json)
{
    struct slice name, value;
    json_open(json, '{');
    for (struct slice inside = json_inside(actual); json_next(&inside, &name, &value);) {
        struct slice wanted = find_field(expected, name);
        if (!wanted.size) continue;
        write_name(name, json);
        select_value(wanted, value, json);
    }
    for (struct slice inside = json_inside(expected); json_next(&inside, &name, &value);) {
        if (find_field(actual, name).size) continue;
        write_name(name, json);
        json_raw(json, SLICE(ABSENT));
    }
    json_close(json, '}');
}

static void select_items(struct slice expected, struct slice actual, struct json *json)
{
    struct slice wanted_items = json_inside(expected), items = json_inside(actual), wanted, item;
    json_open(json, '[');
    while (json_next(&items, NULL, &item))
        select_value(json_next(&wanted_items, NULL, &wanted) ? wanted : item, item, json);
    json_close(json, ']');
}

/* If the expected value is missing or has a different type, the actual value selects all of its own fields. */
static void select_value(struct slice expected, struct slice actual, struct json *json)
{
    if (!slice_starts_with(expected, slice_of(actual.data, 1))) expected = actual;
    if (slice_starts_with(actual, SLICE(RECORD_START)))
        select_fields(expected, actual, json);
    else if (slice_starts_with(actual, SLICE("[" RECORD_START)))
        select_items(expected, actual, json);
    else
        json_raw(json, actual);
}

/* Returns the valid JSON object with which the text begins, or an empty slice. */
static struct slice leading_object(struct slice text)
{
    struct arena arena = {0};
    struct json_fault fault;
    while (text.size && (text.data[text.size - 1] != '}' || !json_check(text, &arena, &fault))) text.size--;
    arena_free(&arena);
    return text;
}

static void select_line(struct slice expected, struct slice line, struct buffer *out)
{
    struct slice head = slice_of(line.data, 0);
    while (head.size < line.size && !slice_starts_with(slice_skip(line, head.size), SLICE(RECORD_START)))
        head.size++;
    struct slice record = leading_object(slice_skip(line, head.size));
    struct slice wanted =
        slice_starts_with(expected, head) ? leading_object(slice_skip(expected, head.size)) : record;
    buffer_add_slice(out, head);
    if (record.size) select_value(wanted, record, &(struct json){out, false});
    buffer_add_slice(out, slice_skip(line, head.size + record.size));
    buffer_add_byte(out, '\n');
}

void output_select(struct slice expected, struct buffer *output)
{
    struct buffer selected = {0};
    for (struct slice lines = buffer_slice(output); lines.size;)
        select_line(slice_take_until(&expected, '\n'), slice_take_until(&lines, '\n'), &selected);
    buffer_free(output);
    *output = selected;
}
