/* Releases the attachments of leases that have ended.
 *
 * The entry that ends a lease normally releases all of its attachments. If that exceeds the entry's budget
 * (coord/budget.h), the lease is *ending*: its row stays with `ending` set, and deferred work releases the
 * rest. lease_get and lease_next do not find such a lease. It therefore cannot be renewed or named, its
 * waiters are granted nothing, and its fencing tokens no longer pass a fence.
 *
 * Invariant: each ending lease has deferred work. */
#include "coord/primitive/lease/lease.h"

#include "base/check.h"
#include "coord/budget.h"
#include "coord/store/key.h"

static struct key key_of_lease(enum key_kind kind, uint64_t lease)
{
    struct key key = key_of(kind);
    key_number(&key, lease);
    return key;
}

bool lease_get_stored(struct apply *apply, uint64_t lease, struct lease_row *row)
{
    struct key key = key_of_lease(KEY_LEASE, lease);
    return lease && row_get(apply, key_slice(&key), lease_row_record, row);
}

bool lease_is_ending(struct apply *apply, uint64_t lease)
{
    struct lease_row row;
    return lease_get_stored(apply, lease, &row) && row.ending;
}

/* Finds the lease's first attachment whose primitive has this code or a higher one. */
static bool attachment_from(struct apply *apply, uint64_t lease, uint8_t code, struct slice *key)
{
    struct key from = key_of_lease(KEY_ATTACHMENT, lease);
    struct slice value, head = key_slice(&from);
    key_byte(&from, code);
    return rows_seek(apply->rows, key_slice(&from), key, &value) && slice_starts_with(*key, head);
}

/* The lease's own attachment, which stands for its on_expire actions, comes last. The actions then run in the
 * entry that has released everything else. */
static bool next_attachment(struct apply *apply, uint64_t lease, struct slice *key)
{
    struct slice other;
    if (!attachment_from(apply, lease, 0, key)) return false;
    *key = arena_copy(apply->arena, *key);
    if (key->data[ATTACHMENT_HEAD - 1] == lease_primitive.code && rule_holds(apply, RULE_ENTRY_BYTES) &&
        attachment_from(apply, lease, lease_primitive.code + 1, &other))
        *key = arena_copy(apply->arena, other);
    return true;
}

/* A timer is never split: it has few attachments, and a renewal would take its absence for "no limit". */
static bool may_pause_before(const struct lease_row *lease, const struct primitive *next,
                             const struct primitive *previous)
{
    return lease->kind != LEASE_DELAY && next != &lease_primitive &&
           !(next == previous && next->ends_together);
}

/* Returns false if attachments remain. */
static bool release(struct apply *apply, const struct lease_row *lease, enum end_reason reason)
{
    const struct primitive *previous = NULL;
    for (struct slice key; next_attachment(apply, lease->id, &key);) {
        const struct primitive *primitive = primitive_by_code(key.data[ATTACHMENT_HEAD - 1]);
        CHECK(primitive && primitive->lease_ended);
        if (budget_moved_over(apply, MOVED_DEFER) && may_pause_before(lease, primitive, previous))
            return false;
        budget_move(apply, MOVED_INSPECTED);
        rows_delete(apply->rows, key);
        primitive->lease_ended(apply, lease->id, slice_skip(key, ATTACHMENT_HEAD), reason);
        previous = primitive;
    }
    return true;
}

static void continue_later(struct apply *apply, struct lease_row *lease, enum end_reason reason)
{
    struct key key = key_of_lease(KEY_LEASE, lease->id);
    lease->ending = reason;
    row_put(apply, key_slice(&key), lease_row_record, lease);
    work_defer(apply, lease_primitive.code, slice_skip(key_slice(&key), 1));
}

static void end_batch(struct apply *apply)
{
    for (size_t p = 0; primitives[p]; p++)
        if (primitives[p]->leases_ended) primitives[p]->leases_ended(apply);
}

void lease_release_attachments(struct apply *apply, struct lease_row *leases, size_t count,
                               enum end_reason reason)
{
    for (size_t i = 0; i < count; i++)
        if (!release(apply, &leases[i], reason)) continue_later(apply, &leases[i], reason);
    end_batch(apply);
}

void lease_end_deferred(struct apply *apply, struct slice tag)
{
    struct key key = key_with(KEY_LEASE, tag);
    struct lease_row lease;
    CHECK(row_get(apply, key_slice(&key), lease_row_record, &lease) && lease.ending);
    if (release(apply, &lease, (enum end_reason)lease.ending))
        rows_delete(apply->rows, key_slice(&key));
    else
        work_defer(apply, lease_primitive.code, tag);
    end_batch(apply);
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
        deferred += value.data[0] == lease_primitive.code;
    CHECK(ending == deferred);
}
