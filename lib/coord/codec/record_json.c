/* Writes records as JSON for clients. */
#include "coord/codec/record_field.h"

#include "base/base64.h"
#include "base/json_field.h"
#include "coord/codec/fraction.h"
#include "coord/operation.h"
#include "coord/calendar/zone.h"

static void json_lease(struct json *json, uint64_t lease)
{
    char text[20] = "L";
    size_t size = 1;
    for (int shift = 60; shift >= 0; shift -= 4) {
        unsigned digit = (unsigned)(lease >> shift) & 15;
        if (digit || size > 1 || shift == 0) text[size++] = "0123456789abcdef"[digit];
    }
    json_text(json, slice_of(text, size));
}

static void json_number(const struct field *field, uint64_t number, struct json *json)
{
    bool null = number == 0 && ((field->flags & FIELD_NULL) || field->type == FIELD_TIME ||
                                field->type == FIELD_LEASE || field->type == FIELD_CHOICE);
    if (null || (field->type == FIELD_REMAINING && number == RECORD_UNKNOWN))
        json_write_null(json);
    else if (field->type == FIELD_TIME)
        json_time(json, number);
    else if (field->type == FIELD_LEASE)
        json_lease(json, number);
    else if (field->flags & FIELD_FRACTION)
        fraction_json(json, number);
    else if (field->type == FIELD_CHOICE)
        json_text(json, slice_text(field->choices[number - 1]));
    else
        field->flags &FIELD_SIGNED ? json_int(json, (int64_t)number) : json_uint(json, number);
}

static void json_result(const struct operation_result *result, struct json *json)
{
    const struct outcome_facts *facts = outcome_facts(result->outcome);
    json_open(json, '{');
    json_string_field(json, "op", result->operation->name);
    json_uint_field(json, "status", (uint64_t)facts->status);
    json_string_field(json, "code", facts->code);
    json_key(json, "result");
    if (result->shape) {
        json_open(json, '{');
        (facts->status < 400 ? record_json_members : record_json_error_members)(result->shape, result->data,
                                                                                json);
        json_close(json, '}');
    } else {
        json_write_null(json);
    }
    if (result->detail.size) json_text_field(json, "detail", result->detail);
    json_close(json, '}');
}

static void json_operation(const struct operation_item *item, struct json *json)
{
    json_open(json, '{');
    json_string_field(json, "op", item->operation->name);
    record_json_members(item->operation->args, item->args, json);
    json_close(json, '}');
}

static void json_list(const struct field *field, struct list list, struct json *json)
{
    json_open(json, '[');
    for (size_t i = 0; i < list.count; i++) {
        if (field->type == FIELD_TEXTS) json_text(json, ((const struct slice *)list.items)[i]);
        if (field->type == FIELD_LEASES) json_lease(json, ((const uint64_t *)list.items)[i]);
        if (field->type == FIELD_LIST) record_json(field->record, item_at(field, list, i), json);
        if (field->type == FIELD_OPERATIONS)
            json_operation(&((const struct operation_item *)list.items)[i], json);
        if (field->type == FIELD_RESULTS)
            json_result(&((const struct operation_result *)list.items)[i], json);
    }
    json_close(json, ']');
}

static void json_base64(struct slice bytes, struct json *json)
{
    struct buffer text = {0};
    base64_encode(bytes, &text);
    json_open(json, '{');
    json_text_field(json, "base64", buffer_slice(&text));
    json_close(json, '}');
    buffer_free(&text);
}

static void json_bytes(const struct field *field, struct slice bytes, struct json *json)
{
    if (field->type == FIELD_JSON && bytes.size)
        json_raw(json, bytes);
    else if (field->type == FIELD_ZONE)
        json_text(json, zone_shown(bytes));
    else if (field->type == FIELD_BYTES && !utf8_valid(bytes))
        json_base64(bytes, json);
    else if (bytes.size == 0 && !(field->flags & FIELD_OMISSIBLE) &&
             (field->type == FIELD_JSON || (field->flags & FIELD_NULL)))
        json_write_null(json);
    else
        json_text(json, bytes);
}

static bool is_absent(const struct record *record, const struct field *field, const void *data)
{
    if (field->flags & FIELD_OMISSIBLE) return bool_at(&record->fields[record->field_count - 1], data);
    return field->type == FIELD_RECORD && !pointer_at(field, data);
}

static bool is_omitted(const struct field *field, const void *data)
{
    if (!(field->flags & FIELD_MAY_BE_OMITTED)) return false;
    if (field->flags & FIELD_HIDDEN) return true;
    if (field->flags & FIELD_CAPS) return !number_at(field, data);
    return field->flags & FIELD_ON_REQUEST ? !list_at(field, data).count : !slice_at(field, data).size;
}

/* The fields with one of the flags in `concealed` are null. */
static void json_members(const struct record *record, const void *data, uint32_t concealed, struct json *json)
{
    for (size_t i = 0; i < record->field_count; i++) {
        const struct field *field = &record->fields[i];
        if (is_omitted(field, data)) continue;
        json_key(json, field->name);
        if (field->flags & concealed) {
            json_write_null(json);
            continue;
        }
        if (is_number(field))
            json_number(field, number_at(field, data), json);
        else if (field->type == FIELD_BOOL)
            json_bool(json, bool_at(field, data));
        else if (is_absent(record, field, data))
            json_write_null(json);
        else if (field->type == FIELD_RECORD)
            record_json(field->record, pointer_at(field, data), json);
        else if (field->type >= FIELD_TEXTS)
            json_list(field, list_at(field, data), json);
        else
            json_bytes(field, slice_at(field, data), json);
    }
}

void record_json_members(const struct record *record, const void *data, struct json *json)
{
    json_members(record, data, 0, json);
}

void record_json_error_members(const struct record *record, const void *data, struct json *json)
{
    json_members(record, data, FIELD_OF_HOLDER, json);
}

void record_json(const struct record *record, const void *data, struct json *json)
{
    json_open(json, '{');
    record_json_members(record, data, json);
    json_close(json, '}');
}
