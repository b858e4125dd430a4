/* The protobuf wire format (https://protobuf.dev/programming-guides/encoding/). */
#include "api/etcd/schema.h"

#include "base/check.h"

enum wire_type { WIRE_VARINT = 0, WIRE_FIXED64 = 1, WIRE_LENGTH = 2, WIRE_FIXED32 = 5 };

enum {
    DEPTH_MAX = 258, /* etcd accepts 129 levels of transactions, and each takes two messages. */
    FIELD_NUMBER_MAX = (1 << 29) - 1
};

/* --- decoding --- */

/* One field as it appears on the wire. */
struct wire_field {
    uint64_t number, wire_type;
    uint64_t varint;
    struct slice bytes;
};

/* Unlike take_varint, this accepts a varint that is longer than necessary, as protobuf requires. */
static bool take_any_varint(struct slice *input, uint64_t *value)
{
    *value = 0;
    for (size_t i = 0; i < input->size && i < 10; i++) {
        *value |= (uint64_t)(input->data[i] & 127) << (7 * i);
        if (input->data[i] & 128) continue;
        *input = slice_skip(*input, i + 1);
        return true;
    }
    return false;
}

/* Returns NULL, or what is wrong with the input. */
static const char *take_wire_field(struct slice *input, struct wire_field *wire)
{
    static const char bad_varint[] = "has a varint that is truncated or longer than 10 bytes";
    uint64_t tag, size = 0;
    if (!take_any_varint(input, &tag)) return bad_varint;
    *wire = (struct wire_field){.number = tag >> 3, .wire_type = tag & 7};
    if (!wire->number || wire->number > FIELD_NUMBER_MAX) return "has an invalid field number";
    switch (wire->wire_type) {
    case WIRE_VARINT:
        return take_any_varint(input, &wire->varint) ? NULL : bad_varint;
    case WIRE_LENGTH:
        if (!take_any_varint(input, &size)) return bad_varint;
        break;
    case WIRE_FIXED64:
        size = 8;
        break;
    case WIRE_FIXED32:
        size = 4;
        break;
    default:
        return "has a field with an unsupported wire type";
    }
    return size <= input->size && take_bytes(input, size, &wire->bytes) ? NULL : "ends inside a field";
}

static const struct etcd_field *find_field(const struct etcd_type *type, uint64_t number)
{
    /* Most tables have no gaps in their numbers. */
    if (number <= type->count && type->fields[number - 1].number == number) return &type->fields[number - 1];
    for (size_t i = 0; i < type->count; i++)
        if (type->fields[i].number == number) return &type->fields[i];
    return NULL;
}

static bool decode_packed(struct etcd_decoder *decoder, const struct etcd_type *type,
                          const struct etcd_field *field, struct slice input, void *message)
{
    while (input.size) {
        uint64_t number;
        if (!take_any_varint(&input, &number))
            return etcd_decoder_fail(decoder, type, field, "has an invalid packed varint");
        void *value = etcd_decoder_place(decoder, type, field, message);
        if (!value) return false;
        etcd_store_number(field, value, number);
    }
    return true;
}

static bool decode_message(struct etcd_decoder *decoder, const struct etcd_type *type, struct slice input,
                           void *message);

static bool decode_field(struct etcd_decoder *decoder, const struct etcd_type *type,
                         const struct etcd_field *field, const struct wire_field *wire, void *message)
{
    bool number = etcd_is_number(field);
    if (number && field->repeated && wire->wire_type == WIRE_LENGTH)
        return decode_packed(decoder, type, field, wire->bytes, message);
    if (wire->wire_type != (number ? WIRE_VARINT : WIRE_LENGTH))
        return etcd_decoder_fail(decoder, type, field, "has the wrong wire type");
    void *value = etcd_decoder_place(decoder, type, field, message);
    if (!value) return false;
    if (field->type) return decode_message(decoder, field->type, wire->bytes, value);
    if (number)
        etcd_store_number(field, value, wire->varint);
    else
        *(struct slice *)value = wire->bytes;
    return true;
}

/* Merges the input into the message: the last value of a scalar field wins, and lists grow. */
static bool decode_message(struct etcd_decoder *decoder, const struct etcd_type *type, struct slice input,
                           void *message)
{
    if (decoder->depth == DEPTH_MAX) {
        decoder->error->too_complex = true;
        return etcd_decoder_fail(decoder, type, NULL, "is nested too deeply");
    }
    decoder->depth++;
    while (input.size) {
        struct wire_field wire;
        const char *problem = take_wire_field(&input, &wire);
        if (problem) return etcd_decoder_fail(decoder, type, NULL, problem);
        const struct etcd_field *field = find_field(type, wire.number);
        if (field && !decode_field(decoder, type, field, &wire, message)) return false;
    }
    decoder->depth--;
    return true;
}

