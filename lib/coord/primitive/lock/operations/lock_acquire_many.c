#include "coord/primitive/lock/operations/lock_acquire_many.h"

#include "coord/legacy/details.h"
#include "coord/legacy/legacy.h"
#include "coord/level.h"
#include "coord/grant/offer.h"
#include "coord/primitive/lock/contract/lock_arguments.h"
#include "coord/primitive/lock/contract/lock_results.h"
#include "coord/primitive/lock/rows/lock_many_row.h"
#include "coord/primitive/lock/rows/lock_row.h"
#include "coord/primitive/lock/transitions/lock_admission.h"
#include "coord/primitive/lock/transitions/lock_advance.h"
#include "coord/primitive/lock/transitions/lock_deadlock.h"
#include "coord/primitive/lock/transitions/lock_delay.h"
#include "coord/primitive/lock/transitions/lock_many.h"
#include "coord/primitive/lock/transitions/lock_place.h"
#include "coord/primitive/lock/transitions/lock_queue.h"
#include "coord/primitive/lock/transitions/lock_response.h"
#include "coord/primitive/lock/transitions/lock_upgrade.h"
#include "coord/primitive/lock/operations/lock_acquire.h"

static const char *senseless(const struct apply *apply, const struct lock_many_args *args)
{
    const struct slice *names = args->names.items;
    if (args->lease && args->ttl_ms)
        return DETAIL(apply, OLD_LOCK_TTL,
                      "lease and ttl cannot be combined, because the grant lasts as long as the lease; omit "
                      "one of them");
    if (!args->names.count) return DETAIL(apply, OLD_NO_NAMES, "names is empty; list at least one lock");
    for (size_t i = 0; i < args->names.count; i++) {
        if (!names[i].size || names[i].size > 255)
            return DETAIL(apply, OLD_NAME_SIZE, "each item of names must have 1 to 255 bytes");
        for (size_t k = 0; k < i; k++)
            if (slice_equal(names[i], names[k]))
                return DETAIL(apply, OLD_NAME_TWICE, "names contains a duplicate; list each lock once");
    }
    return NULL;
}

static struct lock_request *request_of(struct apply *apply, const struct lock_many_args *args)
{
    struct lock_request *request = arena_alloc(apply->arena, sizeof *request);
    *request = (struct lock_request){.attributes = args->attributes,
                                     .mode = args->mode,
                                     .permits = 1,
                                     .priority = args->priority,
                                     .lease = args->lease,
                                     .ttl_ms = args->ttl_ms ? args->ttl_ms : LEASE_TTL_DEFAULT_MS,
                                     .since_ms = apply->time_ms,
                                     .arrived = apply->index,
                                     .answer_index = apply->index,
                                     .origin = apply->origin,
                                     .until_ms = lock_wait_until(apply, args->wait_ms)};
    request->attributes.owner = lock_owner(apply, args->attributes.owner, args->lease);
    return request;
}

/* What the lease holds of the locks; those that are what is asked for come first. */
struct holds {
    size_t count, enough, wanted;
    struct lock *last; /* by the order of names */
    struct held {
        struct lock *lock;
        struct holder_row holder;
    } items[LOCK_MANY_MAX];
};

static const struct holds *holds_of(struct apply *apply, struct lock *locks, const struct lock_many *many)
{
    struct holds *holds = arena_alloc(apply->arena, sizeof *holds);
    holds->wanted = many->any ? 1 : many->names.count;
    for (size_t i = 0; i < many->names.count && many->request->lease; i++) {
        struct held held = {.lock = &locks[i]};
        if (!lock_held_by(&locks[i], many->request->lease, &held.holder)) continue;
        bool enough = held.holder.mode == many->request->mode || held.holder.mode == LOCK_EXCLUSIVE;
        holds->last = &locks[i];
        holds->items[holds->count++] = held;
        if (!enough) continue;
        holds->items[holds->count - 1] = holds->items[holds->enough];
        holds->items[holds->enough++] = held;
    }
    return holds;
}

