/* See protected_since.h. */
#include "coord/gap/protected_since.h"

#include "coord/access/access_row.h"
#include "coord/gap/gap_denial.h"

static const struct field fields[] = {FIELD(1, UINT, protected_data, kinds, "kinds", .max = DATA_ALL)};
const struct record protected_data_record = RECORD("protected_data", protected_data, fields);

static uint64_t since(const struct apply *apply, bool is_protected, uint64_t earlier)
{
    if (!is_protected) return 0;
    return earlier ? earlier : apply->index;
}

void protected_data_store(struct apply *apply, const void *args)
{
    uint64_t kinds = ((const struct protected_data *)args)->kinds;
    struct access_row row = access_row_of(apply->rows);
    row.keys_since = since(apply, kinds & DATA_KEYS, row.keys_since);
    row.znodes_since = since(apply, kinds & DATA_ZNODES, row.znodes_since);
    row.other_since = since(apply, kinds & DATA_OTHER, row.other_since);
    access_row_store(apply, row);
    apply_answer(apply, OUTCOME_OK, NULL, NULL);
}

static unsigned kinds_after(struct access_row row, uint64_t index)
{
    return (row.keys_since > index ? DATA_KEYS : 0) | (row.znodes_since > index ? DATA_ZNODES : 0) |
           (row.other_since > index ? DATA_OTHER : 0);
}

unsigned protected_data_stored(struct rows *rows)
{
    return kinds_after(access_row_of(rows), 0);
}

unsigned protected_data_after(struct rows *rows, uint64_t created, const struct caller *by)
{
    return by && by->is_unverified && !gap_caller_is_verified(rows, by)
               ? kinds_after(access_row_of(rows), created)
               : 0;
}
