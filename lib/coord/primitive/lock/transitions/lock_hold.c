#include "coord/primitive/lock/transitions/lock_hold.h"

#include "base/check.h"
#include "coord/level.h"
#include "coord/grant/offer.h"
#include "coord/primitive/lock/rows/lock_row.h"
#include "coord/primitive/lock/transitions/lock_delay.h"
#include "coord/primitive/lock/transitions/lock_emit.h"
#include "coord/primitive/lock/transitions/lock_place.h"
#include "coord/primitive/lock/transitions/lock_queue.h"
#include "coord/primitive/lock/transitions/lock_response.h"
#include "coord/primitive/lock/transitions/lock_upgrade.h"

static void attach_holder(struct lock *lock, const struct holder_row *holder)
{
    struct slice token = lock_token_bytes(lock->apply, holder->token);
    lease_attach(lock->apply, holder->lease, LOCK_CODE,
                 object_tag(lock->apply, lock->name, LOCK_TAG_HOLDER, token));
    if (holder->max_hold_timer)
        lease_attach(lock->apply, holder->max_hold_timer, LOCK_CODE,
                     object_tag(lock->apply, lock->name, LOCK_TAG_MAX_HOLD, token));
}

static void detach_holder(struct lock *lock, const struct holder_row *holder)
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

/* A multi-lock request gets one response for all of its locks, from lock_many_answer. */
static void answer_grant(struct lock *lock, const struct lock_request *request,
                         const struct holder_row *holder, uint64_t waited_ms)
{
    if (request->answer_index && !request->many)
        offer_grant(lock->apply, request->answer_index, request->origin, unclaimed_ms(lock, request),
                    operation_by_code(LOCK_ACQUIRE_CODE), OUTCOME_CREATED,
                    lock_granted(lock, holder, waited_ms));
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
    if (request->answer_index != apply->index) { /* The request has waited. */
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
    attach_holder(lock, &holder);
    if (request->upgrades) detach_holder(lock, &old);
    /* This follows the grant, because the place may be the last attachment that keeps its lease alive. */
    if (request->lease && lock_remembered_place(lock, request->lease, &left)) lock_forget_place(lock, &left);
    uint64_t waited_ms = request->since_ms ? apply->time_ms - request->since_ms : 0;
    lock_tell_acquired(lock, &holder, waited_ms, request->upgrades);
    answer_grant(lock, request, &holder, waited_ms);
}

static void remember(struct lock *lock, const struct holder_row *holder, enum end_reason reason,
                     struct slice detail)
{
    lock_remember(lock,
                  &(struct lock_past){holder->token, holder->mode, holder->since_ms, lock->apply->time_ms,
                                      reason, holder->attributes.owner, detail, holder->former});
}

/* Returns how long the lock stays unavailable after the hold ends. A client that did not release the lock
 * may still be working, even if its connection has closed. */
static uint64_t delay_after(const struct lock *lock, const struct holder_row *holder, enum end_reason reason)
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
    lock_end_upgrade(lock, holder->token, reason);
    detach_holder(lock, holder);
    remember(lock, holder, reason, detail);
    uint64_t delay_ms = delay_after(lock, holder, reason);
    lock_tell_ended(lock, holder, reason, detail, delay_ms);
    if (delay_ms) lock_delay_start(lock, delay_ms, holder->cooldown_ms != 0);
}