/* Finds the max_hold timer that a response about these holds reports, or 0. A response can report only one.
 * Returns false after an error response. */
static bool common_timer(struct apply *apply, const struct holds *holds, const struct lock_request *request,
                         uint64_t *timer)
{
    *timer = 0;
    for (size_t i = 0; i < holds->wanted; i++) {
        const struct holder_row *holder = &holds->items[i].holder;
        if (!max_hold_agrees(apply, request->attributes.max_hold_ms, holder->attributes.max_hold_ms))
            return false;
        if (!*timer) *timer = holder->max_hold_timer;
        if (!holder->max_hold_timer || holder->max_hold_timer == *timer) continue;
        return apply_invalid(apply,
                             SLICE("names lists locks that this lease acquired separately, each with its own "
                                   "max_hold; request them separately"));
    }
    return true;
}

/* The same answer again when they are what it asks for, else a refusal. True: answered. */
static bool served_from_holds(struct apply *apply, struct lock *locks, const struct lock_many *many)
{
    const struct holds *holds = holds_of(apply, locks, many);
    struct lock_granted_item *items = arena_alloc(apply->arena, holds->wanted * sizeof *items);
    if (!holds->count) return false;
    if (holds->enough < holds->wanted) {
        apply_answer_detail(apply, OUTCOME_PARTLY_HELD, &lock_held_record, lock_facts(holds->last, 0),
                            slice_text(DETAIL(apply, OLD_SOME_HELD,
                                              "the lease already holds some of the locks in names; request "
                                              "only the others, or release those first")));
        return true;
    }
    uint64_t timer;
    if (!common_timer(apply, holds, many->request, &timer)) return true;
    for (size_t i = 0; i < holds->wanted; i++) {
        struct held held = holds->items[i];
        items[i] = (struct lock_granted_item){held.lock->name, held.holder.token};
        lock_record_delivery(held.lock, &held.holder, false);
        lock_update_attributes(held.lock, &held.holder, &many->request->attributes);
        lock_save(held.lock);
    }
    for (size_t i = 0; i < holds->wanted; i++) offer_settle(apply, holds->items[i].holder.request);
    lock_many_answer(apply, many, many->request->lease, timer, items, holds->wanted);
    return true;
}

/* What the lease was offered and nobody was told of goes back, when this request is not told of all of it.
 * True: what it holds has changed. */
static bool turns_down_offer(struct apply *apply, struct lock *locks, const struct lock_many *many)
{
    const struct holds *holds = holds_of(apply, locks, many);
    bool served = holds->enough >= holds->wanted;
    for (size_t i = 0; i < holds->count; i++) {
        const struct holder_row *holder = &holds->items[i].holder;
        uint64_t told = 0;
        for (size_t k = 0; k < holds->wanted && served; k++)
            told += holds->items[k].holder.request == holder->request;
        if (served && (!told || told >= holder->many)) continue;
        if (!holder->request || !offer_roll_back(apply, holder->request)) continue;
        apply_answer_to(apply, holder->request, OUTCOME_WAIT_BROKEN_OFF, NULL, NULL);
        return true;
    }
    return false;
}

static bool same_wait(const struct lock_many *one, const struct lock_many *other)
{
    if (one->names.count != other->names.count || one->any != other->any) return false;
    if (one->request->mode != other->request->mode || one->request->priority != other->request->priority)
        return false;
    for (size_t i = 0; i < one->names.count; i++)
        if (!slice_equal(lock_many_name(one, i), lock_many_name(other, i))) return false;
    return true;
}

/* Its client had gone away and is back: it stands where it stood, when it asks for the same. */
static void come_back(struct apply *apply, struct lock_many *many)
{
    struct lock first;
    struct lock_request left, *request = arena_alloc(apply->arena, sizeof *request);
    struct lock_many before;
    *request = *many->request;
    lock_load(&first, apply, lock_many_name(many, 0));
    if (!request->lease || !lock_remembered_place(&first, request->lease, &left)) return;
    if (left.many && lock_many_get(apply, left.arrived, &before) && same_wait(many, &before)) {
        request->arrived = left.arrived;
        request->since_ms = left.since_ms;
        many->request = request;
    }
    lock_forget_place(&first, &left);
}

