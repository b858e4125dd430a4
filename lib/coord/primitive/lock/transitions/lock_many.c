#include "coord/primitive/lock/transitions/lock_many.h"

#include "base/check.h"
#include "coord/grant/offer.h"
#include "coord/primitive/lock/contract/lock_results.h"
#include "coord/primitive/lock/rows/lock_many_row.h"
#include "coord/primitive/lock/rows/lock_row.h"
#include "coord/primitive/lock/transitions/lock_admission.h"
#include "coord/primitive/lock/transitions/lock_advance.h"
#include "coord/primitive/lock/transitions/lock_hold.h"
#include "coord/primitive/lock/transitions/lock_place.h"
#include "coord/primitive/lock/transitions/lock_queue.h"
#include "coord/primitive/lock/transitions/lock_response.h"

static void dequeue_all(struct lock *locks, const struct lock_many *many)
{
    struct lock_request waiter = lock_many_waiter(many);
    for (size_t i = 0; i < many->names.count; i++) lock_dequeue(&locks[i], &waiter);
    if (many->request->answer_index) wait_forget(locks->apply, many->request->answer_index);
    lock_many_delete(locks->apply, many->request->arrived);
}

void lock_many_advance(struct apply *apply, const struct lock_many *many)
{
    for (size_t i = 0; i < many->names.count; i++) {
        struct lock lock;
        lock_load(&lock, apply, lock_many_name(many, i));
        lock_advance(&lock);
        lock_save(&lock);
    }
}

void lock_many_answer(struct apply *apply, const struct lock_many *many, uint64_t lease,
                      uint64_t max_hold_timer, struct lock_granted_item *items, size_t count)
{
    const struct lock_request *request = many->request;
    if (!request->answer_index) return;
    struct lock_many_result *grant = arena_alloc(apply->arena, sizeof *grant);
    *grant = (struct lock_many_result){.locks = {items, count},
                                       .owner = request->attributes.owner,
                                       .token = items[0].token,
                                       .lease = lease,
                                       .mode = request->mode,
                                       .expires_in_ms = lease,
                                       .max_hold_timer = max_hold_timer,
                                       .waited_ms = apply->time_ms - request->since_ms};
    bool anew = items[0].token == apply->index;
    offer_grant(apply, request->answer_index, request->origin, request->lease ? 0 : request->ttl_ms,
                operation_by_code(LOCK_ACQUIRE_MANY_CODE), anew ? OUTCOME_CREATED : OUTCOME_OK, grant);
}

void lock_many_grant(struct apply *apply, struct lock *locks, const struct lock_many *many,
                     struct lock_chosen chosen)
{
    struct lock_request request = *many->request;
    struct lock_granted_item *items = arena_alloc(apply->arena, many->names.count * sizeof *items);
    request.many = chosen.to - chosen.from;
    if (!request.lease)
        request.lease =
            lease_start_for(apply, request.answer_index, request.ttl_ms, request.attributes.owner);
    request.max_hold_timer =
        max_hold_start(apply, request.attributes.max_hold_ms, many->request->lease ? 0 : request.lease);
    for (size_t i = chosen.from; i < chosen.to; i++) {
        lock_grant(&locks[i], &request);
        items[i - chosen.from] = (struct lock_granted_item){locks[i].name, apply->index};
    }
    lock_many_answer(apply, many, request.lease, request.max_hold_timer, items, chosen.to - chosen.from);
}

void lock_many_deferred(struct apply *apply, uint64_t arrived)
{
    struct lock_many many;
    struct lock_chosen chosen;
    if (!lock_many_get(apply, arrived, &many) || many.request->left) return;
    enum outcome ended = lock_waiter_ended(apply, many.request);
    if (ended) {
        lock_many_end(apply, arrived, ended);
        return;
    }
    many.deferred = false;
    lock_many_put(apply, &many);
    struct lock *locks = lock_many_load(apply, &many);
    if (!lock_many_choose(locks, &many, &chosen)) return;
    lock_many_grant(apply, locks, &many, chosen);
    dequeue_all(locks, &many);
    lock_many_save(locks, many.names.count);
    lock_many_advance(apply, &many);
}

