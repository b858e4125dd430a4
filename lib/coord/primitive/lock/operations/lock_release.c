#include "coord/primitive/lock/operations/lock_release.h"

#include "base/check.h"
#include "coord/access/access.h"
#include "coord/budget.h"
#include "coord/level.h"
#include "coord/primitive/lock/contract/lock_arguments.h"
#include "coord/primitive/lock/contract/lock_results.h"
#include "coord/primitive/lock/rows/lock_row.h"
#include "coord/primitive/lock/transitions/lock_advance.h"
#include "coord/primitive/lock/transitions/lock_former.h"
#include "coord/primitive/lock/transitions/lock_give_back.h"
#include "coord/primitive/lock/transitions/lock_hold.h"
#include "coord/primitive/lock/transitions/lock_response.h"

static void answer_release(struct lock *lock, uint64_t token, uint64_t count)
{
    struct lock_release_result *result = arena_alloc(lock->apply->arena, sizeof *result);
    *result = (struct lock_release_result){lock->name, token, count, count == 0};
    apply_answer(lock->apply, OUTCOME_OK, &lock_release_record, result);
}

/* A client may repeat a release whose response was lost. That succeeds while the history has the hold. */
static bool was_released(const struct lock *lock, uint64_t token)
{
    const struct lock_past *past = lock_past_of(lock, token);
    return past && past->reason == END_RELEASED;
}

/* Returns whether this release may start a cooldown. If not, responds with an error. */
static bool cooldown_allowed(struct lock *lock, const struct holder_row *holder)
{
    if (holder->mode == LOCK_EXCLUSIVE && holder->count == 1) return true;
    return apply_invalid(lock->apply,
                         SLICE("cooldown applies only to the final release of an exclusive hold; omit it"));
}

static void drop(struct lock *lock, uint64_t token)
{
    struct holder_row holder;
    answer_release(lock, token, 0);
    if (!lock_holder(lock, token, &holder)) return;
    if (former_must_wait(lock->apply, 0))
        lock_take_away(lock, &holder, END_CLIENT_GONE, slice_of(NULL, 0));
    else
        lock_end_holder(lock, &holder, END_CLIENT_GONE, slice_of(NULL, 0));
    lock_advance(lock);
}

/* A former holder reports in this way that it has stopped. With `reason`, its node reports that its time has ended. */
static void release_stale(struct lock *lock, const struct lock_release_args *args)
{
    bool stopped = lock_former_releases(lock, args->token, args->reason != 0);
    if (was_released(lock, args->token))
        answer_release(lock, args->token, 0);
    else
        apply_answer(lock->apply, OUTCOME_STALE_TOKEN, &lock_held_record,
                     lock_facts_of_token(lock, args->token));
    if (stopped) lock_advance(lock);
}

void lock_release(struct apply *apply, const void *arguments)
{
    const struct lock_release_args *args = arguments;
    struct lock lock;
    struct holder_row holder;
    lock_load(&lock, apply, args->name);
    if (args->request) {
        uint64_t lease = lock_roll_back(&lock, args->token, args->request);
        if (lease) lock_fail_if_deadlocked(&lock, lease);
        answer_release(&lock, args->token, 0);
    } else if (args->dropped) {
        drop(&lock, args->token);
    } else if (lock_holder(&lock, args->token, &holder)) {
        if (!lock_is_own(&lock, &holder)) return;
        if (args->cooldown_ms && !cooldown_allowed(&lock, &holder)) return;
        holder.cooldown_ms = args->cooldown_ms;
        answer_release(&lock, args->token, holder.count - 1);
        lock_give_back(&lock, &holder, args->reason ? (enum end_reason)args->reason : END_RELEASED);
    } else {
        release_stale(&lock, args);
    }
    lock_save(&lock);
}

uint64_t lock_release_successor(struct apply *apply, const void *arguments)
{
    const struct lock_release_args *args = arguments;
    return lock_successor(apply, args->name);
}

/* --- lock.release_many --- */

/* The locks that a lease holds with one token. */
struct found {
    uint64_t token;
    struct slice *names;
    size_t count, room;
    struct buffer taken; /* struct slice: the locks that were taken away from it. */
};

/* Returns whether the hold with `token` was granted as found->token. An upgrade has given it a later token. */
static bool was_granted_as(struct apply *apply, const struct found *found, struct slice name, uint64_t token)
{
    struct lock held = {.apply = apply, .name = name, .row = {.holders = 1}};
    struct holder_row holder;
    if (token <= found->token || !rule_holds(apply, RULE_RELEASE_MANY_UPGRADED)) return token == found->token;
    return lock_holder(&held, found->token, &holder) && holder.token == token;
}

