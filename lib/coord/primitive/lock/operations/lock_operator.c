#include "coord/primitive/lock/operations/lock_operator.h"

#include "base/check.h"
#include "coord/legacy/details.h"
#include "coord/level.h"
#include "coord/primitive/lock/contract/lock_arguments.h"
#include "coord/primitive/lock/contract/lock_results.h"
#include "coord/primitive/lock/rows/lock_row.h"
#include "coord/primitive/lock/transitions/lock_admission.h"
#include "coord/primitive/lock/transitions/lock_advance.h"
#include "coord/primitive/lock/transitions/lock_deadlock.h"
#include "coord/primitive/lock/transitions/lock_delay.h"
#include "coord/primitive/lock/transitions/lock_emit.h"
#include "coord/primitive/lock/transitions/lock_former.h"
#include "coord/primitive/lock/transitions/lock_hold.h"
#include "coord/primitive/lock/transitions/lock_queue.h"
#include "coord/primitive/lock/transitions/lock_response.h"

/* --- transfer --- */

static bool waiter_named(struct lock *lock, struct slice owner, struct lock_request *waiter)
{
    struct slice place = {0};
    if (!lock->row.waiters) return false;
    while (lock_next_waiter(lock, &place, waiter))
        if (slice_equal(waiter->attributes.owner, owner) && !waiter->many &&
            !lock_waiter_ended(lock->apply, waiter))
            return true;
    return false;
}

/* Who gets it: a waiter (then it leaves the queue), or a lease that does not wait. One whose client has gone,
 * or was fenced off, gets nothing: it leaves when its turn comes. */
static bool successor(struct lock *lock, struct slice to, const struct holder_row *holder,
                      struct lock_request *request, bool *waits)
{
    struct lease_row lease;
    uint64_t id = lease_from_text(to);
    *waits = true;
    bool known = id && lease_get(lock->apply, id, &lease) && lease_is_client_visible(&lease);
    if (known && lock_awaited_by(lock, id, request))
        return !request->many && !lock_waiter_ended(lock->apply, request);
    if (!known || id == holder->lease) return waiter_named(lock, to, request);
    *waits = false;
    *request =
        (struct lock_request){.mode = holder->mode,
                              .permits = holder->permits,
                              .limit = lock->row.limit,
                              .lease = id,
                              .attributes = {.owner = lease.owner, .delay_ms = holder->attributes.delay_ms}};
    return true;
}

/* One that does not wait, as if it asked for the lock itself. False: answered. */
static bool lease_may_have(struct lock *lock, uint64_t lease)
{
    if (!object_lease_usable(lock->apply, lease)) return false;
    if (!rule_holds(lock->apply, RULE_LEASE_ROOM) || lease_has_capacity(lock->apply, lease)) return true;
    apply_answer(lock->apply, OUTCOME_LEASE_FULL, &lock_held_record, lock_facts(lock, 0));
    return false;
}

void lock_transfer(struct apply *apply, const void *arguments)
{
    const struct lock_transfer_args *args = arguments;
    struct lock lock;
    struct holder_row holder, other;
    struct lock_request request;
    struct list cycle;
    bool waits;
    lock_load(&lock, apply, args->name);
    if (!lock_holder(&lock, args->token, &holder) || lease_is_ending(apply, holder.lease)) {
        apply_answer(apply, OUTCOME_STALE_TOKEN, &lock_held_record, lock_facts_of_token(&lock, args->token));
    } else if (!lock_is_own(&lock, &holder)) {
        return;
    } else if (!successor(&lock, args->to, &holder, &request, &waits) || request.upgrades) {
        apply_answer(apply, OUTCOME_WAITER_NOT_FOUND, &lock_held_record, lock_facts(&lock, 0));
    } else if (!waits && !lease_may_have(&lock, request.lease)) {
        return;
    } else if (!lock_fits(&lock, &request, &holder) ||
               (request.lease && lock_held_by(&lock, request.lease, &other))) {
        apply_answer_detail(
            apply, OUTCOME_MODE_CONFLICT, &lock_held_record, lock_facts(&lock, 0),
            slice_text(DETAIL(apply, OLD_RECIPIENT,
                              "the recipient in to already holds the lock, or its request is incompatible "
                              "with the other holders; choose a different recipient")));
    } else if (lock_closes_cycle(apply, &request, &(struct loaded_locks){&lock, 1, &request}, &cycle)) {
        apply_answer(apply, OUTCOME_DEADLOCK, &lock_held_record, lock_facts_of_cycle(&lock, cycle));
    } else if (!lock_may_grant(&lock)) {
        lock_refuse_second_grant(&lock);
    } else {
        lock_end_holder(&lock, &holder, END_TRANSFERRED, slice_of(NULL, 0));
        lock_grant(&lock, &request);
        if (waits) lock_dequeue(&lock, &request); /* after it: perhaps the last attachment of its lease */
        CHECK(lock_holder(&lock, apply->index, &holder));
        apply_answer(apply, OUTCOME_OK, &lock_grant_record, lock_granted(&lock, &holder, 0));
        lock_advance(&lock);
        lock_save(&lock);
    }
}

/* --- break --- */

void lock_break(struct apply *apply, const void *arguments)
{
    const struct lock_break_args *args = arguments;
    struct lock lock;
    struct holder_row holder;
    lock_load(&lock, apply, args->name);
    if (!lock.row.holders && !lock.row.delay && !lock.row.formers) {
        apply_answer(apply, OUTCOME_LOCK_NOT_HELD, &lock_held_record, lock_facts(&lock, 0));
        return;
    }
    if (args->if_token && args->if_token != lock.row.token) {
        apply_answer(apply, OUTCOME_STALE_TOKEN, &lock_held_record, lock_facts(&lock, 0));
        return;
    }
    struct lock_break_result *result = arena_alloc(apply->arena, sizeof *result);
    *result = (struct lock_break_result){.name = args->name, .ended = lock.row.holders};
    if ((lock.row.holders || lock.row.formers) && former_must_wait(apply, args->assume_dead)) {
        while (lock_next_holder(&lock, 0, &holder)) lock_take_away(&lock, &holder, END_BROKEN, args->reason);
        result->former_wait = lock_former_wait(&lock);
    } else {
        while (lock_next_holder(&lock, 0, &holder)) lock_end_holder(&lock, &holder, END_BROKEN, args->reason);
        lock_formers_remove(&lock);
        lock_delay_break(&lock);
    }
    apply_answer(apply, OUTCOME_OK, &lock_broken_record, result);
    lock_advance(&lock);
    lock_save(&lock);
}

/* --- the request to yield --- */

/* It stands until nobody holds the lock; a later one takes its place. */
void lock_yield(struct apply *apply, const void *arguments)
{
    const struct lock_yield_args *args = arguments;
    struct lock lock;
    lock_load(&lock, apply, args->name);
    if (!lock.row.holders) {
        apply_answer(apply, OUTCOME_LOCK_NOT_HELD, &lock_held_record, lock_facts(&lock, 0));
        return;
    }
    lock.row.yield_ms = apply->time_ms ? apply->time_ms : 1;
    lock.row.yield_owner = args->owner;
    lock.row.yield_reason = args->reason;
    lock.changed = true;
    lock_tell_yield(&lock);
    lock_save(&lock);
    struct lock_yield_result *result = arena_alloc(apply->arena, sizeof *result);
    *result = (struct lock_yield_result){args->name, lock.row.holders, lock.row.waiters};
    apply_answer(apply, OUTCOME_OK, &lock_yielding_record, result);
}
