#include "coord/primitive/lock/operations/lock_hooks.h"

#include "base/check.h"
#include "coord/lease/lease.h"
#include "coord/primitive/lock/contract/lock_results.h"
#include "coord/primitive/lock/rows/lock_row.h"
#include "coord/primitive/lock/transitions/lock_admission.h"
#include "coord/primitive/lock/transitions/lock_advance.h"
#include "coord/primitive/lock/transitions/lock_delay.h"
#include "coord/primitive/lock/transitions/lock_former.h"
#include "coord/primitive/lock/transitions/lock_hold.h"
#include "coord/primitive/lock/transitions/lock_many.h"
#include "coord/primitive/lock/transitions/lock_place.h"
#include "coord/primitive/lock/transitions/lock_queue.h"
#include "coord/primitive/lock/transitions/lock_response.h"

void lock_deferred(struct apply *apply, struct slice tag)
{
    struct lock lock;
    if (tag.size && tag.data[0] == LOCK_WORK_MANY) {
        uint64_t arrived;
        tag = slice_skip(tag, 1);
        CHECK(take_u64be(&tag, &arrived));
        lock_many_deferred(apply, arrived);
        return;
    }
    lock_load(&lock, apply, tag);
    if (!lock.exists) return;
    lock.row.deferred = false;
    lock.changed = true;
    lock_advance(&lock);
    lock_save(&lock);
}

void lock_lease_ended(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason)
{
    struct slice name, rest;
    struct lock lock;
    struct holder_row holder;
    struct lock_request waiter;
    uint64_t token;
    char kind;
    CHECK(object_parse_tag(tag, &name, &kind, &rest));
    lock_load(&lock, apply, name);
    if (kind == LOCK_TAG_DELAY) {
        lock_delay_expired(&lock, lease);
    } else if (kind == LOCK_TAG_HOLDER || kind == LOCK_TAG_MAX_HOLD) {
        CHECK(take_u64be(&rest, &token) && lock_holder(&lock, token, &holder));
        if (kind == LOCK_TAG_HOLDER && reason != END_EXPIRED && lease_is_taken(apply, lease))
            lock_take_away(&lock, &holder, reason, slice_of(NULL, 0));
        else
            lock_end_holder(&lock, &holder, kind == LOCK_TAG_HOLDER ? reason : END_MAX_HOLD,
                            slice_of(NULL, 0));
    } else {
        CHECK(lock_waiter_at(&lock, rest, &waiter));
        if (kind == LOCK_TAG_PLACE) {
            lock_forget_place(&lock, &waiter);
            return;
        }
        enum outcome outcome = waiter.lease == lease ? OUTCOME_LEASE_OVER : OUTCOME_SESSION_OVER;
        if (waiter.many) {
            lock_many_end(apply, waiter.arrived, outcome);
            return;
        }
        lock_leave(&lock, &waiter, outcome);
    }
    lock_advance(&lock);
    lock_save(&lock);
}

void lock_former_ended(struct apply *apply, const struct former *former, enum end_reason reason)
{
    struct lock lock;
    lock_load(&lock, apply, former->object.name);
    lock_former_gone(&lock, former, reason == END_EXPIRED);
    lock_advance(&lock);
    lock_save(&lock);
}

static void load_waiter(struct apply *apply, struct slice tag, struct lock *lock, struct lock_request *waiter)
{
    struct slice name, place;
    char kind;
    CHECK(object_parse_tag(tag, &name, &kind, &place) && kind == LOCK_TAG_WAITER);
    lock_load(lock, apply, name);
    CHECK(lock_waiter_at(lock, place, waiter));
}

void lock_wait_moved(struct apply *apply, struct slice tag, uint64_t wait_ms)
{
    struct lock lock;
    struct lock_request waiter;
    load_waiter(apply, tag, &lock, &waiter);
    if (waiter.many)
        lock_many_wait_moved(apply, waiter.arrived, tag, wait_ms);
    else
        lock_move_waiter(&lock, waiter, wait_ms);
}

void lock_wait_ended(struct apply *apply, uint64_t index, struct slice tag, enum end_reason reason)
{
    struct lock lock;
    struct lock_request waiter;
    load_waiter(apply, tag, &lock, &waiter);
    if (waiter.many) {
        lock_many_wait_ended(apply, waiter.arrived, index, reason);
        return;
    }
    CHECK(waiter.answer_index == index);
    waiter.answer_index = 0;
    bool stays = waiter_stays(apply, lock_waiter(&waiter), reason);
    if (stays) {
        lock_put_waiter(&lock, &waiter);
        return;
    }
    lock_leave(&lock, &waiter, reason == END_CLIENT_GONE ? OUTCOME_NOTHING : OUTCOME_LOCK_HELD);
    if (reason == END_TIMEOUT)
        apply_answer_to(apply, index, OUTCOME_LOCK_HELD, &lock_held_record, lock_facts(&lock, 0));
    lock_advance(&lock);
    lock_save(&lock);
}

void lock_timer(struct apply *apply, uint64_t at_ms, struct slice tag)
{
    struct slice name, place;
    struct lock lock; /* The lock's own row does not change. */
    struct lock_request left;
    char kind;
    (void)at_ms;
    CHECK(object_parse_tag(tag, &name, &kind, &place));
    if (kind == LOCK_TAG_DELAY) {
        lock_cooldown_due(apply, place);
        return;
    }
    CHECK(kind == LOCK_TAG_PLACE);
    lock_load(&lock, apply, name);
    CHECK(lock_waiter_at(&lock, place, &left));
    lock_forget_place(&lock, &left);
}
