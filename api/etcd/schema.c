#include "api/etcd/schema.h"

/* An empty message takes two bytes of input and up to a hundred bytes as a struct, so the decoders work within a
 * budget. Its base is more than what a transaction with three full lists needs. */
enum { BUDGET_BASE = 768 * 1024, BUDGET_PER_INPUT_BYTE = 8 };

size_t etcd_value_size(const struct etcd_field *field)
{
    if (field->type) return field->type->size;
    if (field->kind == ETCD_KIND_BOOL) return sizeof(bool);
    if (field->kind == ETCD_KIND_ENUM) return sizeof(int32_t);
    return etcd_is_number(field) ? sizeof(uint64_t) : sizeof(struct slice);
}

uint64_t etcd_load_number(const struct etcd_field *field, const void *value)
{
    if (field->kind == ETCD_KIND_BOOL) return *(const bool *)value;
    if (field->kind == ETCD_KIND_ENUM) return (uint64_t)(int64_t)(*(const int32_t *)value);
    return *(const uint64_t *)value;
}

void etcd_store_number(const struct etcd_field *field, void *value, uint64_t number)
{
    if (field->kind == ETCD_KIND_BOOL)
        *(bool *)value = number != 0;
    else if (field->kind == ETCD_KIND_ENUM)
        *(uint32_t *)value = (uint32_t)number;
    else
        *(uint64_t *)value = number;
}

const void *etcd_present_value(const struct etcd_field *field, const void *message)
{
    const void *value = (const uint8_t *)message + field->offset, *nested;
    if (etcd_is_number(field)) return etcd_load_number(field, value) ? value : NULL;
    if (!field->type) return ((const struct slice *)value)->size ? value : NULL;
    if (field->kind == ETCD_KIND_HEADER) return value;
    memcpy(&nested, value, sizeof nested);
    return nested;
}

struct etcd_type etcd_part_type(const struct etcd_type *type, struct etcd_part part)
{
    size_t list = 0;
    while (!type->fields[list].repeated) list++;
    size_t first = part.first ? 0 : list, end = part.last ? type->count : list + 1;
    return (struct etcd_type){type->name, type->size, type->fields + first, end - first};
}

struct etcd_list etcd_load_list(const struct etcd_field *field, const void *message)
{
    struct etcd_list list;
    memcpy(&list, (const uint8_t *)message + field->offset, sizeof list);
    return list;
}

void etcd_clear_field(const struct etcd_field *field, void *message)
{
    size_t size = field->kind == ETCD_KIND_MESSAGE ? sizeof(void *) : etcd_value_size(field);
    memset((uint8_t *)message + field->offset, 0, field->repeated ? sizeof(struct etcd_list) : size);
}

struct etcd_decoder etcd_decoder_start(size_t input_size, struct arena *arena,
                                       struct etcd_decode_error *error)
{
    *error = (struct etcd_decode_error){0};
    return (struct etcd_decoder){arena, error, BUDGET_BASE + BUDGET_PER_INPUT_BYTE * input_size, 0};
}

bool etcd_decoder_fail(struct etcd_decoder *decoder, const struct etcd_type *type,
                       const struct etcd_field *field, const char *problem)
{
    decoder->error->text = arena_printf(decoder->arena, "%s%s%s %s", type->name, field ? "." : "",
                                        field ? field->name : "", problem);
    return false;
}

static void *allocate(struct etcd_decoder *decoder, size_t size)
{
    size_t aligned = (size + 15) & ~(size_t)15;
    if (aligned > decoder->budget) return NULL;
    decoder->budget -= aligned;
    return arena_alloc(decoder->arena, size);
}

/* The capacity of a decoded list is its count, rounded up to a power of two. */
static void *extend_list(struct etcd_decoder *decoder, const struct etcd_field *field, void *message)
{
    struct etcd_list list = etcd_load_list(field, message);
    size_t size = etcd_value_size(field);
    if (!(list.count & (list.count - 1))) {
        uint8_t *items = allocate(decoder, list.count ? 2 * list.count * size : size);
        if (!items) return NULL;
        if (list.count) memcpy(items, list.items, list.count * size);
        list.items = items;
    }
    void *item = list.items + list.count++ * size;
    memcpy((uint8_t *)message + field->offset, &list, sizeof list);
    return item;
}

static void *nested_message(struct etcd_decoder *decoder, const struct etcd_field *field, void *pointer)
{
    void *nested;
    memcpy(&nested, pointer, sizeof nested);
    if (!nested) nested = allocate(decoder, field->type->size);
    memcpy(pointer, &nested, sizeof nested);
    return nested;
}

void *etcd_decoder_place(struct etcd_decoder *decoder, const struct etcd_type *type,
                         const struct etcd_field *field, void *message)
{
    for (size_t i = 0; field->oneof && i < type->count; i++)
        if (type->fields[i].oneof && &type->fields[i] != field) etcd_clear_field(&type->fields[i], message);
    void *value = (uint8_t *)message + field->offset;
    if (field->repeated)
        value = extend_list(decoder, field, message);
    else if (field->kind == ETCD_KIND_MESSAGE)
        value = nested_message(decoder, field, value);
    if (!value) {
        decoder->error->too_complex = true;
        etcd_decoder_fail(decoder, type, field, "occurs too many times");
    }
    return value;
}
