/* The JSON form of protobuf messages, as etcd's gateway uses it. Bytes are base64, 64-bit integers are strings,
 * enums are names, and absent fields are omitted. Requests may also use lowerCamelCase field names, and numbers
 * for integers and enums. */
#include "api/etcd/schema.h"

#include "base/base64.h"
#include "base/json.h"
#include "base/json_read.h"

/* --- decoding --- */

/* Returns true if `given` is the lowerCamelCase form of `name`. */
static bool is_camel_case_of(struct slice given, const char *name)
{
    size_t i = 0;
    for (; *name && i < given.size; name++, i++) {
        int expected = *name == '_' ? *++name - 'a' + 'A' : *name;
        if (given.data[i] != expected) return false;
    }
    return !*name && i == given.size;
}

static const struct etcd_field *find_field(const struct etcd_type *type, struct slice name)
{
    for (size_t i = 0; i < type->count; i++)
        if (slice_is(name, type->fields[i].name) || is_camel_case_of(name, type->fields[i].name))
            return &type->fields[i];
    return NULL;
}

/* Parses a decimal integer of at most `max`. A signed integer may be as low as -max - 1. */
static bool parse_integer(struct slice text, uint64_t max, bool is_signed, uint64_t *number)
{
    bool negative = is_signed && text.size && text.data[0] == '-';
    uint64_t magnitude = 0, limit = max + negative;
    if (text.size == (size_t)negative) return false;
    for (size_t i = negative; i < text.size; i++) {
        uint64_t digit = (uint64_t)text.data[i] - '0';
        if (digit > 9 || magnitude > (limit - digit) / 10) return false;
        magnitude = magnitude * 10 + digit;
    }
    *number = negative ? -magnitude : magnitude;
    return true;
}

/* Returns NULL, or what is wrong with the value. */
static const char *parse_number(const struct etcd_field *field, struct slice json, struct arena *arena,
                                uint64_t *number)
{
    bool quoted = json.data[0] == '"';
    struct slice text = quoted ? json_unquote(json, arena) : json;
    if (field->kind == ETCD_KIND_INT64)
        return parse_integer(text, INT64_MAX, true, number) ? NULL : "must be a signed 64-bit integer";
    if (field->kind == ETCD_KIND_UINT64)
        return parse_integer(text, UINT64_MAX, false, number) ? NULL : "must be an unsigned 64-bit integer";
    if (field->kind == ETCD_KIND_BOOL) {
        *number = slice_is(json, "true");
        return *number || slice_is(json, "false") ? NULL : "must be true or false";
    }
    if (parse_integer(json, INT32_MAX, true, number)) return NULL;
    for (*number = 0; field->values[*number]; ++*number)
        if (slice_is(text, field->values[*number])) return NULL;
    return "must be the upper-case name or the number of one of its values";
}

/* Rewrites the variants of base64 that etcd accepts for base64_decode: the URL-safe alphabet, line breaks, missing
 * padding and nonzero trailing bits. The last group is filled with zero digits, each of which decodes to one
 * surplus byte. Returns false if the length or the padding is invalid. */
static bool normalize_base64(struct slice text, struct buffer *out, size_t *surplus)
{
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = text.data[i];
        if (byte != '\r' && byte != '\n') buffer_add_byte(out, byte == '-' ? '+' : byte == '_' ? '/' : byte);
    }
    bool padded = out->size % 4 == 0;
    for (int i = 0; padded && i < 2 && out->size && out->data[out->size - 1] == '='; i++) out->size--;
    *surplus = (4 - out->size % 4) % 4;
    if (*surplus == 3 || (out->size && out->data[out->size - 1] == '=')) return false;
    buffer_add(out, "AA", *surplus);
    return true;
}

static bool decode_variant(struct slice text, struct buffer *out)
{
    uint8_t array[256];
    struct buffer normal = BUFFER_ON(array);
    size_t surplus;
    bool valid = normalize_base64(text, &normal, &surplus) && base64_decode(buffer_slice(&normal), out);
    if (valid) out->size -= surplus;
    buffer_free(&normal);
    return valid;
}

static bool decode_base64(struct slice text, struct arena *arena, struct slice *bytes)
{
    *bytes = (struct slice){0};
    if (!text.size) return true;
    size_t capacity = (text.size + 3) / 4 * 3;
    uint8_t *memory = arena_alloc(arena, capacity);
    struct buffer out = {.data = memory, .capacity = capacity, .lent = memory};
    bool valid = base64_decode(text, &out) || decode_variant(text, &out);
    if (out.size) *bytes = buffer_slice(&out);
    return valid;
}

/* Returns NULL, or what is wrong with the value. */
static const char *decode_scalar(const struct etcd_field *field, struct slice json, struct arena *arena,
                                 void *value)
{
    if (etcd_is_number(field)) {
        uint64_t number = 0;
        const char *problem = parse_number(field, json, arena, &number);
        etcd_store_number(field, value, number);
        return problem;
    }
    if (field->kind == ETCD_KIND_BYTES)
        return json.data[0] == '"' && decode_base64(json_unquote(json, arena), arena, value)
                   ? NULL
                   : "must be a base64 string";
    if (json.data[0] != '"') return "must be a string";
    *(struct slice *)value = arena_copy(arena, json_unquote(json, arena));
    return NULL;
}

static bool decode_object(struct etcd_decoder *decoder, const struct etcd_type *type, struct slice json,
                          void *message);

static bool decode_value(struct etcd_decoder *decoder, const struct etcd_type *type,
                         const struct etcd_field *field, struct slice json, void *message)
{
    void *value = etcd_decoder_place(decoder, type, field, message);
    if (!value) return false;
    if (field->type && json.data[0] == '{') return decode_object(decoder, field->type, json, value);
    const char *problem =
        field->type ? "must be an object" : decode_scalar(field, json, decoder->arena, value);
    return !problem || etcd_decoder_fail(decoder, type, field, problem);
}

