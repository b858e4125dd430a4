/* See protected_since.h. */
#include "coord/gap/protected_since.h"

#include "coord/access/access_row.h"
#include "coord/gap/gap_denial.h"

static const struct field fields[] = {FIELD(1, UINT, protected_data, kinds, "kinds", .max = DATA_ALL)};
const struct record protected_data_record = RECORD("protected_data", protected_data, fields);

void protected_data_store(struct apply *apply, const void *args)
{
    struct access_row row = access_row_of(apply->rows);
    row.protected_kinds = ((const struct protected_data *)args)->kinds;
    if (!(row.protected_kinds & DATA_KEYS))
        row.keys_since = 0;
    else if (!row.keys_since)
        row.keys_since = apply->index;
    access_row_store(apply, row);
    apply_answer(apply, OUTCOME_OK, NULL, NULL);
}

unsigned protected_data_stored(struct rows *rows)
{
    return (unsigned)access_row_of(rows).protected_kinds;
}

/* Queries count too, because a condition reveals what it reads. */
static unsigned data_of(const struct operation_item *item, unsigned data_of_leases)
{
    static const struct access_gap gap;
    const struct operation *operation = item->operation;
    const struct operation_item *part;
    unsigned data = operation->on ? gap_data_of_path(&gap, slice_text(operation->on)) : DATA_OTHER;
    if (slice_starts_with(slice_text(operation->name), SLICE("lease."))) data |= data_of_leases;
    for (size_t i = 0; (part = operation_part(operation, item->args, i)); i++)
        data |= data_of(part, data_of_leases);
    return data;
}

/* An action on a lease could end the keys of that lease. The gap has checked that only if keys were protected by then. */
bool protected_data_concerns(struct rows *rows, struct list operations, uint64_t created)
{
    struct access_row row = access_row_of(rows);
    const struct operation_item *items = operations.items;
    for (size_t i = 0; row.protected_kinds && i < operations.count; i++)
        if (data_of(&items[i], row.keys_since > created ? DATA_KEYS : 0) & row.protected_kinds) return true;
    return false;
}