static void find_taken(struct apply *apply, struct slice tag, struct found *found)
{
    struct former former;
    former_of_tag(apply, tag, &former);
    if (former.object.primitive == LOCK_CODE && former.token == found->token)
        buffer_add(&found->taken, &former.object.name, sizeof former.object.name);
}

static void release_taken(struct apply *apply, const struct found *found)
{
    const struct slice *names = (const void *)found->taken.data;
    for (size_t i = 0; i < found->taken.size / sizeof *names; i++) {
        struct lock lock;
        budget_spend(apply, BUDGET_EVENT);
        lock_load(&lock, apply, names[i]);
        if (lock_former_releases(&lock, found->token, false)) lock_advance(&lock);
        lock_save(&lock);
    }
}

static void find_hold(struct apply *apply, uint8_t primitive, struct slice what, void *context)
{
    struct found *found = context;
    struct slice name, rest;
    uint64_t token;
    char kind;
    budget_spend(apply, BUDGET_ATTACHMENT);
    if (primitive == FORMER_CODE) find_taken(apply, what, found);
    if (primitive != LOCK_CODE) return;
    CHECK(object_parse_tag(what, &name, &kind, &rest));
    if (kind != LOCK_TAG_HOLDER || !take_u64be(&rest, &token) || !was_granted_as(apply, found, name, token))
        return;
    if (found->count == found->room) {
        if (!rule_holds(apply, RULE_RELEASE_MANY_ALL)) return;
        struct slice *more = arena_alloc(apply->arena, 2 * found->room * sizeof *more);
        memcpy(more, found->names, found->count * sizeof *more);
        found->names = more;
        found->room *= 2;
    }
    found->names[found->count++] = name;
}

/* Rolls back only the locks that the request was granted. The lease may hold others with the same token. */
static void take_back(struct apply *apply, const struct lock_release_many_args *args)
{
    const struct lock_granted_item *items = args->locks.items;
    uint64_t *leases = arena_alloc(apply->arena, args->locks.count * sizeof *leases);
    struct lock lock;
    budget_spend(apply, args->locks.count * BUDGET_EVENT);
    for (size_t i = 0; i < args->locks.count; i++) {
        lock_load(&lock, apply, items[i].name);
        leases[i] = lock_roll_back(&lock, items[i].token, args->request);
        lock_save(&lock);
    }
    for (size_t i = 0; i < args->locks.count; i++) {
        if (!leases[i]) continue;
        lock_load(&lock, apply, items[i].name);
        lock_fail_if_deadlocked(&lock, leases[i]);
        lock_save(&lock);
    }
}

/* Checks each lock, because a node's session has the holds of many clients, and a lease from before access
 * control has no identity. Returns false after an error response. */
static bool may_release(struct apply *apply, const struct found *found)
{
    for (size_t i = 0; apply->restricted && i < found->count; i++) {
        struct slice path = arena_printf(apply->arena, "/locks/%.*s", SLICE_ARGS(found->names[i]));
        struct lock lock;
        struct holder_row holder;
        lock_load(&lock, apply, found->names[i]);
        CHECK(lock_holder(&lock, found->token, &holder));
        if (!access_allows(apply, MAY_USE, path) || !lock_is_own(&lock, &holder)) return false;
    }
    return true;
}

/* A transaction may have acquired more than LOCK_MANY_MAX locks with one token. */
void lock_release_many(struct apply *apply, const void *arguments)
{
    const struct lock_release_many_args *args = arguments;
    struct found found = {.token = args->token, .room = LOCK_MANY_MAX};
    found.names = arena_alloc(apply->arena, found.room * sizeof *found.names);
    budget_spend(apply, BUDGET_OPERATION);
    if (args->request) {
        take_back(apply, args);
        apply_answer(apply, OUTCOME_OK, NULL, NULL);
        return;
    }
    if (!lease_is_own(apply, args->lease)) return;
    lease_each_attachment(apply, args->lease, SIZE_MAX, find_hold, &found);
    bool allowed = may_release(apply, &found);
    if (allowed) release_taken(apply, &found);
    buffer_free(&found.taken);
    if (!allowed) return;
    budget_spend(apply, found.count * BUDGET_EVENT);
    for (size_t i = 0; i < found.count; i++) {
        struct lock lock;
        struct holder_row holder;
        lock_load(&lock, apply, found.names[i]);
        CHECK(lock_holder(&lock, args->token, &holder));
        lock_give_back(&lock, &holder, args->reason ? (enum end_reason)args->reason : END_RELEASED);
        lock_save(&lock);
    }
    struct lock_release_many_result *result = arena_alloc(apply->arena, sizeof *result);
    *result = (struct lock_release_many_result){{found.names, found.count}, args->token};
    apply_answer(apply, OUTCOME_OK, &lock_released_many_record, result);
}
