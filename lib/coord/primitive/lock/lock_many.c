/* Several locks in one request: all of them or none, or the first that is free.
 *
 * A request that waits has a waiter in the queue of each of its locks, all at the same place (1, priority,
 * arrival), and one row, KEY_LOCK_MANY arrival -> lock_many. It holds nothing while it waits. When it is
 * first in a queue whose lock it fits, it keeps that lock for itself; once that is so for all of them (for
 * any of them), they are granted together in an entry of its own. Its waits end together.
 *
 * Nobody waits in a circle because of it: places are in the same order in every queue, so of all such
 * requests the first by place is first, behind upgrades at most, in all of its queues; what remains is that
 * its locks come free. It does not starve: later ones of its priority stay behind it.
 *
 * Invariants: 1. A lock_many row and its waiters exist together. 2. It could be granted only if that is
 * deferred. 3. Its lease holds none of its locks. */
#include "coord/primitive/lock/lock_many.h"

#include "base/check.h"
#include "coord/offer.h"
#include "coord/background/work_turns.h"

/* --- the row --- */

static const struct field many_fields[] = {
    FIELD(1, TEXTS, lock_many, names, "names"),
    FIELD(2, BOOL, lock_many, any, "any"),
    FIELD(3, BOOL, lock_many, deferred, "deferred"),
    FIELD(4, RECORD, lock_many, request, "request", .record = &lock_waiter_record),
};
static const struct record many_record = RECORD("lock_many", lock_many, many_fields);

bool lock_many_get(struct apply *apply, uint64_t arrived, struct lock_many *many)
{
    struct key key = key_numbered(KEY_LOCK_MANY, arrived);
    return row_get(apply, key_slice(&key), &many_record, many);
}

static void put_many(struct apply *apply, const struct lock_many *many)
{
    struct key key = key_numbered(KEY_LOCK_MANY, many->request->arrived);
    row_put(apply, key_slice(&key), &many_record, many);
}

struct slice lock_many_name(const struct lock_many *many, size_t i)
{
    return ((const struct slice *)many->names.items)[i];
}

/* The locks as the rows have them now. Not two of these arrays at a time: each would save over the other. */
struct lock *lock_many_load(struct apply *apply, const struct lock_many *many)
{
    struct lock *locks = arena_alloc(apply->arena, many->names.count * sizeof *locks);
    for (size_t i = 0; i < many->names.count; i++) lock_load(&locks[i], apply, lock_many_name(many, i));
    return locks;
}

/* Its waiter in each queue. */
static struct lock_request waiter_of(const struct lock_many *many)
{
    struct lock_request waiter = *many->request;
    waiter.many = many->names.count;
    waiter.any = many->any;
    waiter.answer_index = 0;
    waiter.attributes.meta = slice_of(NULL, 0);
    return waiter;
}

/* --- can it go on? --- */

static bool is_ready(struct lock *lock, const struct lock_request *request)
{
    return lock_fits(lock, request, NULL) && lock_is_first(lock, request);
}

/* Which of the locks to grant: all, or the one from the first that is ready. False: it has to wait. */
bool lock_many_choose(struct lock *locks, const struct lock_many *many, struct lock_chosen *chosen)
{
    *chosen = (struct lock_chosen){0, many->names.count};
    for (size_t i = 0; i < many->names.count; i++) {
        bool ready = is_ready(&locks[i], many->request);
        if (ready && many->any) {
            *chosen = (struct lock_chosen){i, i + 1};
            return true;
        }
        if (!ready && !many->any) return false;
    }
    return !many->any;
}

