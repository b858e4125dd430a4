#include "coord/primitive/lock/transitions/lock_queue.h"

#include "coord/level.h"
#include "coord/primitive/lock/rows/lock_row.h"
#include "coord/primitive/lock/transitions/lock_place.h"

static struct slice waiter_tag(struct lock *lock, const struct lock_request *waiter)
{
    return object_tag(lock->apply, lock->name, LOCK_TAG_WAITER, lock_place(lock->apply, waiter));
}

void lock_enqueue(struct lock *lock, const struct lock_request *request)
{
    lock->row.waiters++;
    if (!lock->row.holders) lock->row.limit = request->limit;
    lock_put_waiter(lock, request);
    waiter_attach(lock->apply, lock_waiter(request), LOCK_CODE, waiter_tag(lock, request));
}

void lock_dequeue(struct lock *lock, const struct lock_request *waiter)
{
    lock->row.waiters--;
    lock_delete_waiter(lock, waiter);
    waiter_detach(lock->apply, lock_waiter(waiter), LOCK_CODE, waiter_tag(lock, waiter));
}

void lock_leave(struct lock *lock, const struct lock_request *waiter, enum outcome outcome)
{
    if (outcome == OUTCOME_NOTHING || outcome == OUTCOME_SESSION_OVER) lock_remember_place(lock, waiter);
    lock_dequeue(lock, waiter);
    if (waiter->answer_index && outcome != OUTCOME_NOTHING)
        apply_answer_to(lock->apply, waiter->answer_index, outcome, NULL, NULL);
}

/* Turns a waiting upgrade into an ordinary waiter. */
static void requeue(struct lock *lock, struct lock_request *waiter)
{
    struct lock_request before = *waiter;
    before.answer_index = 0; /* The request keeps waiting. */
    lock_dequeue(lock, &before);
    waiter->upgrades = 0;
    lock_enqueue(lock, waiter);
}

void lock_end_upgrade(struct lock *lock, uint64_t token, enum end_reason reason)
{
    struct lock_request waiter;
    struct slice place = {0};
    struct lease_row lease;
    if (!lock->row.waiters || !lock_next_waiter(lock, &place, &waiter) || waiter.upgrades != token) return;
    if (reason == END_CLIENT_GONE && lease_get(lock->apply, waiter.lease, &lease)) {
        requeue(lock, &waiter); /* The hold was rolled back, but its lease is alive. */
        return;
    }
    bool lease_ended = reason == END_EXPIRED || reason == END_REVOKED || reason == END_CLIENT_GONE;
    lock_dequeue(lock, &waiter);
    if (waiter.answer_index)
        apply_answer_to(lock->apply, waiter.answer_index,
                        lease_ended ? OUTCOME_LEASE_OVER : OUTCOME_WAIT_BROKEN_OFF, NULL, NULL);
}

uint64_t lock_wait_until(const struct apply *apply, uint64_t wait_ms)
{
    return wait_ms && rule_holds(apply, RULE_WAITS_ATTENDED) ? apply->time_ms + wait_ms : 0;
}

void lock_move_waiter(struct lock *lock, struct lock_request waiter, uint64_t wait_ms)
{
    waiter_move(lock->apply, &waiter.origin, &waiter.answer_index, LOCK_CODE, waiter_tag(lock, &waiter));
    waiter.until_ms = lock_wait_until(lock->apply, wait_ms);
    lock_put_waiter(lock, &waiter);
}
