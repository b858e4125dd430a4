/* Releases the attachments of leases that have ended.
 *
 * The entry that ends a lease normally releases all of its attachments. If that exceeds the entry's budget
 * (coord/budget.h), the lease is *ending*: its row stays with `ending` set, and deferred work releases the
 * rest. lease_get and lease_next do not find such a lease. It therefore cannot be renewed or named, its
 * waiters are granted nothing, and its fencing tokens no longer pass a fence.
 *
 * Invariant: each ending lease has deferred work. */
#include "coord/lease/lease.h"

#include "base/check.h"
#include "coord/budget.h"
#include "coord/lease/lease_alias.h"
#include "coord/lease/lease_dormant.h"
#include "coord/lease/lease_orphan.h"
#include "coord/store/key.h"

bool lease_get_stored(struct apply *apply, uint64_t lease, struct lease_row *row)
{
    struct key key = lease_key(lease, false);
    if (!lease) return false;
    if (row_get(apply, key_slice(&key), lease_row_record, row)) return true;
    key = lease_key(lease, true);
    return row_get(apply, key_slice(&key), lease_row_record, row);
}

bool lease_is_ending(struct apply *apply, uint64_t lease)
{
    struct lease_row row;
    return lease_get_stored(apply, lease, &row) && (row.ending || row.taken);
}

bool lease_attachment_from(struct apply *apply, uint64_t lease, uint8_t code, struct slice *key)
{
    struct key from = key_numbered(KEY_ATTACHMENT, lease);
    struct slice value, head = key_slice(&from);
    key_byte(&from, code);
    return rows_seek(apply->rows, key_slice(&from), key, &value) && slice_starts_with(*key, head);
}

/* A transaction stays atomic: above MOVED_REJECT it is rolled back, including the lease's end. */
bool lease_budget_is_spent(const struct apply *apply)
{
    return budget_moved_over(apply, apply->in_txn ? MOVED_REJECT : MOVED_DEFER);
}

/* A timer is never split: it has few attachments, and a renewal would take its absence for "no limit". */
static bool may_pause_before(const struct lease_row *lease, const struct primitive *next,
                             const struct primitive *previous)
{
    return lease->kind != LEASE_DELAY && !(next == previous && next->ends_together);
}

/* Returns false if attachments remain.
 *
 * The lease's own attachment stands for its on_expire actions, and precedes everything that the lease holds.
 * The actions must run before a successor can write, and after the locks and keys are gone. From that attachment
 * on, only task claims can therefore be left to a later entry. */
static bool release(struct apply *apply, struct lease_row *lease, enum end_reason reason)
{
    const struct primitive *previous = NULL;
    bool has_actions = false, complete = true;
    uint8_t from = 0;
    for (struct slice key; lease_attachment_from(apply, lease->id, from, &key);) {
        key = arena_copy(apply->arena, key);
        const struct primitive *primitive = primitive_by_code(key.data[ATTACHMENT_HEAD - 1]);
        CHECK(primitive && primitive->lease_ended);
        if (lease_budget_is_spent(apply) && may_pause_before(lease, primitive, previous)) {
            if (primitive == previous) lease->divided = primitive->code;
            if (!has_actions) return false;
            if (primitive->may_end_after_actions) {
                complete = false;
                from = primitive->code + 1;
                continue;
            }
        }
        has_actions |= primitive == &lease_primitive && reason == END_EXPIRED;
        budget_move(apply, MOVED_INSPECTED);
        rows_delete(apply->rows, key);
        primitive->lease_ended(apply, lease->id, slice_skip(key, ATTACHMENT_HEAD), reason);
        previous = primitive;
    }
    if (complete && lease->alias) lease_alias_release(apply, lease->alias);
    return complete;
}

static void continue_later(struct apply *apply, struct lease_row *lease, enum end_reason reason)
{
    struct key key = key_numbered(KEY_LEASE, lease->id);
    lease->ending = reason;
    row_put(apply, key_slice(&key), lease_row_record, lease);
    work_defer(apply, lease_primitive.code, slice_skip(key_slice(&key), 1));
}

void lease_end_batch(struct apply *apply)
{
    for (size_t p = 0; primitives[p]; p++)
        if (primitives[p]->leases_ended) primitives[p]->leases_ended(apply);
}

void lease_release_attachments(struct apply *apply, struct lease_row *leases, size_t count,
                               enum end_reason reason)
{
    for (size_t i = 0; i < count; i++)
        if (!release(apply, &leases[i], reason)) continue_later(apply, &leases[i], reason);
    lease_end_batch(apply);
}

void lease_end_deferred(struct apply *apply, struct slice tag)
{
    struct key key = key_with(KEY_LEASE, tag);
    struct lease_row lease;
    CHECK(row_get(apply, key_slice(&key), lease_row_record, &lease) && lease.ending);
    if (release(apply, &lease, (enum end_reason)lease.ending))
        row_delete(apply, key_slice(&key));
    else
        continue_later(apply, &lease, (enum end_reason)lease.ending);
    lease_end_batch(apply);
    lease_expiry_actions_run(apply);
}

void lease_check_ending(struct apply *apply)
{
    struct key from = key_of(KEY_LEASE);
    struct slice key, value;
    struct lease_row lease;
    uint64_t ending = 0, deferred = 0;
    while (row_next(apply, &from, 1, &key, lease_row_record, &lease)) ending += lease.ending != 0;
    for (from = key_of(KEY_DEFERRED); rows_next(apply->rows, &from, 1, &key, &value);)
        deferred += value.data[0] == lease_primitive.code && !lease_orphans_have_tag(slice_skip(value, 1));
    CHECK(ending == deferred);
}