void lock_many_wake(struct lock *lock, const struct lock_request *waiter)
{
    struct apply *apply = lock->apply;
    struct lock_many many;
    CHECK(lock_many_get(apply, waiter->arrived, &many));
    if (many.deferred) return;
    bool leaves = lock_waiter_ended(apply, many.request); /* that is deferred, too */
    for (size_t i = 0; i < many.names.count && !many.any && !leaves; i++) {
        struct lock other;
        if (slice_equal(lock_many_name(&many, i), lock->name))
            continue; /* the one in hand, which is not saved yet */
        lock_load(&other, apply, lock_many_name(&many, i));
        if (!is_ready(&other, many.request)) return;
    }
    many.deferred = true;
    put_many(apply, &many);
    struct key what = {.size = 0};
    key_byte(&what, 0); /* no name begins so */
    key_number(&what, waiter->arrived);
    work_defer_grant(apply, LOCK_CODE, key_slice(&what), WORK_NEEDS_ENTRY);
}

/* --- granting and ending --- */

static const struct field item_fields[] = {
    FIELD(1, NAME, lock_granted_item, name, "name", .about = "Name of the lock."),
    FIELD(2, UINT, lock_granted_item, token, "token", .about = "Fencing token of the hold."),
};
const struct record lock_granted_item_record = RECORD("lock_token_of", lock_granted_item, item_fields);

struct many_grant {
    struct list locks;
    struct slice owner;
    uint64_t token, lease, mode, expires_in_ms, waited_ms, max_hold_timer;
};
static const struct field grant_fields[] = {
    FIELD(1, LIST, many_grant, locks, "locks", .record = &lock_granted_item_record,
          .about = "Locks that were granted, in the order of the request."),
    FIELD(2, UINT, many_grant, token, "token",
          .about = "Fencing token of the grant. Locks that are granted together have the same token."),
    FIELD(3, LEASE, many_grant, lease, "lease", .about = "Lease that the holds are attached to."),
    FIELD(4, TEXT, many_grant, owner, "owner", .about = "Owner label of the hold."),
    FIELD(5, CHOICE, many_grant, mode, "mode", .choices = lock_mode_choices, .about = "Mode of the hold."),
    FIELD(6, REMAINING, many_grant, expires_in_ms, "expires_in_ms",
          .about = "Milliseconds for which the holder may rely on the grant without a renewal, counted from "
                   "when the request was sent. After a wait, renew once and count from that renewal."),
    FIELD(7, UINT, many_grant, waited_ms, "waited_ms",
          .about = "Milliseconds that the request waited in the queues."),
    MAX_HOLD_LEFT_FIELD(8, many_grant, max_hold_timer),
};
const struct record lock_many_grant_record = RECORD("lock_many_grant", many_grant, grant_fields);

static void dequeue_all(struct lock *locks, const struct lock_many *many)
{
    struct lock_request waiter = waiter_of(many);
    struct key key = key_numbered(KEY_LOCK_MANY, many->request->arrived);
    for (size_t i = 0; i < many->names.count; i++) lock_dequeue(&locks[i], &waiter);
    if (many->request->answer_index) wait_forget(locks->apply, many->request->answer_index);
    CHECK(rows_delete(locks->apply->rows, key_slice(&key)));
}

/* A new row makes room for itself by forgetting idle ones: by then none of the others may look idle that is
 * not.
 */
void lock_many_save(struct lock *locks, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (locks[i].exists) lock_save(&locks[i]);
    for (size_t i = 0; i < count; i++)
        if (!locks[i].exists) lock_save(&locks[i]);
}

/* What was changed is in the rows: the locks go on, one after the other. */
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
    struct many_grant *grant = arena_alloc(apply->arena, sizeof *grant);
    *grant = (struct many_grant){.locks = {items, count},
                                 .owner = request->attributes.owner,
                                 .token = items[0].token,
                                 .lease = lease,
                                 .mode = request->mode,
                                 .expires_in_ms = lease,
                                 .max_hold_timer = max_hold_timer,
                                 .waited_ms = apply->time_ms - request->since_ms};
    bool anew = items[0].token == apply->index;
    offer_grant(apply, request->answer_index, request->origin, request->lease ? 0 : request->ttl_ms,
                operation_lock_acquire_many, anew ? OUTCOME_CREATED : OUTCOME_OK, grant);
}

