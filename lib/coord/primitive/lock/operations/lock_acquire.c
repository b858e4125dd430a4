#include "coord/primitive/lock/operations/lock_acquire.h"

#include "base/check.h"
#include "coord/access/access.h"
#include "coord/legacy/details.h"
#include "coord/legacy/legacy.h"
#include "coord/level.h"
#include "coord/grant/offer.h"
#include "coord/primitive/lock/transitions/lock_former.h"
#include "coord/watch/watch.h"
#include "coord/primitive/lock/contract/lock_arguments.h"
#include "coord/primitive/lock/contract/lock_results.h"
#include "coord/primitive/lock/rows/lock_row.h"
#include "coord/primitive/lock/transitions/lock_admission.h"
#include "coord/primitive/lock/transitions/lock_advance.h"
#include "coord/primitive/lock/transitions/lock_deadlock.h"
#include "coord/primitive/lock/transitions/lock_delay.h"
#include "coord/primitive/lock/transitions/lock_emit.h"
#include "coord/primitive/lock/transitions/lock_hold.h"
#include "coord/primitive/lock/transitions/lock_many.h"
#include "coord/primitive/lock/transitions/lock_place.h"
#include "coord/primitive/lock/transitions/lock_queue.h"
#include "coord/primitive/lock/transitions/lock_response.h"
#include "coord/primitive/lock/transitions/lock_upgrade.h"

enum { HOLDERS_LOOKED_AT = 1000 };

static void refuse(struct lock *lock, enum outcome outcome, uint64_t position)
{
    apply_answer(lock->apply, outcome, &lock_held_record, lock_facts(lock, position));
}

static void refuse_deadlock(struct lock *lock, struct list cycle)
{
    apply_answer(lock->apply, OUTCOME_DEADLOCK, &lock_held_record, lock_facts_of_cycle(lock, cycle));
}

/* Returns false after an error response. */
static bool arguments_agree(struct apply *apply, const struct lock_acquire_args *args)
{
    const char *why = NULL;
    bool semaphore = args->mode == LOCK_SEMAPHORE;
    if (args->lease && args->ttl_ms)
        why = DETAIL(apply, OLD_LOCK_TTL,
                     "lease and ttl cannot be combined, because the grant lasts as long as the lease; omit "
                     "one of them");
    else if (semaphore && !args->limit)
        why = DETAIL(apply, OLD_NO_LIMIT,
                     "limit is required with mode=semaphore; set it to the total number of permits");
    else if (!semaphore && (args->limit || args->permits))
        why = DETAIL(apply, OLD_NO_SEMAPHORE,
                     "permits and limit apply only to a semaphore; omit them or set mode=semaphore");
    else if (args->reentrant && !args->lease)
        why = DETAIL(apply, OLD_REENTRANT, "reentrant requires lease; create a lease and pass its ID");
    if (why)
        apply_invalid(apply, slice_text(why));
    else if (semaphore && args->permits > args->limit)
        apply_answer(apply, OUTCOME_PERMITS_EXCEED_LIMIT, NULL, NULL);
    else
        return true;
    return false;
}

struct slice lock_owner(struct apply *apply, struct slice given, uint64_t lease)
{
    struct lease_row row;
    bool named = !given.size && lease && rule_holds(apply, RULE_LEASE_OWNERS);
    return named && lease_get(apply, lease, &row) ? row.owner : given;
}

static struct lock_request request_of(struct apply *apply, const struct lock_acquire_args *args)
{
    struct lock_attributes attributes = args->attributes;
    attributes.owner = lock_owner(apply, attributes.owner, args->lease);
    return (struct lock_request){.attributes = attributes,
                                 .mode = args->mode,
                                 .permits = args->permits ? args->permits : 1,
                                 .limit = args->limit,
                                 .priority = args->priority,
                                 .lease = args->lease,
                                 .ttl_ms = args->ttl_ms ? args->ttl_ms : LEASE_TTL_DEFAULT_MS,
                                 .since_ms = apply->time_ms,
                                 .arrived = apply->index,
                                 .answer_index = apply->index,
                                 .origin = apply->origin,
                                 .on_session = args->on_session,
                                 .reentrant = args->reentrant,
                                 .takes_over = args->on_conflict == OBJECT_TAKEOVER,
                                 .until_ms = lock_wait_until(apply, args->wait_ms)};
}