void *etcd_decode_protobuf(const struct etcd_type *type, struct slice input, struct arena *arena,
                           struct etcd_decode_error *error)
{
    struct etcd_decoder decoder = etcd_decoder_start(input.size, arena, error);
    void *message = arena_alloc(arena, type->size);
    return decode_message(&decoder, type, input, message) ? message : NULL;
}

const void *etcd_take_element(const struct etcd_field *field, struct slice *encoded, struct arena *arena)
{
    struct etcd_decode_error error = {0};
    struct etcd_decoder decoder = {.arena = arena, .error = &error, .budget = SIZE_MAX};
    struct wire_field wire;
    void *element = arena_alloc(arena, field->type->size);
    bool valid = !take_wire_field(encoded, &wire) && wire.number == field->number &&
                 decode_message(&decoder, field->type, wire.bytes, element);
    CHECK(valid);
    return element;
}

/* --- encoding --- */

/* The encoder writes from back to front, so that it knows the size of a nested message when it writes the length
 * before it. It runs twice, and the first run only counts. */
struct writer {
    uint8_t *end; /* NULL while counting */
    size_t size;
};

static void prepend_bytes(struct writer *writer, struct slice bytes)
{
    writer->size += bytes.size;
    if (writer->end && bytes.size) memcpy(writer->end - writer->size, bytes.data, bytes.size);
}

static void prepend_varint(struct writer *writer, uint64_t value)
{
    writer->size += (size_t)(70 - __builtin_clzll(value | 1)) / 7;
    if (!writer->end) return;
    uint8_t *at = writer->end - writer->size;
    for (; value >= 128; value >>= 7) *at++ = (uint8_t)(value | 128);
    *at = (uint8_t)value;
}

/* Prepends the tag and length of everything that was written since the writer had the size `before`. */
static void prepend_length(struct writer *writer, unsigned number, size_t before)
{
    prepend_varint(writer, writer->size - before);
    prepend_varint(writer, number << 3 | WIRE_LENGTH);
}

static void prepend_message(struct writer *writer, const struct etcd_type *type, const void *message);

static void prepend_value(struct writer *writer, const struct etcd_field *field, const void *value)
{
    size_t before = writer->size;
    if (etcd_is_number(field)) {
        prepend_varint(writer, etcd_load_number(field, value));
        prepend_varint(writer, (unsigned)field->number << 3 | WIRE_VARINT);
        return;
    }
    if (field->type)
        prepend_message(writer, field->type, value);
    else
        prepend_bytes(writer, *(const struct slice *)value);
    prepend_length(writer, field->number, before);
}

static void prepend_list(struct writer *writer, const struct etcd_field *field, struct etcd_list list)
{
    size_t size = etcd_value_size(field), before = writer->size;
    bool packed = etcd_is_number(field);
    prepend_bytes(writer, list.encoded);
    for (size_t i = list.count; i--;) {
        if (packed)
            prepend_varint(writer, etcd_load_number(field, list.items + i * size));
        else
            prepend_value(writer, field, list.items + i * size);
    }
    if (packed && list.count) prepend_length(writer, field->number, before);
}

static void prepend_message(struct writer *writer, const struct etcd_type *type, const void *message)
{
    for (size_t i = type->count; i--;) {
        const struct etcd_field *field = &type->fields[i];
        if (field->repeated) {
            prepend_list(writer, field, etcd_load_list(field, message));
            continue;
        }
        const void *value = etcd_present_value(field, message);
        if (value) prepend_value(writer, field, value);
    }
}

size_t etcd_protobuf_size(const struct etcd_type *type, const void *message)
{
    struct writer counter = {0};
    prepend_message(&counter, type, message);
    return counter.size;
}

static void append_message(const struct etcd_type *type, const void *message, size_t size, struct buffer *out)
{
    if (!size) return;
    prepend_message(&(struct writer){.end = buffer_reserve(out, size) + size}, type, message);
    out->size += size;
}

void etcd_encode_protobuf(const struct etcd_type *type, const void *message, struct buffer *out)
{
    append_message(type, message, etcd_protobuf_size(type, message), out);
}

void etcd_append_element(unsigned number, const struct etcd_type *type, const void *element,
                         struct buffer *out)
{
    size_t size = etcd_protobuf_size(type, element);
    buffer_add_varint(out, number << 3 | WIRE_LENGTH);
    buffer_add_varint(out, size);
    append_message(type, element, size, out);
}