/* One lease for all, when it has none of its own. */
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
    put_many(apply, &many);
    struct lock *locks = lock_many_load(apply, &many);
    if (!lock_many_choose(locks, &many, &chosen)) return;
    lock_many_grant(apply, locks, &many, chosen);
    dequeue_all(locks, &many); /* after the grant: perhaps the last attachment of its lease */
    lock_many_save(locks, many.names.count);
    lock_many_advance(apply, &many);
}

const void *lock_many_in_the_way(struct apply *apply, const struct lock_many *many, uint64_t position)
{
    struct lock *locks = lock_many_load(apply, many);
    size_t way = 0;
    while (way + 1 < many->names.count && is_ready(&locks[way], many->request)) way++;
    return lock_facts(is_ready(&locks[way], many->request) ? &locks[0] : &locks[way], position);
}

/* `comes_back`: its client or its node has gone, the lease may ask again. */
static void end_wait(struct apply *apply, const struct lock_many *many, bool comes_back)
{
    struct lock *locks = lock_many_load(apply, many);
    struct lock_request waiter = waiter_of(many), left = *many->request;
    bool kept = comes_back && lock_remember_place(&locks[0], &waiter);
    dequeue_all(locks, many);
    lock_many_save(locks, many->names.count);
    if (kept) {
        left.left = true;
        left.answer_index = 0;
        put_many(apply, &(struct lock_many){.names = many->names, .any = many->any, .request = &left});
    }
    lock_many_advance(apply, many);
}

void lock_many_forget(struct apply *apply, uint64_t arrived)
{
    struct key key = key_numbered(KEY_LOCK_MANY, arrived);
    CHECK(rows_delete(apply->rows, key_slice(&key)));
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
        put_many(apply, &many);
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
    for (size_t i = 0; i < many.names.count; i++) lock_move_waiter(&locks[i], waiter_of(&many), wait_ms);
    waiter_move(apply, &moved.origin, &moved.answer_index, LOCK_CODE, tag);
    moved.until_ms = lock_wait_until(apply, wait_ms);
    many.request = &moved;
    put_many(apply, &many);
}

/* Its waiters, which may be there already, say what it says. */
void lock_many_wait(struct apply *apply, const struct lock_many *many)
{
    struct lock_request waiter = waiter_of(many);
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
    put_many(apply, many);
}

/* --- invariants --- */

static void check_one(struct apply *apply, const struct lock_many *many)
{
    struct lock *locks = lock_many_load(apply, many);
    struct lock_request expected = waiter_of(many);
    struct slice place = lock_place(apply, &expected);
    struct lock_chosen chosen;
    for (size_t i = 0; i < many->names.count; i++) {
        struct lock_request waiter;
        struct holder_row holder;
        CHECK(lock_waiter_at(&locks[i], place, &waiter) && waiter.many == many->names.count);
        CHECK(!expected.lease || !lock_held_by(&locks[i], expected.lease, &holder));
    }
    CHECK(many->deferred || !lock_many_choose(locks, many, &chosen));
}

uint64_t lock_many_check(struct apply *apply)
{
    struct key from = key_of(KEY_LOCK_MANY);
    struct slice key, value;
    uint64_t waiters = 0;
    while (rows_seek(apply->rows, key_slice(&from), &key, &value)) {
        struct lock_many many;
        uint64_t arrived;
        key = slice_skip(key, 1);
        CHECK(take_u64be(&key, &arrived) && lock_many_get(apply, arrived, &many));
        CHECK(many.request->arrived == arrived);
        if (!many.request->left) {
            check_one(apply, &many);
            waiters += many.names.count;
        }
        from = key_numbered(KEY_LOCK_MANY, arrived + 1);
    }
    return waiters;
}
