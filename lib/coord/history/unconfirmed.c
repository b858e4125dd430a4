/* See unconfirmed.h. The ranges of successive recoveries do not overlap. */
#include "coord/history/unconfirmed.h"

#include "base/buffer.h"
#include "coord/store/key.h"

void unconfirmed_add(struct rows *rows, uint64_t committed, uint64_t last)
{
    struct key key = key_numbered(KEY_UNCONFIRMED, last);
    if (committed < last) rows_set_number(rows, key_slice(&key), committed + 1);
}

bool unconfirmed_contains(struct rows *rows, uint64_t revision)
{
    struct key from = key_numbered(KEY_UNCONFIRMED, revision);
    struct slice key, value;
    uint64_t first;
    return rows_seek(rows, key_slice(&from), &key, &value) && take_u64be(&value, &first) && first <= revision;
}