/* A lock that is in use as a semaphore cannot be held exclusively or shared, and the reverse. Below level 3,
 * all requests must also give the same limit. */
bool lock_mode_agrees(struct lock *lock, const struct lock_request *request)
{
    if (!lock->row.holders && !lock->row.waiters) return true;
    if ((lock->row.limit != 0) != (request->limit != 0))
        refuse(lock, OUTCOME_MODE_CONFLICT, 0);
    else if (lock->row.limit != request->limit && !rule_holds(lock->apply, RULE_OWN_LIMITS))
        refuse(lock, OUTCOME_LIMIT_MISMATCH, 0);
    else
        return true;
    return false;
}

/* A transaction cannot wait. Responds with an error and returns false unless the grant is immediate. */
static bool txn_can_grant(struct lock *lock, const struct lock_request *request,
                          const struct holder_row *replaced)
{
    bool fits = lock_fits(lock, request, replaced) && lock_is_first(lock, request);
    if (fits && lock_may_grant(lock)) return true;
    if (fits)
        lock_refuse_second_grant(lock);
    else
        apply_answer_detail(lock->apply, OUTCOME_SENSELESS, &lock_held_record, lock_facts(lock, 0),
                            slice_text(DETAIL(lock->apply, OLD_LOCK_WAITS,
                                              "the lock is not available, and a transaction does not wait; "
                                              "acquire the lock in a separate request")));
    return false;
}

static bool can_wait(struct lock *lock, const struct lock_request *request)
{
    if (!waiter_has_session(lock->apply, lock_waiter(request))) {
        apply_answer(lock->apply, OUTCOME_SESSION_OVER, NULL, NULL);
        return false;
    }
    if (lock->row.waiters < LOCK_WAITERS_MAX) return true;
    refuse(lock, OUTCOME_TOO_MANY_WAITERS, 0);
    return false;
}

/* Queues the request, unless that would deadlock. lock_advance immediately grants an upgrade that fits. */
static void queue_up(struct lock *lock, const struct lock_request *request)
{
    struct lock before = *lock;
    struct list cycle;
    if (!can_wait(lock, request)) return;
    lock_enqueue(lock, request);
    if (lock_closes_cycle(lock->apply, request, &(struct loaded_locks){lock, 1, NULL}, &cycle)) {
        lock_dequeue(lock, request);
        *lock = before;
        refuse_deadlock(lock, cycle);
        return;
    }
    lock_advance(lock);
    if (!lock->apply->settled) apply_waits(lock->apply); /* It has no response yet. */
}

/* For on_conflict=takeover, finds the oldest hold of the same owner that the request can replace. A hold with a
 * delay cannot be replaced, because its client may still be working. */
static bool former_hold(struct lock *lock, const struct lock_request *request, struct holder_row *holder)
{
    uint64_t last = 0;
    if (!request->takes_over || !request->attributes.owner.size) return false;
    for (int looks = 0; looks < HOLDERS_LOOKED_AT && lock_next_holder(lock, last, holder); looks++) {
        bool same = slice_equal(holder->attributes.owner, request->attributes.owner) &&
                    holder->lease != request->lease &&
                    access_owns(lock->apply, lock_by(lock, holder), holder->token);
        if (same && !holder->attributes.delay_ms) return lock_fits(lock, request, holder);
        last = holder->token;
    }
    return false;
}

