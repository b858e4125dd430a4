/* See footprint.h. */
#include "coord/footprint.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "coord/budget.h"

/* Returns the number of items in the record's lists, including the lists within those items. */
static uint64_t count_items(const struct record *record, const void *data)
{
    uint64_t count = 0;
    for (const struct field *field = record->fields; field < record->fields + record->field_count; field++) {
        struct list list;
        if (field->type != FIELD_TEXTS && field->type != FIELD_LEASES && field->type != FIELD_LIST) continue;
        memcpy(&list, (const char *)data + field->offset, sizeof list);
        count += list.count;
        for (size_t i = 0; field->type == FIELD_LIST && i < list.count; i++)
            count += count_items(field->record, (const char *)list.items + i * field->record->size);
    }
    return count;
}

static void add(struct footprint *footprint, const struct operation *operation, const void *args)
{
    const struct operation_item *part;
    uint64_t hash = hash_bytes(HASH_BEGIN, slice_text(operation->name)), deleted = footprint->deleted;
    footprint->kinds |= UINT64_C(1) << hash % 64 | UINT64_C(1) << hash % 61 | UINT64_C(1) << hash % 59;
    footprint->items += 1 + count_items(operation->args, args);
    footprint->operation = operation;
    if (operation->touches)
        operation->touches(footprint, args);
    else if (operation->kind == OPERATION_QUERY && operation->page)
        footprint->rows += BUDGET_PAGE;
    if (operation->kind == OPERATION_COMMAND && !(operation->flags & OPERATION_GROWS))
        footprint->deleted = larger(footprint->deleted, deleted + 1);
    /* The operations in `on_expire` of a command that enlarges the state run in a later entry. */
    if (operation->flags & OPERATION_GROWS) return;
    for (size_t i = 0; (part = operation_part(operation, args, i)); i++)
        add(footprint, part->operation, part->args);
}

struct footprint footprint_of(struct apply *reading, const struct operation *operation, const void *args,
                              uint64_t looks)
{
    struct footprint footprint = {.reading = reading, .looks = looks};
    CHECK(reading || !looks);
    add(&footprint, operation, args);
    footprint.rows = lesser(footprint.rows, budget_rows_max(footprint.allowance));
    footprint.returned_bytes = lesser(footprint.returned_bytes, larger(MOVED_STOP, footprint.allowance));
    return footprint;
}

struct slice footprint_name(const struct footprint *footprint, const void *args)
{
    const struct field *field = footprint->operation->args->fields;
    struct slice name;
    CHECK(field->type == FIELD_NAME);
    memcpy(&name, (const char *)args + field->offset, sizeof name);
    return name.size <= field->max ? name : (struct slice){0};
}
