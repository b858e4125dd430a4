#include "coord/primitive/lock/transitions/lock_upgrade.h"

#include "base/check.h"
#include "coord/level.h"
#include "coord/grant/offer.h"
#include "coord/primitive/lock/contract/lock_events.h"
#include "coord/primitive/lock/rows/lock_row.h"
#include "coord/primitive/lock/transitions/lock_emit.h"

static uint64_t *former(const struct holder_row *holder)
{
    return holder->former.items;
}

/* Adds the old hold's token to the earlier tokens of the new hold. If the list is full, its newest token
 * is dropped, because the caller that acquired the lock first releases it last. */
static void remember_former(struct lock *lock, const struct holder_row *old, struct holder_row *holder)
{
    uint64_t *tokens = arena_alloc(lock->apply->arena, (old->former.count + 1) * sizeof *tokens);
    struct list kept = {tokens, old->former.count};
    if (kept.count) memcpy(tokens, old->former.items, kept.count * sizeof *tokens);
    if (kept.count == LOCK_FORMER_MAX) lock_delete_holder(lock, tokens[--kept.count]);
    for (size_t i = 0; i < kept.count; i++) {
        struct holder_row row;
        CHECK(lock_holder_row(lock, tokens[i], &row));
        row.now = holder->token;
        lock_put_holder(lock, &row);
    }
    lock_put_holder(lock, &(struct holder_row){.token = old->token,
                                               .lease = old->lease,
                                               .mode = old->mode,
                                               .permits = old->permits,
                                               .request = old->request,
                                               .now = holder->token});
    tokens[kept.count++] = old->token;
    holder->former = kept;
}

/* Returns the hold's record of deliveries. A hold from level 1 has none and counts as delivered. */
static struct grant_delivery deliveries_of(const struct holder_row *holder)
{
    if (lock_tracks_delivery(holder)) return holder->delivery;
    return (struct grant_delivery){.before = holder->count, .heard = holder->token, .last = holder->token};
}

void lock_replace(struct lock *lock, const struct lock_request *request, const struct holder_row *old,
                  struct holder_row *holder)
{
    if (!rule_holds(lock->apply, RULE_LOCK_COUNTS)) {
        lock_delete_hold(lock, old);
        return;
    }
    remember_former(lock, old, holder);
    holder->delivery = deliveries_of(old);
    grant_delivery_add(lock->apply, &holder->delivery,
                       request->reentrant ? DELIVERY_REENTERED : DELIVERY_ACQUIRED);
    holder->count = old->count + request->reentrant;
    if (!holder->attributes.owner.size) holder->attributes.owner = old->attributes.owner;
    if (!holder->attributes.meta.size) holder->attributes.meta = old->attributes.meta;
    holder->attributes.max_hold_ms = old->attributes.max_hold_ms;
    holder->max_hold_timer = old->max_hold_timer;
}

void lock_update_attributes(struct lock *lock, struct holder_row *holder, const struct lock_attributes *given)
{
    bool meta = given->meta.size && !slice_equal(given->meta, holder->attributes.meta);
    /* A nested request must not weaken the protection of the outer one. */
    uint64_t least_ms = holder->count > 1 ? holder->attributes.delay_ms : 1;
    bool delay = given->delay_ms >= least_ms && given->delay_ms != holder->attributes.delay_ms;
    if (!rule_holds(lock->apply, RULE_HOLD_META_UPDATED)) return;
    if (meta) holder->attributes.meta = given->meta;
    if (delay) holder->attributes.delay_ms = given->delay_ms;
    if (meta || delay) lock_put_holder(lock, holder);
}

void lock_delete_hold(struct lock *lock, const struct holder_row *holder)
{
    for (size_t i = 0; i < holder->former.count; i++) lock_delete_holder(lock, former(holder)[i]);
    lock_delete_holder(lock, holder->token);
}

bool lock_record_delivery(struct lock *lock, struct holder_row *holder, bool again)
{
    struct apply *apply = lock->apply;
    if (!rule_holds(apply, RULE_LOCK_COUNTS)) {
        holder->count += again;
        return false;
    }
    /* If the grant is still provisional, its original request is never notified. This request replaces it. */
    bool provisional = holder->request && offer_is_open(apply, holder->request);
    holder->delivery = deliveries_of(holder);
    if (provisional) grant_delivery_revert(apply, &holder->delivery, holder->token);
    grant_delivery_add(apply, &holder->delivery, again ? DELIVERY_REENTERED : DELIVERY_ACQUIRED);
    holder->count = provisional ? grant_delivery_count(&holder->delivery) : holder->count + again;
    lock_note_holder(lock, holder);
    return provisional;
}

void lock_downgrade(struct lock *lock, struct holder_row *holder, uint64_t mode, uint64_t permits)
{
    lock->row.used -= holder->permits - permits;
    lock->row.mode = holder->mode = mode;
    holder->permits = permits;
}

/* If the list of earlier tokens is full, some may have been dropped and the history is uncertain, so nothing
 * is undone. */
void lock_roll_back_upgrades(struct lock *lock, struct holder_row *holder)
{
    struct holder_row step = *holder;
    size_t count = holder->former.count < LOCK_FORMER_MAX ? holder->former.count : 0;
    while (count && !grant_delivery_since(&holder->delivery, step.token))
        CHECK(lock_holder_row(lock, former(holder)[--count], &step));
    bool shared = holder->mode == LOCK_EXCLUSIVE && step.mode == LOCK_SHARED;
    if (!shared && step.permits >= holder->permits) return;
    lock_downgrade(lock, holder, step.mode, step.permits);
    lock_put_holder(lock, holder);
    lock_emit(lock, LOCK_DOWNGRADED, holder);
}
