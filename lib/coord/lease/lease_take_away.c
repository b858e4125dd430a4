/* A lease that is taken away has ended for its clients: lease_get does not find it. Its holder may still rely on the last
 * renewal, so the lease keeps its row and its deadline, and expires as if its client had crashed.
 *
 * Its attachments are released as usual, over several entries if necessary, and the lease_ended hooks record their grants
 * as former holders (grant/former.h). Only those and the lease's keys stay attached. The lease ends early when none is left. */
#include "coord/lease/lease.h"

#include "base/check.h"
#include "coord/budget.h"
#include "coord/grant/former.h"
#include "coord/lease/lease_pin.h"

/* The lease clock is not notified, so the deadline stays. */
void lease_mark_taken(struct apply *apply, uint64_t lease, enum end_reason reason)
{
    struct lease_row row;
    if (!rule_holds(apply, RULE_FORMER_HOLDERS) || !lease_get(apply, lease, &row)) return;
    struct key key = lease_row_key(&row);
    row.taken = reason;
    row_put(apply, key_slice(&key), lease_row_record, &row);
    lease_emit_ended(apply, &row, reason);
}

bool lease_is_taken(struct apply *apply, uint64_t lease)
{
    struct lease_row row;
    return apply->level >= FORMER_LEVEL && lease_get_running(apply, lease, &row) && row.taken;
}

/* The lease's own attachment is never postponed, because its on_expire actions must not run at the expiry. */
static void release(struct apply *apply, const struct lease_row *lease)
{
    uint8_t from = 0;
    for (struct slice key; lease_attachment_from(apply, lease->id, from, &key);) {
        const struct primitive *primitive = primitive_by_code(key.data[ATTACHMENT_HEAD - 1]);
        if (primitive->stays_on_taken_lease) {
            from = primitive->code + 1;
            continue;
        }
        if (primitive != &lease_primitive && lease_budget_is_spent(apply)) {
            struct key tag = {.size = 0};
            key_number(&tag, lease->id);
            work_defer(apply, FORMER_CODE, key_slice(&tag));
            return;
        }
        struct slice tag = arena_copy(apply->arena, slice_skip(key, ATTACHMENT_HEAD));
        budget_move(apply, MOVED_INSPECTED);
        lease_detach(apply, lease->id, primitive->code, tag);
        primitive->lease_ended(apply, lease->id, tag, (enum end_reason)lease->taken);
    }
}

bool lease_release_taken(struct apply *apply, uint64_t lease)
{
    struct lease_row row;
    if (!lease_get_running(apply, lease, &row)) return false;
    CHECK(row.taken);
    lease_pin(apply, lease);
    release(apply, &row);
    lease_end_batch(apply);
    lease_end_if_unused(apply, lease);
    return lease_has_attachments(apply, lease);
}

void lease_take_away_deferred(struct apply *apply, struct slice tag)
{
    uint64_t lease;
    CHECK(take_u64be(&tag, &lease));
    lease_release_taken(apply, lease);
}
