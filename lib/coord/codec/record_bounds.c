#include "coord/codec/record_bounds.h"

#include "coord/codec/record_field.h"
#include "coord/operation.h"

enum { STRING_MAX_DEFAULT = 255 };

/* Zero stands for an absent number. */
static struct slice check_number(const struct field *field, uint64_t value, struct arena *arena)
{
    uint64_t max = field->max ? field->max : (uint64_t)FIELD_SIGNED_MAX;
    if (!value || (field->flags & (FIELD_SIGNED | FIELD_FRACTION)) || (value >= field->min && value <= max))
        return (struct slice){0};
    return arena_printf(arena, "%s must be from %llu to %llu", field->name, (unsigned long long)field->min,
                        (unsigned long long)max);
}

static struct slice check_string(const struct field *field, struct slice value, struct arena *arena)
{
    size_t max = field->max ? field->max : STRING_MAX_DEFAULT;
    bool absent = !value.size && !(field->flags & FIELD_REQUIRED);
    if (!absent && (value.size < field->min || value.size > max))
        return arena_printf(arena, "%s must be %zu to %zu bytes long, but it has %zu", field->name,
                            (size_t)field->min, max, value.size);
    if (field->type != FIELD_BYTES && !utf8_valid(value))
        return arena_printf(arena, "%s must be UTF-8", field->name);
    return (struct slice){0};
}

static struct slice check_list(const struct field *field, struct list list, struct arena *arena)
{
    const struct operation_item *operations = list.items;
    struct slice error = {0};
    if (field->max && list.count > field->max)
        return arena_printf(arena, "%s may have at most %zu items", field->name, (size_t)field->max);
    for (size_t i = 0; i < list.count && !error.size; i++)
        error = field->type == FIELD_LIST
                    ? record_check_bounds(field->record, item_at(field, list, i), arena)
                    : record_check_bounds(operations[i].operation->args, operations[i].args, arena);
    return error;
}

struct slice record_check_bounds(const struct record *record, const void *data, struct arena *arena)
{
    struct slice error = {0};
    for (size_t i = 0; i < record->field_count && !error.size; i++) {
        const struct field *field = &record->fields[i];
        if ((field->flags & FIELD_HIDDEN) && !field->max) continue; /* No client input reaches it. */
        if (field->type == FIELD_UINT || field->type == FIELD_DURATION)
            error = check_number(field, number_at(field, data), arena);
        else if (field->type == FIELD_BYTES || field->type == FIELD_TEXT || field->type == FIELD_NAME)
            error = check_string(field, slice_at(field, data), arena);
        else if (field->type == FIELD_LIST || field->type == FIELD_OPERATIONS)
            error = check_list(field, list_at(field, data), arena);
        else if (field->type == FIELD_RECORD && pointer_at(field, data))
            error = record_check_bounds(field->record, pointer_at(field, data), arena);
    }
    return error;
}