const void *lock_many_in_the_way(struct apply *apply, const struct lock_many *many, uint64_t position)
{
    struct lock *locks = lock_many_load(apply, many);
    size_t way = 0;
    while (way + 1 < many->names.count && lock_is_ready(&locks[way], many->request)) way++;
    return lock_facts(lock_is_ready(&locks[way], many->request) ? &locks[0] : &locks[way], position);
}

/* With `comes_back`, the client or its node has disconnected, so the place is remembered for its lease. */
static void end_wait(struct apply *apply, const struct lock_many *many, bool comes_back)
{
    struct lock *locks = lock_many_load(apply, many);
    struct lock_request waiter = lock_many_waiter(many), left = *many->request;
    bool kept = comes_back && lock_remember_place(&locks[0], &waiter);
    dequeue_all(locks, many);
    lock_many_save(locks, many->names.count);
    if (kept) {
        left.left = true;
        left.answer_index = 0;
        lock_many_put(apply, &(struct lock_many){.names = many->names, .any = many->any, .request = &left});
    }
    lock_many_advance(apply, many);
}

void lock_many_end(struct apply *apply, uint64_t arrived, enum outcome outcome)
{
    struct lock_many many;
    CHECK(lock_many_get(apply, arrived, &many));
    uint64_t index = many.request->answer_index;
    end_wait(apply, &many, outcome == OUTCOME_NOTHING || outcome == OUTCOME_SESSION_OVER);
    if (!index || outcome == OUTCOME_NOTHING || outcome == OUTCOME_DEADLOCK) return;
    if (outcome == OUTCOME_LOCK_HELD)
        apply_answer_to(apply, index, outcome, &lock_held_record, lock_many_in_the_way(apply, &many, 0));
    else
        apply_answer_to(apply, index, outcome, NULL, NULL);
}

void lock_many_wait_ended(struct apply *apply, uint64_t arrived, uint64_t index, enum end_reason reason)
{
    struct lock_many many;
    CHECK(lock_many_get(apply, arrived, &many) && many.request->answer_index == index);
    if (waiter_stays(apply, lock_waiter(many.request), reason)) {
        struct lock_request request = *many.request;
        request.answer_index = 0;
        many.request = &request;
        lock_many_put(apply, &many);
        return;
    }
    lock_many_end(apply, arrived, reason == END_TIMEOUT ? OUTCOME_LOCK_HELD : OUTCOME_NOTHING);
}

void lock_many_wait_moved(struct apply *apply, uint64_t arrived, struct slice tag, uint64_t wait_ms)
{
    struct lock_many many;
    CHECK(lock_many_get(apply, arrived, &many));
    struct lock_request moved = *many.request;
    struct lock *locks = lock_many_load(apply, &many);
    for (size_t i = 0; i < many.names.count; i++)
        lock_move_waiter(&locks[i], lock_many_waiter(&many), wait_ms);
    waiter_move(apply, &moved.origin, &moved.answer_index, LOCK_CODE, tag);
    moved.until_ms = lock_wait_until(apply, wait_ms);
    many.request = &moved;
    lock_many_put(apply, &many);
}

void lock_many_wait(struct apply *apply, const struct lock_many *many)
{
    struct lock_request waiter = lock_many_waiter(many);
    struct slice place = lock_place(apply, &waiter);
    for (size_t i = 0; i < many->names.count; i++) {
        struct lock lock;
        struct lock_request before;
        lock_load(&lock, apply, lock_many_name(many, i));
        if (lock_waiter_at(&lock, place, &before)) lock_dequeue(&lock, &before);
        lock_enqueue(&lock, &waiter);
        lock_save(&lock);
    }
    wait_register(apply, many->request->answer_index, LOCK_CODE,
                  object_tag(apply, lock_many_name(many, 0), LOCK_TAG_WAITER, place));
    lock_many_put(apply, many);
}
