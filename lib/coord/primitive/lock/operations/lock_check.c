#include "coord/primitive/lock/operations/lock_check.h"

#include "base/check.h"
#include "coord/primitive/lock/rows/lock_many_row.h"
#include "coord/primitive/lock/rows/lock_row.h"
#include "coord/primitive/lock/transitions/lock_admission.h"

static void check_holders(struct lock *lock)
{
    struct holder_row holder;
    struct lease_row lease;
    uint64_t count = 0, used = 0;
    for (uint64_t last = 0; lock_next_holder(lock, last, &holder); last = holder.token) {
        CHECK(holder.mode == lock->row.mode && holder.token <= lock->row.token && holder.count >= 1);
        CHECK(lease_get_stored(lock->apply, holder.lease, &lease));
        CHECK(lease_get(lock->apply, holder.max_hold_timer, &lease) == (holder.attributes.max_hold_ms != 0));
        CHECK(!lock_tracks_delivery(&holder) || holder.count == grant_delivery_count(&holder.delivery));
        count++;
        used += holder.permits;
    }
    CHECK(count == lock->row.holders && used == lock->row.used);
    CHECK((lock->row.mode == 0) == (count == 0));
    CHECK(lock->row.mode != LOCK_EXCLUSIVE || count == 1);
    CHECK(lock->row.mode != LOCK_SEMAPHORE || used <= lock->row.limit);
}

static void check_formers(struct lock *lock)
{
    const struct lock_row *row = &lock->row;
    struct key from = {.size = 0};
    struct former former;
    uint64_t count = 0;
    while (former_next(lock->apply, lock_formers(lock), &from, &former)) count++;
    CHECK(count == row->formers && count <= row->former_permits && !count == !row->former_permits);
    CHECK(!count || !row->holders || (row->mode == row->former_mode && row->mode != LOCK_EXCLUSIVE));
}

/* Returns the number of waiters that belong to multi-lock requests. */
static uint64_t check_waiters(struct lock *lock)
{
    struct lock_request waiter, first = {0};
    struct lease_row lease;
    struct slice place = {0};
    uint64_t count = 0, many = 0;
    while (lock_next_waiter(lock, &place, &waiter)) {
        if (count++ == 0) first = waiter;
        many += waiter.many > 0;
        if (waiter.lease) CHECK(lease_get_stored(lock->apply, waiter.lease, &lease));
        CHECK(slice_equal(place, lock_place(lock->apply, &waiter)));
    }
    CHECK(count == lock->row.waiters);
    struct holder_row replaced;
    bool upgrade = count && first.upgrades;
    if (upgrade) CHECK(lock_holder(lock, first.upgrades, &replaced));
    CHECK(!count || first.many || lock->row.deferred || !lock_fits(lock, &first, upgrade ? &replaced : NULL));
    return many;
}

static void check_many(struct apply *apply, const struct lock_many *many)
{
    struct lock *locks = lock_many_load(apply, many);
    struct lock_request expected = lock_many_waiter(many);
    struct slice place = lock_place(apply, &expected);
    struct lock_chosen chosen;
    for (size_t i = 0; i < many->names.count; i++) {
        struct lock_request waiter;
        struct holder_row holder;
        CHECK(lock_waiter_at(&locks[i], place, &waiter) && waiter.many == many->names.count);
        CHECK(!expected.lease || !lock_held_by(&locks[i], expected.lease, &holder));
    }
    CHECK(many->deferred || !lock_many_choose(locks, many, &chosen));
}

/* Returns the number of waiters that the multi-lock requests must have. */
static uint64_t check_all_many(struct apply *apply)
{
    struct key from = key_of(KEY_LOCK_MANY);
    struct slice key, value;
    uint64_t waiters = 0;
    while (rows_seek(apply->rows, key_slice(&from), &key, &value)) {
        struct lock_many many;
        uint64_t arrived;
        key = slice_skip(key, 1);
        CHECK(take_u64be(&key, &arrived) && lock_many_get(apply, arrived, &many));
        CHECK(many.request->arrived == arrived);
        if (!many.request->left) {
            check_many(apply, &many);
            waiters += many.names.count;
        }
        from = key_numbered(KEY_LOCK_MANY, arrived + 1);
    }
    return waiters;
}

void lock_check(struct rows *rows, struct arena *arena)
{
    struct apply apply;
    struct key from = key_of(KEY_LOCK);
    struct slice name;
    uint64_t count = 0, many = 0;
    apply_begin(&apply, rows, arena, UINT64_MAX, 0, 0);
    for (; object_next(&apply, &from, &name); count++) {
        struct lock lock;
        lock_load(&lock, &apply, name);
        lock_history(&lock);
        check_holders(&lock);
        check_formers(&lock);
        many += check_waiters(&lock);
    }
    object_check_kept(rows, &lock_kind, count);
    CHECK(many == check_all_many(&apply));
}