/* Replaces that hold, ahead of the queue. Returns false, without a response, if there is no such hold. */
static bool take_over(struct lock *lock, const struct lock_request *request)
{
    struct holder_row former;
    struct list cycle;
    if (!former_hold(lock, request, &former)) return false;
    if (!lock_may_grant(lock)) {
        lock_refuse_second_grant(lock);
    } else if (lock_closes_cycle(lock->apply, request, &(struct loaded_locks){lock, 1, request}, &cycle)) {
        refuse_deadlock(lock, cycle);
    } else {
        lock_end_holder(lock, &former, END_TRANSFERRED, slice_of(NULL, 0));
        lock_grant(lock, request);
        lock_advance(lock);
    }
    return true;
}

/* The hold to replace may have been taken away already. The request then has no claim to pass the queue. */
static void take_over_taken(struct lock *lock, const struct lock_request *request)
{
    struct holder_row holder;
    if (former_hold(lock, request, &holder) || !lock_former_take_over(lock, request->attributes.owner))
        return;
    lock_advance(lock);
    lock_save(lock);
    lock_load(lock, lock->apply, lock->name);
}

/* The common case: the request's lease does not hold the lock. Grants it, queues the request or rejects it. */
static void acquire_new(struct lock *lock, struct lock_request *request, bool wait)
{
    struct list cycle;
    if (take_over(lock, request)) return;
    bool fits = lock_fits(lock, request, NULL) && lock_is_first(lock, request);
    /* Even a grant can deadlock: a high priority passes waiters that this lease waits for at another lock. */
    if (!fits && !wait)
        refuse(lock, OUTCOME_LOCK_HELD, 0);
    else if (lock->apply->in_txn && !txn_can_grant(lock, request, NULL))
        return;
    else if (fits &&
             lock_closes_cycle(lock->apply, request, &(struct loaded_locks){lock, 1, request}, &cycle))
        refuse_deadlock(lock, cycle);
    else if (fits && lock_may_grant(lock))
        lock_grant(lock, request);
    else
        queue_up(lock, request);
}

/* --- a request that names a lease --- */

static bool requests_less(const struct lock_request *request, const struct holder_row *holder)
{
    if (request->mode == LOCK_SEMAPHORE) return request->permits < holder->permits;
    return request->mode == LOCK_SHARED && holder->mode == LOCK_EXCLUSIVE;
}

/* Responds with the existing hold if the request needs no more than that, and otherwise returns false. A
 * request for less downgrades the hold, unless it is nested in an outer one (reentrant). */
static bool serve_from_hold(struct lock *lock, const struct lock_request *request, struct holder_row *holder,
                            bool reentrant)
{
    bool same = request->mode == holder->mode && request->permits == holder->permits;
    bool less = requests_less(request, holder);
    if (!same && !less) return false;
    uint64_t count = holder->count;
    bool was_provisional = lock_record_delivery(lock, holder, reentrant);
    if (was_provisional) offer_settle(lock->apply, holder->request);
    lock_update_attributes(lock, holder, &request->attributes);
    if (less && !reentrant) lock_downgrade(lock, holder, request->mode, request->permits);
    if (holder->count != count || (less && !reentrant)) {
        lock_put_holder(lock, holder);
        if (less && !reentrant &&
            (holder->count == count || rule_holds(lock->apply, RULE_DOWNGRADES_REPORTED)))
            lock_emit(lock, LOCK_DOWNGRADED, holder);
        if (holder->count != count) lock_emit(lock, LOCK_COUNTED, holder);
    }
    apply_answer(lock->apply, was_provisional ? OUTCOME_CREATED : OUTCOME_OK, &lock_grant_record,
                 lock_granted(lock, holder, 0));
    lock_advance(lock);
    return true;
}

static void refuse_second_upgrade(struct lock *lock, const struct lock_request *request,
                                  const struct lock_request *first)
{
    struct lock_cycle_step *steps = arena_alloc(lock->apply->arena, 2 * sizeof *steps);
    steps[0] =
        (struct lock_cycle_step){request->lease, first->lease, request->attributes.owner, lock->name, false};
    steps[1] =
        (struct lock_cycle_step){first->lease, request->lease, first->attributes.owner, lock->name, false};
    apply_answer_detail(lock->apply, OUTCOME_DEADLOCK, &lock_held_record,
                        lock_facts_of_cycle(lock, (struct list){steps, 2}),
                        slice_text(DETAIL(lock->apply, OLD_TWO_UPGRADES,
                                          "another holder is already waiting to upgrade, so each would wait "
                                          "for the other; release the lock and acquire it again")));
}

