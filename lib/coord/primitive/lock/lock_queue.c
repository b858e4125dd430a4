/* Grants, ends and waits: how a lock goes from one to the next. */
#include "coord/legacy/details.h"
#include "coord/primitive/lock/lock.h"

#include "base/check.h"
#include "coord/legacy/legacy.h"
#include "coord/level.h"
#include "coord/offer.h"
#include "coord/thresholds.h"
#include "coord/background/work_turns.h"

/* Would it fit beside the present holders (but for `without`, which it replaces)? */
bool lock_fits(const struct lock *lock, const struct lock_request *request, const struct holder_row *without)
{
    uint64_t others = lock->row.holders - (without ? 1 : 0);
    uint64_t used = lock->row.used - (without ? without->permits : 0);
    if (lock->row.delay) return false;
    if (others == 0) return true;
    if (request->mode == LOCK_SEMAPHORE) return used + request->permits <= request->limit;
    return request->mode == LOCK_SHARED && lock->row.mode == LOCK_SHARED;
}

bool lock_may_grant(const struct lock *lock)
{
    return lock->row.token < lock->apply->index && lock->apply->lease_count < thresholds.lock_grants;
}

void lock_refuse_second_grant(struct lock *lock)
{
    apply_answer_detail(
        lock->apply, OUTCOME_SENSELESS, &lock_held_record, lock_facts(lock, 0),
        slice_text(DETAIL(lock->apply, OLD_GRANTED_TWICE,
                          "a transaction can grant each lock only once; split it into two requests")));
}

/* Nobody waits whose place is before that of the request. */
bool lock_is_first(struct lock *lock, const struct lock_request *request)
{
    struct lock_request waiter;
    struct slice place = {0};
    if (!lock->row.waiters || !lock_next_waiter(lock, &place, &waiter)) return true;
    return slice_compare(lock_place(lock->apply, request), place) <= 0;
}

static void lock_attach_holder(struct lock *lock, const struct holder_row *holder)
{
    struct slice token = lock_token_bytes(lock->apply, holder->token);
    lease_attach(lock->apply, holder->lease, LOCK_CODE,
                 object_tag(lock->apply, lock->name, LOCK_TAG_HOLDER, token));
    if (holder->max_hold_timer)
        lease_attach(lock->apply, holder->max_hold_timer, LOCK_CODE,
                     object_tag(lock->apply, lock->name, LOCK_TAG_MAX_HOLD, token));
}

static void lock_detach_holder(struct lock *lock, const struct holder_row *holder)
{
    struct slice token = lock_token_bytes(lock->apply, holder->token);
    lease_detach(lock->apply, holder->lease, LOCK_CODE,
                 object_tag(lock->apply, lock->name, LOCK_TAG_HOLDER, token));
    if (holder->max_hold_timer)
        lease_detach(lock->apply, holder->max_hold_timer, LOCK_CODE,
                     object_tag(lock->apply, lock->name, LOCK_TAG_MAX_HOLD, token));
}

/* Returns the `ttl_ms` argument of offer_grant for this request. */
static uint64_t unclaimed_ms(const struct lock *lock, const struct lock_request *request)
{
    bool outlasts_ttl = request->attributes.delay_ms && rule_holds(lock->apply, RULE_OFFER_IF_DELAYED);
    if (request->on_session) return LEASE_TTL_DEFAULT_MS;
    return request->lease || outlasts_ttl ? 0 : request->ttl_ms;
}

uint64_t lock_successor(struct apply *apply, struct slice name)
{
    struct lock lock;
    struct lock_request first;
    struct slice place = {0};
    lock_load(&lock, apply, name);
    bool other_readers = lock.row.mode == LOCK_SHARED && lock.row.holders > 1;
    if (!lock.row.waiters || other_readers || !lock_next_waiter(&lock, &place, &first)) return 0;
    return offer_is_needed(unclaimed_ms(&lock, &first)) ? first.origin : 0;
}

/* One for several locks is answered by whoever grants them. */
static void answer_grant(struct lock *lock, const struct lock_request *request,
                         const struct holder_row *holder, uint64_t waited_ms)
{
    if (request->answer_index && !request->many)
        offer_grant(lock->apply, request->answer_index, request->origin, unclaimed_ms(lock, request),
                    operation_lock_acquire, OUTCOME_CREATED, lock_granted(lock, holder, waited_ms));
}

