/* Acquiring one lock. */
#include "coord/legacy/details.h"
#include "coord/primitive/lock/lock.h"

#include "base/check.h"
#include "coord/access/access.h"
#include "coord/legacy/legacy.h"
#include "coord/level.h"
#include "coord/offer.h"
#include "coord/watch/watch.h"

enum { HOLDERS_LOOKED_AT = 1000 };

struct acquire_args {
    struct lock_attributes attributes;
    struct slice name;
    uint64_t ttl_ms, lease, wait_ms, mode, permits, limit, priority;
    uint64_t on_conflict;
    bool reentrant;
    bool on_session; /* lock.take */
};
LOCK_ATTRIBUTES_COME_FIRST(acquire_args);

#define LOCK                                                                                                 \
    FIELD(1, NAME, acquire_args, name, "name", .flags = FIELD_REQUIRED, .max = 255,                          \
          .about = "Name of the lock.")
#define HOW(delay_about)                                                                                     \
    LOCK_OWNER_ARGUMENT(4),                                                                                  \
        FIELD(5, DURATION, acquire_args, wait_ms, "wait", .max = 600000,                                     \
              .about = "How long to wait in the queue if the lock is not available. With 0, the request "    \
                       "fails immediately instead."),                                                        \
        FIELD(6, CHOICE, acquire_args, mode, "mode", .choices = lock_mode_choices,                           \
              .initial = LOCK_EXCLUSIVE,                                                                     \
              .about = "How to hold the lock: alone (`exclusive`), together with other readers (`shared`), " \
                       "or as permits of a `semaphore`."),                                                   \
        FIELD(7, UINT, acquire_args, permits, "permits", .min = 1, .max = 1000000,                           \
              .about = "Number of semaphore permits to acquire (default: 1)."),                              \
        FIELD(8, UINT, acquire_args, limit, "limit", .min = 1, .max = 1000000,                               \
              .about = "Total number of permits of the semaphore. It is required with `mode=semaphore`."),   \
        FIELD(9, UINT, acquire_args, priority, "priority", .max = LOCK_PRIORITY_MAX,                         \
              .about = "Priority in the queue. Waiters with a higher number are served first."),             \
        FIELD(10, DURATION, lock_attributes, delay_ms, "delay", .max = LOCK_DELAY_MAX_MS,                    \
              .about = delay_about),                                                                         \
        LOCK_META_ARGUMENT(11)
#define ON_CONFLICT                                                                                          \
    FIELD(13, CHOICE, acquire_args, on_conflict, "on_conflict", .level = 3,                                  \
          .choices = object_conflict_choices, .initial = OBJECT_REJECT,                                      \
          .about = "What to do if a holder has the same `owner`. `takeover` assumes that it has crashed "    \
                   "and replaces it immediately; `reject` treats it like any other holder. If the owner "    \
                   "has several holds, `takeover` replaces only the oldest one that has no `delay`.")

static const struct field acquire_fields[] = {
    LOCK,
    FIELD(2, DURATION, acquire_args, ttl_ms, "ttl", .min = LEASE_TTL_MIN_MS, .max = LEASE_TTL_MAX_MS,
          .about = "TTL of the implicit lease that is created for the hold (default: 30s). It cannot be "
                   "combined with `lease`."),
    FIELD(3, LEASE, acquire_args, lease, "lease",
          .about = "Existing lease to attach the hold to, instead of an implicit lease."),
    HOW("Lock delay: how long the lock stays unavailable after this hold expires or reaches `max_hold`."),
    FIELD(12, BOOL, acquire_args, reentrant, "reentrant",
          .about = "Whether acquiring a lock that the lease already holds increments the hold count. Each "
                   "acquisition then needs its own release. It requires `lease`."),
    ON_CONFLICT,
    LOCK_ADDED_ATTRIBUTES(LOCK_ATTRIBUTE_FIELD) /* from 40 */
};
const struct record lock_acquire_record = RECORD("lock_acquire", acquire_args, acquire_fields);

static void refuse(struct lock *lock, enum outcome outcome, uint64_t position)
{
    apply_answer(lock->apply, outcome, &lock_held_record, lock_facts(lock, position));
}

static void refuse_deadlock(struct lock *lock, struct list cycle)
{
    apply_answer(lock->apply, OUTCOME_DEADLOCK, &lock_held_record, lock_facts_of_cycle(lock, cycle));
}

static bool sensible(struct apply *apply, const struct acquire_args *args)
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