/* It keeps its place, and what it keeps for itself; only who is answered changes, and what is said of it. */
static void take_over(struct apply *apply, const struct lock_many *before, struct lock_many *many)
{
    struct lock_request request = *many->request;
    uint64_t answered = before->request->answer_index;
    request.arrived = before->request->arrived;
    request.since_ms = before->request->since_ms;
    many->request = &request;
    many->deferred = before->deferred;
    if (answered) {
        wait_forget(apply, answered);
        apply_answer_to(apply, answered, OUTCOME_WAIT_BROKEN_OFF, NULL, NULL);
    }
    lock_many_wait(apply, many);
    apply_waits(apply);
}

static void replace_wait(struct lock *lock, const struct lock_request *waiter)
{
    if (waiter->many) {
        lock_many_end(lock->apply, waiter->arrived, OUTCOME_WAIT_BROKEN_OFF);
        return;
    }
    lock_dequeue(lock, waiter);
    if (waiter->answer_index)
        apply_answer_to(lock->apply, waiter->answer_index, OUTCOME_WAIT_BROKEN_OFF, NULL, NULL);
    lock_advance(lock);
    lock_save(lock);
}

/* The lease waits for one of them already: the newer request takes the place over when it asks for the same,
 * else it comes instead. True: that is all. */
static bool goes_on(struct apply *apply, struct lock_many *many, bool wait)
{
    const struct lock_request *request = many->request;
    for (size_t i = 0; i < many->names.count && request->lease; i++) {
        struct lock lock;
        struct lock_request waiter;
        struct lock_many before;
        lock_load(&lock, apply, lock_many_name(many, i));
        if (!lock_awaited_by(&lock, request->lease, &waiter)) continue;
        bool same = waiter.many && lock_many_get(apply, waiter.arrived, &before) && same_wait(many, &before);
        bool heard = waiter_has_session(apply, lock_waiter(request));
        if (wait && !heard)
            apply_answer(apply, OUTCOME_SESSION_OVER, NULL, NULL);
        else if (!wait)
            apply_answer(apply, OUTCOME_LOCK_HELD, &lock_held_record,
                         lock_facts(&lock, lock_position(&lock, &waiter)));
        else if (same)
            take_over(apply, &before, many);
        else
            replace_wait(&lock, &waiter);
        if (!wait || !heard || same) return true;
    }
    return false;
}

static bool can_wait(struct apply *apply, struct lock *locks, const struct lock_many *many)
{
    if (!waiter_has_session(apply, lock_waiter(many->request))) {
        apply_answer(apply, OUTCOME_SESSION_OVER, NULL, NULL);
        return false;
    }
    for (size_t i = 0; i < many->names.count; i++) {
        if (locks[i].row.waiters < LOCK_WAITERS_MAX) continue;
        apply_answer(apply, OUTCOME_TOO_MANY_WAITERS, &lock_held_record, lock_facts(&locks[i], 0));
        return false;
    }
    return true;
}

/* Not if another was granted one of them in this entry. */
static struct lock *granted_already(struct lock *locks, struct lock_chosen chosen)
{
    for (size_t i = chosen.from; i < chosen.to; i++)
        if (!lock_may_grant(&locks[i])) return &locks[i];
    return NULL;
}

static void refuse_deadlock(struct apply *apply, struct lock *locks, const struct lock_many *many,
                            struct list cycle)
{
    const struct lock_cycle_step *first = cycle.items;
    size_t way = 0;
    while (way + 1 < many->names.count && !slice_equal(locks[way].name, first->waits_for)) way++;
    apply_answer(apply, OUTCOME_DEADLOCK, &lock_held_record, lock_facts_of_cycle(&locks[way], cycle));
}

