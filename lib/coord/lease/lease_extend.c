#include "coord/lease/lease_extend.h"

#include "base/check.h"
#include "coord/lease/lease_dormant.h"

void lease_extend(struct apply *apply, uint64_t lease, uint64_t ttl_ms)
{
    struct lease_row row;
    struct key key = key_numbered(KEY_LEASE, lease);
    CHECK(lease_get(apply, lease, &row));
    if (ttl_ms > row.ttl_ms) {
        if (row.dormant_ms) lease_dormant_remove(apply, &row);
        row.ttl_ms = ttl_ms;
        row_put(apply, key_slice(&key), lease_row_record, &row);
    }
    lease_touch(apply, lease);
}
