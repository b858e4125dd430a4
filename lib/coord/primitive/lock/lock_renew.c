/* Renewing a lock, and what its holder is told then. */
#include "coord/primitive/lock/lock.h"

#include "base/check.h"

const struct yield_request *lock_yield_of(const struct lock *lock)
{
    if (!lock->row.yield_ms) return NULL;
    struct yield_request *asked = arena_alloc(lock->apply->arena, sizeof *asked);
    *asked = (struct yield_request){lock->row.yield_ms, lock->row.yield_owner, lock->row.yield_reason};
    return asked;
}

const struct yield_request *lock_asked(struct apply *apply, struct slice tag)
{
    struct slice name, rest;
    struct lock lock;
    char kind;
    CHECK(object_parse_tag(tag, &name, &kind, &rest));
    if (kind != LOCK_TAG_HOLDER) return NULL;
    lock_load(&lock, apply, name);
    return lock_yield_of(&lock);
}

struct renew_result {
    struct slice name;
    uint64_t token, lease, expires_in_ms, waiters, waiter_priority, max_hold_timer;
    const struct yield_request *yield;
};
static const struct field renew_fields[] = {
    FIELD(1, NAME, renew_result, name, "name", .about = "Name of the lock."),
    FIELD(2, UINT, renew_result, token, "token", .about = "Fencing token of the hold."),
    FIELD(3, LEASE, renew_result, lease, "lease", .about = "Lease that was renewed."),
    FIELD(4, UINT, renew_result, expires_in_ms, "expires_in_ms",
          .about = "Milliseconds for which the holder may rely on the hold, counted from when the renewal "
                   "was sent."),
    FIELD(5, UINT, renew_result, waiters, "waiters", .about = "Number of waiters."),
    FIELD(6, UINT, renew_result, waiter_priority, "waiter_priority",
          .about = "Priority of the first waiter, or 0 if there is none."),
    FIELD(7, RECORD, renew_result, yield, "yield", .record = &lease_yield_record,
          .about = "Pending request to release the lock, or null."),
    MAX_HOLD_LEFT_FIELD(8, renew_result, max_hold_timer),
};
const struct record lock_renewed_record = RECORD("lock_renew", renew_result, renew_fields);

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
    struct renew_result *result = arena_alloc(apply->arena, sizeof *result);
    struct lock_request first = {.priority = 0};
    struct slice place = {0};
    if (lock.row.waiters) CHECK(lock_next_waiter(&lock, &place, &first));
    *result = (struct renew_result){.name = args->name,
                                    .token = args->token,
                                    .lease = lease.id,
                                    .expires_in_ms = lease.ttl_ms,
                                    .max_hold_timer = hold.max_hold_timer,
                                    .waiters = lock.row.waiters,
                                    .waiter_priority = first.priority,
                                    .yield = lock_yield_of(&lock)};
    apply_answer(apply, OUTCOME_OK, &lock_renewed_record, result);
}