void lock_grant(struct lock *lock, const struct lock_request *request)
{
    struct apply *apply = lock->apply;
    struct lock_request left;
    CHECK(lock->row.token < apply->index);
    struct holder_row old, holder = {.token = apply->index,
                                     .lease = request->lease,
                                     .mode = request->mode,
                                     .permits = request->permits,
                                     .since_ms = apply->time_ms,
                                     .count = 1,
                                     .max_hold_timer = request->max_hold_timer,
                                     .attributes = request->attributes};
    grant_delivery_add(apply, &holder.delivery, DELIVERY_ACQUIRED);
    if (request->upgrades) {
        CHECK(lock_holder_row(lock, request->upgrades, &old));
        lock_replace(lock, request, &old, &holder);
        lock->row.holders--;
        lock->row.used -= old.permits;
    }
    if (request->answer_index != apply->index) {
        holder.request = request->answer_index;
        holder.many = request->many;
    }
    if (request->on_session) {
        holder.lease = request->origin;
        holder.by = wait_by(apply, request->answer_index);
    }
    if (!holder.lease)
        holder.lease =
            lease_start_for(apply, request->answer_index, request->ttl_ms, request->attributes.owner);
    if (!holder.max_hold_timer) {
        bool implicit = !request->lease && !request->on_session;
        holder.max_hold_timer =
            max_hold_start(apply, holder.attributes.max_hold_ms, implicit ? holder.lease : 0);
    }
    lock->row.token = holder.token;
    lock->row.mode = holder.mode;
    lock->row.limit = request->limit;
    lock->row.holders++;
    lock->row.used += holder.permits;
    lock_put_holder(lock, &holder);
    lock_attach_holder(lock, &holder);
    if (request->upgrades) lock_detach_holder(lock, &old);
    if (request->lease && lock_remembered_place(lock, request->lease, &left))
        lock_forget_place(lock, &left); /* after the grant: perhaps the last attachment of its lease */
    uint64_t waited_ms = request->since_ms ? apply->time_ms - request->since_ms : 0;
    lock_tell_acquired(lock, &holder, waited_ms, request->upgrades);
    answer_grant(lock, request, &holder, waited_ms);
}

static struct slice waiter_what(struct lock *lock, const struct lock_request *waiter)
{
    return object_tag(lock->apply, lock->name, LOCK_TAG_WAITER, lock_place(lock->apply, waiter));
}

void lock_enqueue(struct lock *lock, const struct lock_request *request)
{
    lock->row.waiters++;
    if (!lock->row.holders) lock->row.limit = request->limit;
    lock_put_waiter(lock, request);
    waiter_attach(lock->apply, lock_waiter(request), LOCK_CODE, waiter_what(lock, request));
}

void lock_dequeue(struct lock *lock, const struct lock_request *waiter)
{
    lock->row.waiters--;
    lock_delete_waiter(lock, waiter);
    waiter_detach(lock->apply, lock_waiter(waiter), LOCK_CODE, waiter_what(lock, waiter));
}

/* Without a grant; NOTHING: nobody is there to be answered. Unless the wait has ended for good its lease
 * may come back to its place. */
static void leave(struct lock *lock, const struct lock_request *waiter, enum outcome outcome)
{
    if (outcome == OUTCOME_NOTHING || outcome == OUTCOME_SESSION_OVER) lock_remember_place(lock, waiter);
    lock_dequeue(lock, waiter);
    if (waiter->answer_index && outcome != OUTCOME_NOTHING)
        apply_answer_to(lock->apply, waiter->answer_index, outcome, NULL, NULL);
}

static void remember(struct lock *lock, const struct holder_row *holder, enum end_reason reason,
                     struct slice detail)
{
    lock_remember(lock,
                  &(struct lock_past){holder->token, holder->mode, holder->since_ms, lock->apply->time_ms,
                                      reason, holder->attributes.owner, detail, holder->former});
}

/* It goes on as one that holds nothing. */
static void requeue(struct lock *lock, struct lock_request *waiter)
{
    struct lock_request before = *waiter;
    before.answer_index = 0; /* its request waits on */
    lock_dequeue(lock, &before);
    waiter->upgrades = 0;
    lock_enqueue(lock, waiter);
}

/* A wait to upgrade this hold has lost its ground. */
static void end_upgrade(struct lock *lock, uint64_t token, enum end_reason reason)
{
    struct lock_request waiter;
    struct slice place = {0};
    struct lease_row lease;
    if (!lock->row.waiters || !lock_next_waiter(lock, &place, &waiter) || waiter.upgrades != token) return;
    if (reason == END_CLIENT_GONE && lease_get(lock->apply, waiter.lease, &lease)) {
        requeue(lock, &waiter); /* a hold that nobody was told of */
        return;
    }
    bool lease_ended = reason == END_EXPIRED || reason == END_REVOKED || reason == END_CLIENT_GONE;
    lock_dequeue(lock, &waiter);
    if (waiter.answer_index)
        apply_answer_to(lock->apply, waiter.answer_index,
                        lease_ended ? OUTCOME_LEASE_OVER : OUTCOME_WAIT_BROKEN_OFF, NULL, NULL);
}

/* Two holders that expire one after the other: the lock stays free for the longer of their delays, from now.
 */
static void begin_delay(struct lock *lock, uint64_t delay_ms)
{
    struct apply *apply = lock->apply;
    struct slice what = object_tag(apply, lock->name, LOCK_TAG_DELAY, slice_of(NULL, 0));
    struct lease_row running;
    uint64_t before = lock->row.delay;
    if (before && lease_get(apply, before, &running) && running.ttl_ms > delay_ms) delay_ms = running.ttl_ms;
    lock->row.delay = lease_start(apply, LEASE_DELAY, delay_ms, SLICE("lock-delay"), slice_of(NULL, 0));
    lease_attach(apply, lock->row.delay, LOCK_CODE, what);
    if (before) lease_detach(apply, before, LOCK_CODE, what);
}