static void upgrade(struct lock *lock, struct lock_request *request, const struct holder_row *holder,
                    bool wait)
{
    struct lock_request first;
    struct slice place = {0};
    request->upgrades = holder->token;
    if (lock_next_waiter(lock, &place, &first) && first.upgrades)
        refuse_second_upgrade(lock, request, &first);
    else if (!wait && !lock_fits(lock, request, holder))
        refuse(lock, OUTCOME_LOCK_HELD, 0);
    else if (!lock->apply->in_txn || txn_can_grant(lock, request, holder))
        queue_up(lock, request);
}

static bool same_request(const struct lock_request *one, const struct lock_request *other)
{
    return one->mode == other->mode && one->permits == other->permits && one->priority == other->priority &&
           !one->many == !other->many;
}

/* The lease is already waiting. The new request replaces that waiter, and inherits its place if it requests
 * the same. Returns true if it has responded with an error instead. */
static bool replace_waiter(struct lock *lock, struct lock_request *request, struct lock_request *waiter,
                           bool wait)
{
    if (!wait) {
        refuse(lock, OUTCOME_LOCK_HELD, lock_position(lock, waiter));
        return true;
    }
    if (!waiter_has_session(lock->apply, lock_waiter(request))) {
        apply_answer(lock->apply, OUTCOME_SESSION_OVER, NULL, NULL);
        return true;
    }
    if (waiter->many) {
        CHECK(!lock->changed);
        lock_many_end(lock->apply, waiter->arrived, OUTCOME_WAIT_BROKEN_OFF);
        lock_load(lock, lock->apply, lock->name);
        return false;
    }
    uint64_t answered = waiter->answer_index;
    lock_dequeue(lock, waiter);
    if (answered) apply_answer_to(lock->apply, answered, OUTCOME_WAIT_BROKEN_OFF, NULL, NULL);
    if (same_request(waiter, request)) {
        request->arrived = waiter->arrived;
        request->since_ms = waiter->since_ms;
        request->upgrades = waiter->upgrades;
    }
    return false;
}

/* A client that disconnected while it waited gets its place back, if it requests the same again. */
static void regain_place(struct lock *lock, struct lock_request *request)
{
    struct lock_request left;
    if (!lock_remembered_place(lock, request->lease, &left)) return;
    if (same_request(&left, request)) {
        request->arrived = left.arrived;
        request->since_ms = left.since_ms;
    }
    lock_forget_place(lock, &left);
}

/* Rolls back the hold if it is still a provisional grant, of which no client knows. Returns true if it did. */
static bool turn_down_offer(struct lock *lock, const struct holder_row *holder)
{
    CHECK(!lock->changed);
    if (!holder->request || !offer_roll_back(lock->apply, holder->request)) return false;
    apply_answer_to(lock->apply, holder->request, OUTCOME_WAIT_BROKEN_OFF, NULL, NULL);
    lock_load(lock, lock->apply, lock->name);
    return true;
}

/* The request names a lease, which may already hold the lock, wait for it, or both (an upgrade). `room` is
 * whether the lease can have another attachment. */
