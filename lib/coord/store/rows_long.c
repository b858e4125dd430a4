#include "coord/store/key.h"
#include "coord/store/rows.h"

bool rows_next_long(struct rows *rows, struct long_key *from, size_t head, struct slice *key,
                    struct slice *value)
{
    if (!rows_seek(rows, long_key_slice(from), key, value)) return false;
    if (!slice_starts_with(*key, slice_of(from->bytes, head))) return false;
    long_key_set(from, *key);
    long_key_byte(from, 0);
    return true;
}