static bool decode_array(struct etcd_decoder *decoder, const struct etcd_type *type,
                         const struct etcd_field *field, struct slice json, void *message)
{
    if (json.data[0] != '[') return etcd_decoder_fail(decoder, type, field, "must be an array");
    struct slice inside = json_inside(json), item;
    while (json_next(&inside, NULL, &item))
        if (!decode_value(decoder, type, field, item, message)) return false;
    return true;
}

/* json_check has already limited the depth. */
static bool decode_object(struct etcd_decoder *decoder, const struct etcd_type *type, struct slice json,
                          void *message)
{
    struct slice inside = json_inside(json), name, value;
    while (json_next(&inside, &name, &value)) {
        const struct etcd_field *field = find_field(type, json_unquote(name, decoder->arena));
        if (!field || slice_is(value, "null")) continue;
        etcd_clear_field(field, message); /* The object may have the field in both spellings. */
        if (!(field->repeated ? decode_array : decode_value)(decoder, type, field, value, message))
            return false;
    }
    return true;
}

void *etcd_decode_json(const struct etcd_type *type, struct slice input, struct arena *arena,
                       struct etcd_decode_error *error)
{
    struct etcd_decoder decoder = etcd_decoder_start(input.size, arena, error);
    struct json_fault fault;
    if (!json_check(input, arena, &fault)) {
        error->text = arena_printf(arena, "the message %s, at byte %zu", fault.what, fault.at);
        return NULL;
    }
    input = json_trim(input);
    if (input.data[0] != '{') {
        etcd_decoder_fail(&decoder, type, NULL, "must be an object");
        return NULL;
    }
    void *message = arena_alloc(arena, type->size);
    return decode_object(&decoder, type, input, message) ? message : NULL;
}

/* --- encoding --- */

void etcd_json_string(struct json *json, struct slice text)
{
    uint8_t array[256];
    struct buffer valid = BUFFER_ON(array);
    while (text.size) {
        size_t size = utf8_size(text);
        buffer_add(&valid, text.data, size);
        if (size == text.size) break;
        buffer_add_slice(&valid, text.data[size] ? SLICE("\xef\xbf\xbd") : SLICE("\0"));
        text = slice_skip(text, size + 1);
    }
    json_text(json, buffer_slice(&valid));
    buffer_free(&valid);
}

static void encode_enum(struct json *json, const struct etcd_field *field, int32_t number)
{
    int32_t i = 0;
    while (field->values[i] && i != number) i++;
    if (field->values[i])
        json_text(json, slice_text(field->values[i]));
    else
        json_int(json, number);
}

static void encode_object(struct json *json, const struct etcd_type *type, const void *message);

static void encode_value(struct json *json, const struct etcd_field *field, const void *value)
{
    struct json inside = {.out = json->out};
    switch (field->kind) {
    case ETCD_KIND_BOOL:
        json_bool(json, *(const bool *)value);
        return;
    case ETCD_KIND_ENUM:
        encode_enum(json, field, *(const int32_t *)value);
        return;
    case ETCD_KIND_STRING:
        etcd_json_string(json, *(const struct slice *)value);
        return;
    case ETCD_KIND_MESSAGE:
    case ETCD_KIND_HEADER:
        encode_object(json, field->type, value);
        return;
    case ETCD_KIND_INT64:
        json_raw(json, SLICE("\""));
        json_int(&inside, *(const int64_t *)value);
        break;
    case ETCD_KIND_UINT64:
        json_raw(json, SLICE("\""));
        json_uint(&inside, *(const uint64_t *)value);
        break;
    case ETCD_KIND_BYTES:
        json_raw(json, SLICE("\""));
        base64_encode(*(const struct slice *)value, json->out);
        break;
    }
    buffer_add_byte(json->out, '"');
}

static void encode_list(struct json *json, const struct etcd_field *field, struct etcd_list list,
                        struct etcd_part part)
{
    if (!list.count && !list.encoded.size) return;
    struct arena arena = {0};
    if (part.first) {
        json_key(json, field->name);
        json_open(json, '[');
    }
    for (size_t i = 0; i < list.count; i++)
        encode_value(json, field, list.items + i * etcd_value_size(field));
    while (list.encoded.size) {
        encode_value(json, field, etcd_take_element(field, &list.encoded, &arena));
        arena_reset(&arena);
    }
    if (part.last) json_close(json, ']');
    arena_free(&arena);
}

static void encode_part(struct json *json, const struct etcd_type *type, const void *message,
                        struct etcd_part part)
{
    if (part.first) json_open(json, '{');
    for (size_t i = 0; i < type->count; i++) {
        const struct etcd_field *field = &type->fields[i];
        if (field->repeated) {
            encode_list(json, field, etcd_load_list(field, message), part);
            continue;
        }
        const void *value = etcd_present_value(field, message);
        if (!value) continue;
        json_key(json, field->name);
        encode_value(json, field, value);
    }
    if (part.last) json_close(json, '}');
}

static void encode_object(struct json *json, const struct etcd_type *type, const void *message)
{
    encode_part(json, type, message, (struct etcd_part){.first = true, .last = true});
}

void etcd_encode_json(const struct etcd_type *type, const void *message, struct buffer *out)
{
    encode_object(&(struct json){.out = out}, type, message);
}

void etcd_encode_json_part(const struct etcd_type *fields, const void *message, struct etcd_part part,
                           struct buffer *out)
{
    encode_part(&(struct json){.out = out, .comma = !part.first}, fields, message, part);
}