/* Whoever ends without giving it back may work on for a while: also a client whose connection was cut. */
uint64_t lock_delay_ms(const struct lock *lock, const struct holder_row *holder, enum end_reason reason)
{
    if (holder->cooldown_ms) return holder->cooldown_ms;
    bool cut = reason == END_CLIENT_GONE && rule_holds(lock->apply, RULE_DELAY_ON_DISCONNECT);
    return reason == END_EXPIRED || reason == END_MAX_HOLD || cut ? holder->attributes.delay_ms : 0;
}

void lock_end_holder(struct lock *lock, const struct holder_row *holder, enum end_reason reason,
                     struct slice detail)
{
    lock->row.holders--;
    lock->row.used -= holder->permits;
    if (!lock->row.holders) lock->row.yield_ms = 0;
    lock_delete_hold(lock, holder);
    end_upgrade(lock, holder->token, reason);
    lock_detach_holder(lock, holder);
    remember(lock, holder, reason, detail);
    lock_tell_ended(lock, holder, reason, detail);
    uint64_t delay_ms = lock_delay_ms(lock, holder, reason);
    if (delay_ms) begin_delay(lock, delay_ms);
    if (holder->cooldown_ms) lock_cooldown_start(lock, holder->cooldown_ms);
}

enum outcome lock_waiter_ended(struct apply *apply, const struct lock_request *waiter)
{
    if (!rule_holds(apply, RULE_WAITS_ATTENDED)) return (enum outcome)0;
    return waiter_ended(apply, lock_waiter(waiter));
}

static void defer_rest(struct lock *lock)
{
    if (lock->row.deferred) return;
    lock->row.deferred = lock->changed = true;
    work_defer_grant(lock->apply, LOCK_CODE, lock->name, WORK_SHARES_ENTRY);
}

/* The first of the queue, if there is one. Those who cannot be granted anything any more leave on the way. */
static bool first_waiter(struct lock *lock, struct lock_request *first)
{
    for (uint32_t left = 0; lock->row.waiters; left++) {
        struct slice place = {0};
        CHECK(lock_next_waiter(lock, &place, first));
        enum outcome ended = first->many ? (enum outcome)0 : lock_waiter_ended(lock->apply, first);
        if (!ended) return true;
        if (left == thresholds.lock_leavers) break;
        leave(lock, first, ended);
    }
    if (lock->row.waiters) defer_rest(lock);
    return false;
}

static bool first_grantable(struct lock *lock, struct lock_request *first)
{
    struct holder_row replaced;
    if (!first_waiter(lock, first)) return false;
    if (!rule_holds(lock->apply, RULE_WAITS_ATTENDED) && lock_waiter_is_leaving_below_2(lock, first))
        return false;
    if (first->upgrades) CHECK(lock_holder_row(lock, first->upgrades, &replaced));
    return lock_fits(lock, first, first->upgrades ? &replaced : NULL);
}

/* Grants to the first waiter when it fits; one grant an entry, the next is deferred. */
void lock_advance(struct lock *lock)
{
    struct lock_request first;
    if (!first_grantable(lock, &first)) return;
    if (!first.many && lock_may_grant(lock)) {
        lock_grant(lock, &first);
        lock_dequeue(lock, &first); /* after the grant: perhaps the last attachment of its lease */
        if (!first_grantable(lock, &first)) return;
    }
    if (first.many)
        lock_many_wake(lock, &first);
    else
        defer_rest(lock);
}

void lock_deferred(struct apply *apply, struct slice tag)
{
    struct lock lock;
    if (tag.size && tag.data[0] == 0) {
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
        CHECK(lock.row.delay == lease);
        lock.row.delay = 0;
        lock.changed = true;
        lock_emit(&lock, LOCK_DELAY_OVER, NULL);
    } else if (kind == LOCK_TAG_HOLDER || kind == LOCK_TAG_MAX_HOLD) {
        CHECK(take_u64be(&rest, &token) && lock_holder(&lock, token, &holder));
        lock_end_holder(&lock, &holder, kind == LOCK_TAG_HOLDER ? reason : END_MAX_HOLD, slice_of(NULL, 0));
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
        leave(&lock, &waiter, outcome);
    }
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

void lock_move_waiter(struct lock *lock, struct lock_request waiter, uint64_t wait_ms)
{
    waiter_move(lock->apply, &waiter.origin, &waiter.answer_index, LOCK_CODE, waiter_what(lock, &waiter));
    waiter.until_ms = lock_wait_until(lock->apply, wait_ms);
    lock_put_waiter(lock, &waiter);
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
    leave(&lock, &waiter, reason == END_CLIENT_GONE ? OUTCOME_NOTHING : OUTCOME_LOCK_HELD);
    if (reason == END_TIMEOUT)
        apply_answer_to(apply, index, OUTCOME_LOCK_HELD, &lock_held_record, lock_facts(&lock, 0));
    lock_advance(&lock);
    lock_save(&lock);
}
