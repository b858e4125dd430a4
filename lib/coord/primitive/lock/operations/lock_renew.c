#include "coord/primitive/lock/operations/lock_renew.h"

#include "base/check.h"
#include "coord/lease/lease_extend.h"
#include "coord/primitive/lock/contract/lock_arguments.h"
#include "coord/primitive/lock/contract/lock_results.h"
#include "coord/primitive/lock/rows/lock_row.h"
#include "coord/primitive/lock/transitions/lock_response.h"

void lock_renews(struct apply *apply, const void *arguments)
{
    const struct lock_token_args *args = arguments;
    struct hold_leases hold;
    struct lease_row lease;
    struct lock lock;
    if (!lock_hold_leases(apply, args->name, args->token, &hold)) {
        lock_load(&lock, apply, args->name);
        apply_answer(apply, OUTCOME_STALE_TOKEN, &lock_held_record, lock_facts_of_token(&lock, args->token));
    } else if (lease_get(apply, hold.lease, &lease) && lease.kind == LEASE_SESSION) {
        lock_load(&lock, apply, args->name);
        apply_answer_detail(
            apply, OUTCOME_SENSELESS, &lock_held_record, lock_facts(&lock, 0),
            SLICE(
                "token belongs to a hold stream, which needs no renewal; keep its connection open instead"));
    } else if (lease_is_own(apply, hold.lease)) {
        apply_renews(apply, hold.lease);
    }
}

void lock_renewed(struct apply *apply, const void *arguments, const struct renewal *renewals, size_t count)
{
    const struct lock_token_args *args = arguments;
    struct lock lock;
    struct lease_row lease;
    struct hold_leases hold;
    CHECK(count == 1);
    lock_load(&lock, apply, args->name);
    if (!renewals[0].renewed || !lease_get(apply, renewals[0].lease, &lease)) {
        apply_answer(apply, OUTCOME_LEASE_OVER, &lock_held_record, lock_facts(&lock, 0));
        return;
    }
    if (!lock_hold_leases(apply, args->name, args->token, &hold)) {
        /* The lease lives on, but it has just lost the lock. */
        apply_answer(apply, OUTCOME_STALE_TOKEN, &lock_held_record, lock_facts_of_token(&lock, args->token));
        return;
    }
    struct lock_renew_result *result = arena_alloc(apply->arena, sizeof *result);
    struct lock_request first = {.priority = 0};
    struct slice place = {0};
    if (lock.row.waiters) CHECK(lock_next_waiter(&lock, &place, &first));
    *result = (struct lock_renew_result){.name = args->name,
                                         .token = args->token,
                                         .lease = lease.id,
                                         .expires_in_ms = lease.ttl_ms,
                                         .max_hold_timer = hold.max_hold_timer,
                                         .waiters = lock.row.waiters,
                                         .waiter_priority = first.priority,
                                         .yield = lock_yield_of(&lock)};
    apply_answer(apply, OUTCOME_OK, &lock_renewed_record, result);
}

void lock_extend(struct apply *apply, const void *arguments)
{
    const struct lock_extend_args *args = arguments;
    struct lock lock;
    struct holder_row holder;
    struct lease_row lease;
    lock_load(&lock, apply, args->name);
    if (!lock_holder(&lock, args->token, &holder) || !lease_get(apply, holder.lease, &lease)) {
        apply_answer(apply, OUTCOME_STALE_TOKEN, &lock_held_record, lock_facts_of_token(&lock, args->token));
        return;
    }
    if (!lock_is_own(&lock, &holder)) return;
    if (lease.kind != LEASE_OWN) {
        apply_invalid(apply,
                      SLICE("only a hold with an implicit lease can be extended; acquire the lock with ttl"));
        return;
    }
    lease_extend(apply, lease.id, args->ttl_ms);
    apply_answer(apply, OUTCOME_OK, &lock_grant_record, lock_granted(&lock, &holder, 0));
}