uint64_t lock_wait_until(const struct apply *apply, uint64_t wait_ms)
{
    return wait_ms && rule_holds(apply, RULE_WAITS_ATTENDED) ? apply->time_ms + wait_ms : 0;
}

struct slice lock_owner(struct apply *apply, struct slice given, uint64_t lease)
{
    struct lease_row row;
    bool named = !given.size && lease && rule_holds(apply, RULE_LEASE_OWNERS);
    return named && lease_get(apply, lease, &row) ? row.owner : given;
}

static struct lock_request request_of(struct apply *apply, const struct acquire_args *args)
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

/* A lock in use as a semaphore is none for readers and writers, and the other way round. Below level 3 all
 * name the same limit. */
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

/* Nor can it be queued for later: a transaction is over with its entry. */
static bool granted_now(struct lock *lock, const struct lock_request *request,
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

/* Into the queue, and on at once when it is first there and fits: an upgrade, or behind a place that was
 * given up. */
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
    if (!lock->apply->settled) apply_waits(lock->apply);
}

uint64_t lock_position(struct lock *lock, const struct lock_request *waiter)
{
    struct lock_request other;
    struct slice place = {0};
    for (uint64_t position = 1; lock_next_waiter(lock, &place, &other); position++)
        if (other.arrived == waiter->arrived) return position;
    return 0;
}

static bool requests_less(const struct lock_request *request, const struct holder_row *holder)
{
    if (request->mode == LOCK_SEMAPHORE) return request->permits < holder->permits;
    return request->mode == LOCK_SHARED && holder->mode == LOCK_EXCLUSIVE;
}

/* The lease holds as much already: the same token again, or a downgrade in place. A nested (reentrant)
 * request never takes away from the outer one. */
static bool serve_from_hold(struct lock *lock, const struct lock_request *request, struct holder_row *holder,
                            bool reentrant)
{
    bool same = request->mode == holder->mode && request->permits == holder->permits;
    bool less = requests_less(request, holder);
    if (!same && !less) return false;
    uint64_t count = holder->count;
    bool anew = lock_record_delivery(lock, holder, reentrant);
    if (anew) offer_settle(lock->apply, holder->request);
    lock_update_attributes(lock, holder, &request->attributes);
    if (less && !reentrant) {
        lock->row.used -= holder->permits - request->permits;
        lock->row.mode = holder->mode = request->mode;
        holder->permits = request->permits;
    }
    if (holder->count != count || (less && !reentrant)) {
        lock_put_holder(lock, holder);
        if (less && !reentrant &&
            (holder->count == count || rule_holds(lock->apply, RULE_DOWNGRADES_REPORTED)))
            lock_emit(lock, LOCK_DOWNGRADED, holder);
        if (holder->count != count) lock_emit(lock, LOCK_COUNTED, holder);
    }
    apply_answer(lock->apply, anew ? OUTCOME_CREATED : OUTCOME_OK, &lock_grant_record,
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
    else if (!lock->apply->in_txn || granted_now(lock, request, holder))
        queue_up(lock, request);
}

static bool same_request(const struct lock_request *one, const struct lock_request *other)
{
    return one->mode == other->mode && one->permits == other->permits && one->priority == other->priority &&
           !one->many == !other->many;
}

/* The lease waits for it already: the newer request takes the place over, or a new place when it asks for
 * something else. */
static bool take_over(struct lock *lock, struct lock_request *request, struct lock_request *waiter, bool wait)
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

/* The oldest hold of the owner's that can go over to the request. One with a delay cannot: who died may still
 * be at work. */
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

/* Its owner has died and is back: it goes on as the holder that it was, past all who wait. */
static bool take_from_former_self(struct lock *lock, const struct lock_request *request)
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

static void acquire_new(struct lock *lock, struct lock_request *request, bool wait)
{
    struct list cycle;
    if (take_from_former_self(lock, request)) return;
    bool fits = lock_fits(lock, request, NULL) && lock_is_first(lock, request);
    if (!fits && !wait)
        refuse(lock, OUTCOME_LOCK_HELD, 0);
    else if (lock->apply->in_txn && !granted_now(lock, request, NULL))
        return;
    else if (fits &&
             lock_closes_cycle(lock->apply, request, &(struct loaded_locks){lock, 1, request}, &cycle))
        refuse_deadlock(lock, cycle);
    else if (fits && lock_may_grant(lock))
        lock_grant(lock, request);
    else
        queue_up(lock, request);
}

/* Its client had gone away and is back: it stands where it stood, when it asks for the same. */
static void come_back(struct lock *lock, struct lock_request *request)
{
    struct lock_request left;
    if (!lock_remembered_place(lock, request->lease, &left)) return;
    if (same_request(&left, request)) {
        request->arrived = left.arrived;
        request->since_ms = left.since_ms;
    }
    lock_forget_place(lock, &left);
}

/* What it was offered is not what it asks for now, and nobody was told of it. */
static bool turn_down_offer(struct lock *lock, const struct holder_row *holder)
{
    CHECK(!lock->changed);
    if (!holder->request || !offer_roll_back(lock->apply, holder->request)) return false;
    apply_answer_to(lock->apply, holder->request, OUTCOME_WAIT_BROKEN_OFF, NULL, NULL);
    lock_load(lock, lock->apply, lock->name);
    return true;
}

/* It may hold the lock, or wait for it, or both (an upgrade). */
static void acquire_again(struct lock *lock, struct lock_request *request, const struct acquire_args *args,
                          bool room)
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
    bool returns = !holds && former_hold(lock, request, &former);
    if (waits && take_over(lock, request, &waiter, wait || returns)) return;
    if (!waits && wait) come_back(lock, request);
    if (holds && !args->attributes.owner.size && request->attributes.owner.size &&
        holder.attributes.owner.size)
        request->attributes.owner = holder.attributes.owner; /* rather than that of the lease */
    if (holds)
        upgrade(lock, request, &holder, wait);
    else if (waits || room)
        acquire_new(lock, request, wait);
    else
        refuse(lock, OUTCOME_LEASE_FULL, 0);
    lock_advance(lock); /* a place that was given up may let the next one through */
}

