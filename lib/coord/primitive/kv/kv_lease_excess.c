/* The limit on the size of a lease's keys. Only the excess of long keys is counted, so other keys cost nothing,
 * and the leases of earlier levels need no count. */
#include "coord/primitive/kv/kv.h"

static struct key lease_excess_key(uint64_t lease)
{
    struct key key = key_numbered(KEY_LEASE_KEYS, lease);
    key_byte(&key, 'x');
    return key;
}

uint64_t kv_lease_excess(struct apply *apply, uint64_t lease)
{
    struct key key = lease_excess_key(lease);
    return rows_number(apply->rows, key_slice(&key));
}

void kv_lease_set_excess(struct apply *apply, uint64_t lease, uint64_t excess)
{
    struct key key = lease_excess_key(lease);
    rows_set_number(apply->rows, key_slice(&key), excess);
}

bool kv_lease_admits(struct apply *apply, uint64_t lease, struct slice key)
{
    uint64_t excess = kv_key_excess(key);
    if (!excess || kv_lease_excess(apply, lease) + excess <= KV_LEASE_EXCESS_MAX) return true;
    struct kv_refusal *facts = arena_alloc(apply->arena, sizeof *facts);
    *facts = (struct kv_refusal){.key = key, .lease = lease, .limit = KV_LEASE_EXCESS_MAX};
    apply_answer_detail(apply, OUTCOME_LEASE_FULL, &kv_refusal_record, facts,
                        SLICE("the keys of a lease can be 4 MiB long in total, not counting the first 480 "
                              "bytes of each; use another lease"));
    return false;
}
