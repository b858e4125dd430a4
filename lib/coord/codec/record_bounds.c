#include "coord/codec/record_bounds.h"

#include "coord/codec/record_field.h"
#include "coord/operation.h"

/* The limits of a field whose `max` is 0. */
enum { STRING_MAX_DEFAULT = 255, JSON_MAX_DEFAULT = 4096, ITEMS_MAX_DEFAULT = 1000 };

static uint64_t number_max(const struct field *field)
{
    uint64_t choices = 0;
    if (field->type == FIELD_CHOICE) {
        while (field->choices[choices]) choices++;
        return choices;
    }
    if (field->max) return field->max;
    return field->type == FIELD_TIME ? FIELD_TIME_MAX : (uint64_t)FIELD_SIGNED_MAX;
}

/* Zero stands for an absent number. */
static struct slice check_number(const struct field *field, uint64_t value, struct arena *arena)
{
    if (!value || field->type == FIELD_LEASE || (field->flags & (FIELD_SIGNED | FIELD_FRACTION)))
        return (struct slice){0};
    if (value >= field->min && value <= number_max(field)) return (struct slice){0};
    return arena_printf(arena, "%s must be from %llu to %llu", field->name, (unsigned long long)field->min,
                        (unsigned long long)number_max(field));
}

static struct slice check_string(const struct field *field, struct slice value, struct arena *arena)
{
    size_t min = field->type == FIELD_NAME && !field->min ? 1 : field->min;
    size_t max = field->type == FIELD_JSON ? JSON_MAX_DEFAULT : STRING_MAX_DEFAULT;
    if (field->max && field->type != FIELD_TEXTS) max = field->max;
    if (value.size < min || value.size > max)
        return arena_printf(arena, "%s must be %zu to %zu bytes long, but it has %zu", field->name, min, max,
                            value.size);
    if (field->type != FIELD_BYTES && field->type != FIELD_JSON && !utf8_valid(value))
        return arena_printf(arena, "%s must be UTF-8", field->name);
    return (struct slice){0};
}

static struct slice check_item(const struct field *field, struct list list, size_t index, struct arena *arena)
{
    if (field->type == FIELD_TEXTS) return check_string(field, ((struct slice *)list.items)[index], arena);
    if (field->type == FIELD_OPERATIONS) {
        const struct operation_item *item = (struct operation_item *)list.items + index;
        return record_check_bounds(item->operation->args, item->args, arena);
    }
    if (field->type != FIELD_LIST) return (struct slice){0};
    const void *item = item_at(field, list, index);
    /* An item that could not be parsed carries its error, and the state machine reads nothing else of it. */
    if ((field->flags & FIELD_EACH) && ((const struct slice *)item)->size) return (struct slice){0};
    return record_check_bounds(field->record, item, arena);
}

static struct slice check_list(const struct field *field, struct list list, struct arena *arena)
{
    size_t max = field->max ? field->max : ITEMS_MAX_DEFAULT;
    struct slice error = {0};
    if (list.count > max) return arena_printf(arena, "%s may have at most %zu items", field->name, max);
    for (size_t i = 0; i < list.count && !error.size; i++) error = check_item(field, list, i, arena);
    return error;
}

static struct slice check_field(const struct record *record, const struct field *field, const void *data,
                                struct arena *arena)
{
    if (is_number(field)) return check_number(field, number_at(field, data), arena);
    if (field->type == FIELD_RECORD && pointer_at(field, data))
        return record_check_bounds(field->record, pointer_at(field, data), arena);
    if (field->type == FIELD_RECORD || field->type == FIELD_BOOL) return (struct slice){0};
    if (field->type >= FIELD_TEXTS) return check_list(field, list_at(field, data), arena);
    struct slice value = slice_at(field, data);
    /* The bound of a time zone applies to its name, but the field holds the longer stored form. */
    bool unchecked = field->type == FIELD_ZONE || (!value.size && !record_requires(record, field));
    return unchecked ? (struct slice){0} : check_string(field, value, arena);
}

struct slice record_check_bounds(const struct record *record, const void *data, struct arena *arena)
{
    for (size_t i = 0; i < record->field_count; i++) {
        const struct field *field = &record->fields[i];
        if ((field->flags & FIELD_HIDDEN) && !field->max) continue; /* No client input reaches it. */
        struct slice error = check_field(record, field, data, arena);
        if (error.size) return error;
    }
    return (struct slice){0};
}

void *record_with_defaults(const struct record *record, struct arena *arena)
{
    char *data = arena_alloc(arena, record->size);
    for (size_t i = 0; i < record->field_count; i++) {
        const struct field *field = &record->fields[i];
        if (field->initial) memcpy(data + field->offset, &field->initial, sizeof field->initial);
    }
    return data;
}