static void acquire_by_lease(struct lock *lock, struct lock_request *request, const struct acquire_args *args)
{
    bool room = lease_has_capacity(lock->apply, args->lease);
    lease_pin_below_9(lock->apply, args->lease, LOCK_CODE, lock->name);
    acquire_again(lock, request, args, room);
    lease_unpin_below_9(lock->apply, args->lease, LOCK_CODE, lock->name);
}

void lock_acquire(struct apply *apply, const void *arguments)
{
    const struct acquire_args *args = arguments;
    struct lock lock;
    struct lock_request request = request_of(apply, args);
    if (!sensible(apply, args) || (args->lease && !object_lease_usable(apply, args->lease))) return;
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
        lock_acquire(apply, arguments);
        return;
    }
    if (!lock_mode_agrees(&lock, &request)) return;
    if (args->lease)
        acquire_by_lease(&lock, &request, args);
    else
        acquire_new(&lock, &request, args->wait_ms > 0);
    lock_save(&lock);
}

/* A lease that the client named may hold the lock already, and who takes over does not wait either. */
bool lock_acquire_queues(struct apply *apply, const void *arguments)
{
    const struct acquire_args *args = arguments;
    struct lock_request request = {
        .mode = args->mode, .permits = args->permits ? args->permits : 1, .limit = args->limit};
    struct lock lock;
    struct holder_row holder;
    if (args->on_conflict == OBJECT_TAKEOVER) return false;
    lock_load(&lock, apply, args->name);
    return !lock_fits(&lock, &request, NULL) && !(args->lease && lock_held_by(&lock, args->lease, &holder));
}

/* --- hold: the connection is the lease --- */

static const struct field hold_fields[] = {
    LOCK,
    HOW("Lock delay: how long the lock stays unavailable after the connection closes, its node fails or "
        "`max_hold` is reached."),
    ON_CONFLICT, LOCK_ADDED_ATTRIBUTES(LOCK_ATTRIBUTE_FIELD) /* from 40 */
};
const struct record lock_hold_record = RECORD("lock_hold", acquire_args, hold_fields);

/* The hold is attached to the session of the node that has the connection. */
void lock_take(struct apply *apply, const void *arguments)
{
    struct acquire_args args = *(const struct acquire_args *)arguments;
    struct lease_row session;
    args.on_session = true;
    if (lease_get(apply, apply->origin, &session))
        lock_acquire(apply, &args);
    else
        apply_answer(apply, OUTCOME_SESSION_OVER, NULL, NULL);
}

void lock_hold(struct arena *arena, const void *arguments, struct watch_request *request)
{
    const struct acquire_args *args = arguments;
    static const char *const ends[] = {"released",    "expired",     "revoked",  "broken",
                                       "transferred", "client_gone", "max_hold", NULL};
    watch_scope_add(request, arena, "/locks/", args->name, false);
    watch_holds(request, arena, "lock.take", args, ends);
}