static void acquire_again(struct lock *lock, struct lock_request *request,
                          const struct lock_acquire_args *args, bool room)
{
    struct holder_row holder, former;
    struct lock_request waiter;
    bool holds = lock_held_by(lock, args->lease, &holder), wait = args->wait_ms > 0;
    if (holds && !max_hold_agrees(lock->apply, args->attributes.max_hold_ms, holder.attributes.max_hold_ms))
        return;
    if (holds && holder.many && turn_down_offer(lock, &holder))
        holds = lock_held_by(lock, args->lease, &holder);
    if (holds && serve_from_hold(lock, request, &holder, args->reentrant)) return;
    if (holds && turn_down_offer(lock, &holder)) holds = lock_held_by(lock, args->lease, &holder);
    bool waits = lock_awaited_by(lock, args->lease, &waiter);
    bool takes_over = !holds && former_hold(lock, request, &former);
    if (waits && replace_waiter(lock, request, &waiter, wait || takes_over)) return;
    if (!waits && wait) regain_place(lock, request);
    if (holds && !args->attributes.owner.size && request->attributes.owner.size &&
        holder.attributes.owner.size)
        request->attributes.owner = holder.attributes.owner; /* It precedes the lease's owner. */
    if (holds)
        upgrade(lock, request, &holder, wait);
    else if (waits || room)
        acquire_new(lock, request, wait);
    else
        refuse(lock, OUTCOME_LEASE_FULL, 0);
    lock_advance(lock); /* The waiter that was replaced may have blocked the next one. */
}

static void acquire_by_lease(struct lock *lock, struct lock_request *request,
                             const struct lock_acquire_args *args)
{
    bool room = lease_has_capacity(lock->apply, args->lease);
    lease_pin_below_9(lock->apply, args->lease, LOCK_CODE, lock->name);
    acquire_again(lock, request, args, room);
    lease_unpin_below_9(lock->apply, args->lease, LOCK_CODE, lock->name);
}

/* --- lock.acquire --- */

void lock_acquire(struct apply *apply, const void *arguments)
{
    const struct lock_acquire_args *args = arguments;
    struct lock lock;
    struct lock_request request = request_of(apply, args);
    if (!arguments_agree(apply, args) || (args->lease && !object_lease_usable(apply, args->lease))) return;
    if (request.takes_over && !request.attributes.owner.size) {
        apply_invalid(
            apply,
            slice_text(DETAIL(apply, OLD_TAKEOVER,
                              "on_conflict=takeover requires owner; pass the owner of the hold to replace")));
        return;
    }
    if (args->lease) lease_touch(apply, args->lease);
    lock_load(&lock, apply, args->name);
    if (lock.row.delay && lock_cooldown_catch_up(&lock)) {
        lock_acquire(apply, arguments); /* Start again, because the lock has changed. */
        return;
    }
    if (lock.row.formers && request.takes_over) take_over_taken(&lock, &request);
    if (!lock_mode_agrees(&lock, &request)) return;
    if (args->lease)
        acquire_by_lease(&lock, &request, args);
    else
        acquire_new(&lock, &request, args->wait_ms > 0);
    lock_save(&lock);
}

/* A takeover does not wait, and neither does a lease that already holds the lock. */
bool lock_acquire_queues(struct apply *apply, const void *arguments)
{
    const struct lock_acquire_args *args = arguments;
    struct lock_request request = {
        .mode = args->mode, .permits = args->permits ? args->permits : 1, .limit = args->limit};
    struct lock lock;
    struct holder_row holder;
    if (args->on_conflict == OBJECT_TAKEOVER) return false;
    lock_load(&lock, apply, args->name);
    return !lock_fits(&lock, &request, NULL) && !(args->lease && lock_held_by(&lock, args->lease, &holder));
}

/* --- lock.hold --- */

void lock_take(struct apply *apply, const void *arguments)
{
    struct lock_acquire_args args = *(const struct lock_acquire_args *)arguments;
    struct lease_row session;
    args.on_session = true;
    if (lease_get(apply, apply->origin, &session))
        lock_acquire(apply, &args);
    else
        apply_answer(apply, OUTCOME_SESSION_OVER, NULL, NULL);
}

void lock_hold(struct arena *arena, const void *arguments, struct watch_request *request)
{
    const struct lock_acquire_args *args = arguments;
    static const char *const ends[] = {"released",    "expired",     "revoked",  "broken",
                                       "transferred", "client_gone", "max_hold", NULL};
    watch_scope_add(request, arena, "/locks/", args->name, false);
    watch_holds(request, arena, "lock.take", args, ends);
}