static void wait_unless_in_a_circle(struct apply *apply, const struct lock_many *many)
{
    struct lock_request request = *many->request;
    struct list cycle;
    request.many = many->names.count;
    lock_many_wait(apply, many);
    if (lock_closes_cycle(apply, &request, &(struct loaded_locks){NULL, 0, NULL}, &cycle)) {
        lock_many_end(apply, request.arrived, OUTCOME_DEADLOCK);
        refuse_deadlock(apply, lock_many_load(apply, many), many, cycle);
    } else {
        apply_waits(apply);
        lock_many_advance(apply, many); /* it may be ready, but for a grant in this entry */
    }
}

/* Past those who wait: they would wait for what else this lease waits for. */
static bool passes_into_a_circle(struct apply *apply, struct lock *locks, const struct lock_many *many,
                                 struct lock_chosen chosen)
{
    struct list cycle;
    for (size_t i = chosen.from; i < chosen.to; i++) {
        struct loaded_locks hand = {&locks[i], 1, many->request};
        if (!lock_closes_cycle(apply, many->request, &hand, &cycle)) continue;
        refuse_deadlock(apply, locks, many, cycle);
        return true;
    }
    return false;
}

static void acquire(struct apply *apply, struct lock_many *many, bool wait, bool room)
{
    struct lock *locks = lock_many_load(apply, many), *granted = NULL;
    struct lock_chosen chosen;
    for (size_t i = 0; i < many->names.count; i++)
        if (!lock_mode_agrees(&locks[i], many->request)) return;
    while (turns_down_offer(apply, locks, many)) locks = lock_many_load(apply, many);
    if (served_from_holds(apply, locks, many) || goes_on(apply, many, wait)) return;
    if (wait) come_back(apply, many);
    locks = lock_many_load(apply, many);
    if (!room) {
        apply_answer(apply, OUTCOME_LEASE_FULL, &lock_held_record, lock_facts(&locks[0], 0));
        return;
    }
    bool ready = lock_many_choose(locks, many, &chosen);
    if (ready) granted = granted_already(locks, chosen);
    if (ready && passes_into_a_circle(apply, locks, many, chosen)) return;
    if (ready && !granted) {
        lock_many_grant(apply, locks, many, chosen);
        lock_many_save(locks, many->names.count);
    } else if (granted && apply->in_txn) {
        lock_refuse_second_grant(granted);
    } else if (!wait) {
        apply_answer(apply, OUTCOME_LOCK_HELD, &lock_held_record, lock_many_in_the_way(apply, many, 0));
    } else if (can_wait(apply, locks, many)) {
        wait_unless_in_a_circle(apply, many);
    }
}

static void end_due_cooldowns(struct apply *apply, struct list names)
{
    struct lock lock;
    for (size_t i = 0; i < names.count && rule_holds(apply, RULE_DUE_SETTLED); i++) {
        lock_load(&lock, apply, ((const struct slice *)names.items)[i]);
        lock_cooldown_catch_up(&lock);
    }
}

void lock_acquire_many(struct apply *apply, const void *arguments)
{
    const struct lock_many_args *args = arguments;
    const char *why = senseless(apply, args);
    if (why) {
        apply_invalid(apply, slice_text(why));
        return;
    }
    end_due_cooldowns(apply, args->names);
    if (args->lease && !object_lease_usable(apply, args->lease)) return;
    struct lock_many many = {.names = args->names, .any = args->any, .request = request_of(apply, args)};
    struct slice first = lock_many_name(&many, 0);
    bool room = !args->lease || lease_has_capacity(apply, args->lease);
    if (args->lease) lease_touch(apply, args->lease);
    lease_pin_below_9(apply, args->lease, LOCK_CODE, first);
    acquire(apply, &many, args->wait_ms > 0, room);
    lease_unpin_below_9(apply, args->lease, LOCK_CODE, first);
}
