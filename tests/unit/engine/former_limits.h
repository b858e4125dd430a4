/* The limits that later levels have raised. No release stored an entry that exceeds the limits of its level, and no node
 * checks them any more, so a generator of entries for such a level must keep them itself. */
#ifndef COORDD_TESTS_UNIT_ENGINE_FORMER_LIMITS_H
#define COORDD_TESTS_UNIT_ENGINE_FORMER_LIMITS_H

#include "coord/codec/record_field.h"
#include "coord/operation.h"

#include <string.h>

static inline bool exceeds_former_limit(const char *operation, const struct field *field, uint64_t value,
                                        uint64_t level)
{
    enum { DAY_MS = 24 * 3600 * 1000, HALF_OPEN = 3, TOKENS = 1000000 };
    static const struct {
        const char *prefix, *field;
        uint64_t max, raised_at;
    } limits[] = {
        {"lease.", "ttl", DAY_MS, 3},       {"kv.", "ttl", DAY_MS, 3},
        {"breaker.", "turn", HALF_OPEN, 5}, {"limit.", "rate", TOKENS, 5},
        {"limit.", "burst", TOKENS, 5},     {"limit.", "cost", TOKENS, 5},
        {"limit.", "per", DAY_MS, 5},       {"queue.", "backoff_factor", 10, 5},
        {"queue.", "error", 1024, 7},       {"queue.", "priority", 15, 7},
        {"schedule.", "priority", 15, 7},   {"queue.", "cursor", 60, 8},
    };
    for (size_t i = 0; i < sizeof limits / sizeof *limits; i++)
        if (level < limits[i].raised_at && value > limits[i].max &&
            strcmp(field->name, limits[i].field) == 0 &&
            slice_starts_with(slice_text(operation), slice_text(limits[i].prefix)))
            return true;
    return false;
}

/* `data` has the arguments of the operation, or a record within them. */
static inline bool keeps_former_limits(const char *operation, const struct record *record, const void *data,
                                       uint64_t level)
{
    bool keeps = true;
    for (const struct field *field = record->fields; field < record->fields + record->field_count; field++) {
        if (is_number(field)) keeps &= !exceeds_former_limit(operation, field, number_at(field, data), level);
        if (field->type == FIELD_TEXT)
            keeps &= !exceeds_former_limit(operation, field, slice_at(field, data).size, level);
        if (field->type != FIELD_LIST && field->type != FIELD_OPERATIONS) continue;
        struct list list = list_at(field, data);
        const struct operation_item *items = list.items;
        for (size_t i = 0; i < list.count; i++)
            keeps &= field->type == FIELD_LIST
                         ? keeps_former_limits(operation, field->record, item_at(field, list, i), level)
                         : keeps_former_limits(items[i].operation->name, items[i].operation->args,
                                               items[i].args, level);
    }
    return keeps;
}

#endif
