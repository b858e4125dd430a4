/* What is said of locks: grants, refusals, views, lists. */
#include "coord/primitive/lock/lock.h"

#include "base/check.h"
#include "coord/access/access.h"
#include "coord/object/page.h"

#define NAME_FIELD(structure)                                                                                \
    FIELD(1, NAME, structure, name, "name", .flags = FIELD_REQUIRED, .max = 255, .about = "Name of the lock.")

static const struct field name_fields[] = {NAME_FIELD(lock_token_args)};
const struct record lock_name_record = RECORD("lock_name", lock_token_args, name_fields);
static const struct field token_fields[] = {
    NAME_FIELD(lock_token_args),
    FIELD(2, UINT, lock_token_args, token, "token", .flags = FIELD_REQUIRED, .min = 1,
          .about = "Fencing token of the hold."),
};
const struct record lock_token_record = RECORD("lock_token", lock_token_args, token_fields);

/* --- a hold --- */

struct hold {
    struct slice name;
    struct holder_row row;
    uint64_t expires_in_ms, waited_ms;
    bool current;
    struct slice by;
};
static const struct field grant_fields[] = {
    FIELD(1, NAME, hold, name, "name", .about = "Name of the lock."),
    FIELD(2, UINT, hold, row.token, "token",
          .about = "Fencing token of the hold. It is higher than that of every earlier grant of this lock."),
    FIELD(3, LEASE, hold, row.lease, "lease", .about = "Lease that the hold is attached to."),
    FIELD(4, TEXT, hold, row.attributes.owner, "owner", .about = "Owner label of the hold."),
    FIELD(5, CHOICE, hold, row.mode, "mode", .choices = lock_mode_choices, .about = "Mode of the hold."),
    FIELD(6, UINT, hold, row.permits, "permits", .about = "Number of permits that the hold has."),
    FIELD(7, UINT, hold, row.count, "count",
          .about = "Hold count, which exceeds 1 after reentrant acquisitions."),
    FIELD(8, REMAINING, hold, expires_in_ms, "expires_in_ms",
          .about = "Milliseconds for which the holder may rely on the grant without a renewal, counted from "
                   "when the request was sent. After a wait, renew once and count from that renewal."),
    FIELD(9, UINT, hold, waited_ms, "waited_ms",
          .about = "Milliseconds that the request waited in the queue."),
    MAX_HOLD_LEFT_FIELD(10, hold, row.max_hold_timer),
};
const struct record lock_grant_record = RECORD("lock_grant", hold, grant_fields);

static const struct field by_fields[] = {
    FIELD(1, TEXT, hold, row.attributes.owner, "owner", .about = "Owner label of the request."),
    FIELD(2, UINT, hold, row.token, "token", .about = "Fencing token of the hold."),
    FIELD(3, TIME, hold, row.since_ms, "since", .about = "Time at which the lock was granted."),
    FIELD(4, REMAINING, hold, expires_in_ms, "expires_in_ms",
          .about = "Milliseconds until the hold ends if it is not renewed."),
    FIELD(5, TEXT, hold, by, "by", .flags = FIELD_NULL, .level = 3,
          .about = "Identity of the access token that obtained the grant; null if access control was off."),
    MAX_HOLD_LEFT_FIELD(6, hold, row.max_hold_timer),
};
static const struct record by_record = RECORD("lock_held_by", hold, by_fields);

static const struct field check_fields[] = {
    FIELD(1, NAME, hold, name, "name", .about = "Name of the lock."),
    FIELD(2, UINT, hold, row.token, "token", .about = "Fencing token that was checked."),
    FIELD(3, BOOL, hold, current, "current",
          .about = "Always true, because a stale token fails with `fenced`."),
    FIELD(4, CHOICE, hold, row.mode, "mode", .choices = lock_mode_choices,
          .about = "Mode in which the lock is held, or null if it has no holder."),
    FIELD(5, TEXT, hold, row.attributes.owner, "owner", .about = "Owner label of the hold."),
    FIELD(6, LEASE, hold, row.lease, "lease", .about = "Lease that the hold is attached to."),
    FIELD(7, REMAINING, hold, expires_in_ms, "expires_in_ms",
          .about = "Milliseconds until the hold ends if it is not renewed."),
    MAX_HOLD_LEFT_FIELD(8, hold, row.max_hold_timer),
};
const struct record lock_check_record = RECORD("lock_check", hold, check_fields);

static const struct field holder_fields[] = {
    FIELD(1, TEXT, hold, row.attributes.owner, "owner", .about = "Owner label of the request."),
    FIELD(2, UINT, hold, row.token, "token", .about = "Fencing token of the hold."),
    FIELD(3, LEASE, hold, row.lease, "lease", .about = "Lease that the hold is attached to."),
    FIELD(4, TIME, hold, row.since_ms, "since", .about = "Time at which the lock was granted."),
    FIELD(5, REMAINING, hold, expires_in_ms, "expires_in_ms",
          .about = "Milliseconds until the hold ends if it is not renewed."),
    FIELD(6, CHOICE, hold, row.mode, "mode", .choices = lock_mode_choices, .about = "Mode of the hold."),
    FIELD(7, UINT, hold, row.permits, "permits", .about = "Number of permits that the hold has."),
    FIELD(8, UINT, hold, row.count, "count",
          .about = "Hold count, which exceeds 1 after reentrant acquisitions."),
    FIELD(9, JSON, hold, row.attributes.meta, "meta", .about = "JSON value that the request gave as `meta`."),
    FIELD(10, TEXT, hold, by, "by", .flags = FIELD_NULL, .level = 3,
          .about = "Identity of the access token that obtained the grant; null if access control was off."),
    MAX_HOLD_LEFT_FIELD(11, hold, row.max_hold_timer),
};
static const struct record holder_record = RECORD("lock_holder", hold, holder_fields);

static struct hold *new_hold(const struct lock *lock, const struct holder_row *row)
{
    struct hold *hold = arena_alloc(lock->apply->arena, sizeof *hold);
    *hold = (struct hold){.name = lock->name, .row = *row, .expires_in_ms = row->lease};
    return hold;
}

struct slice lock_by(const struct lock *lock, const struct holder_row *holder)
{
    return holder->by.size ? holder->by : lease_by(lock->apply, holder->lease);
}

bool lock_is_own(const struct lock *lock, const struct holder_row *holder)
{
    return !lock->apply->restricted || access_is_own(lock->apply, lock_by(lock, holder), holder->token);
}

/* For others than its holder. */
static struct hold *shown_hold(const struct lock *lock, const struct holder_row *row)
{
    struct hold *hold = new_hold(lock, row);
    hold->by = lock_by(lock, row);
    return hold;
}

const void *lock_granted(struct lock *lock, const struct holder_row *holder, uint64_t waited_ms)
{
    struct hold *hold = new_hold(lock, holder);
    hold->waited_ms = waited_ms;
    return hold;
}

void lock_check_token(struct apply *apply, const void *arguments)
{
    const struct lock_token_args *args = arguments;
    struct lock lock;
    struct holder_row holder;
    lock_load(&lock, apply, args->name);
    if (!lock_holder(&lock, args->token, &holder) || lease_is_ending(apply, holder.lease)) {
        apply_answer(apply, OUTCOME_FENCED, &lock_held_record, lock_facts_of_token(&lock, args->token));
        return;
    }
    struct hold *hold = new_hold(&lock, &holder);
    hold->row.token = args->token;
    hold->current = true;
    apply_answer(apply, OUTCOME_OK, &lock_check_record, hold);
}

/* --- a lock --- */

struct view {
    struct slice name;
    struct lock_row row;
    uint64_t position;
    const struct hold *holder;
    const struct lock_past *ended;
    struct list cycle, holders, waiters, history;
    const struct yield_request *yield;
};

static const struct field step_fields[] = {
    FIELD(1, LEASE, lock_cycle_step, lease, "lease",
          .about = "Lease that waits; null for a multi-lock request that named no lease."),
    FIELD(2, TEXT, lock_cycle_step, owner, "owner", .about = "Owner label of the request."),
    FIELD(3, NAME, lock_cycle_step, waits_for, "waits_for",
          .about = "Lock that the lease waits for. This field and `owner` are empty if the caller may not "
                   "read that lock."),
    FIELD(4, LEASE, lock_cycle_step, held_by, "held_by",
          .about = "Lease that blocks this one, which is the next step of the cycle."),
    FIELD(5, BOOL, lock_cycle_step, queued, "queued",
          .about = "Whether the blocking lease is ahead in the lock's queue instead of holding the lock."),
};
static const struct record step_record = RECORD("lock_cycle_step", lock_cycle_step, step_fields);

static const struct field past_fields[] = {
    FIELD(1, TEXT, lock_past, owner, "owner", .about = "Owner label of the request."),
    FIELD(2, UINT, lock_past, token, "token", .about = "Fencing token of the hold."),
    FIELD(3, CHOICE, lock_past, mode, "mode", .choices = lock_mode_choices, .about = "Mode of the hold."),
    FIELD(4, TIME, lock_past, since_ms, "since", .about = "Time at which the lock was granted."),
    FIELD(5, TIME, lock_past, ended_ms, "ended", .about = "Time at which the hold ended."),
    FIELD(6, CHOICE, lock_past, reason, "reason", .choices = end_reason_choices,
          .about = "Why the hold ended."),
    FIELD(7, TEXT, lock_past, detail, "detail", .flags = FIELD_NULL,
          .about = "Reason that the operator gave for breaking the lock; otherwise null."),
};
static const struct record past_record = RECORD("lock_past", lock_past, past_fields);

static const struct field held_fields[] = {
    FIELD(1, NAME, view, name, "name", .about = "Name of the lock."),
    FIELD(2, CHOICE, view, row.mode, "mode", .choices = lock_mode_choices,
          .about = "Mode in which the lock is held, or null if it has no holder."),
    FIELD(3, RECORD, view, holder, "holder", .record = &by_record,
          .about = "Oldest current hold, or null if the lock has no holder."),
    FIELD(4, UINT, view, row.token, "token", .flags = FIELD_NULL,
          .about = "Fencing token of the lock's latest holder. It was not granted to this request, so do not "
                   "use it."),
    FIELD(5, UINT, view, row.waiters, "waiters", .about = "Number of waiters."),
    FIELD(6, UINT, view, position, "position", .flags = FIELD_NULL,
          .about = "Position of the request's lease in the queue, starting at 1; null if it is not waiting."),
    FIELD(7, REMAINING, view, row.delay, "delayed_ms", .flags = FIELD_NULL,
          .about = "Remaining milliseconds of the lock delay, or null if there is none."),
    FIELD(8, LIST, view, cycle, "cycle", .record = &step_record,
          .about = "For a deadlock, the steps of the cycle of leases that wait for each other."),
    FIELD(9, RECORD, view, ended, "ended", .level = 3, .record = &past_record,
          .about = "How the hold with the given token ended, if it is among the lock's last 8 holds."),
};
const struct record lock_held_record = RECORD("lock_held", view, held_fields);

static struct view *new_view(const struct lock *lock)
{
    struct view *view = arena_alloc(lock->apply->arena, sizeof *view);
    *view = (struct view){.name = lock->name, .row = lock->row};
    return view;
}

static struct view *facts(struct lock *lock)
{
    struct view *view = new_view(lock);
    struct holder_row holder;
    if (lock_next_holder(lock, 0, &holder)) view->holder = shown_hold(lock, &holder);
    return view;
}

const void *lock_facts(struct lock *lock, uint64_t position)
{
    struct view *view = facts(lock);
    view->position = position;
    return view;
}

const void *lock_facts_of_token(struct lock *lock, uint64_t token)
{
    struct view *view = facts(lock);
    view->ended = lock_past_of(lock, token);
    return view;
}

void lock_veil_cycle(const struct lock *lock, struct list cycle, const struct identity *reader)
{
    struct lock_cycle_step *steps = cycle.items;
    for (size_t i = 0; i < cycle.count; i++) {
        struct slice name = steps[i].waits_for,
                     path = arena_printf(lock->apply->arena, "/locks/%.*s", SLICE_ARGS(name));
        if (slice_equal(name, lock->name) || (reader && identity_may(reader, MAY_READ, path, false)))
            continue;
        steps[i].waits_for = steps[i].owner = (struct slice){0};
    }
}

const void *lock_facts_of_cycle(struct lock *lock, struct list cycle)
{
    struct view *view = facts(lock);
    if (lock->apply->restricted) lock_veil_cycle(lock, cycle, lock->apply->identity);
    view->cycle = cycle;
    return view;
}

struct waiter_view {
    struct lock_request row;
    uint64_t position, waited_ms, locks;
};
static const struct field waiter_fields[] = {
    FIELD(1, TEXT, waiter_view, row.attributes.owner, "owner", .about = "Owner label of the request."),
    FIELD(2, UINT, waiter_view, position, "position", .about = "Position in the queue, starting at 1."),
    FIELD(3, UINT, waiter_view, waited_ms, "waited_ms",
          .about = "Milliseconds that the request has waited so far."),
    FIELD(4, CHOICE, waiter_view, row.mode, "mode", .choices = lock_mode_choices, .about = "Requested mode."),
    FIELD(5, UINT, waiter_view, row.permits, "permits", .about = "Requested number of permits."),
    FIELD(6, UINT, waiter_view, row.priority, "priority",
          .about = "Priority in the queue. Waiters with a higher number are served first."),
    FIELD(7, LEASE, waiter_view, row.lease, "lease", .about = "Lease that the request named, or null."),
    FIELD(8, JSON, waiter_view, row.attributes.meta, "meta",
          .about = "JSON value that the request gave as `meta`."),
    FIELD(9, UINT, waiter_view, locks, "locks", .about = "Number of locks that the request waits for."),
};
static const struct record waiter_record = RECORD("lock_waiter", waiter_view, waiter_fields);

static const struct field view_fields[] = {
    FIELD(1, NAME, view, name, "name", .about = "Name of the lock."),
    FIELD(2, CHOICE, view, row.mode, "mode", .choices = lock_mode_choices,
          .about = "Mode in which the lock is held, or null if it has no holder."),
    FIELD(3, UINT, view, row.token, "token", .flags = FIELD_NULL,
          .about = "Highest fencing token that the lock has granted."),
    FIELD(4, UINT, view, row.limit, "limit", .flags = FIELD_NULL,
          .about = "Limit of the semaphore, or null if the lock is not in use as one."),
    FIELD(5, UINT, view, row.used, "used",
          .about = "Number of permits that are held. An exclusive or shared hold counts as one."),
    FIELD(6, LIST, view, holders, "holders", .record = &holder_record,
          .about = "Current holds, oldest first. At most 1,000 are listed."),
    FIELD(7, LIST, view, waiters, "waiters", .record = &waiter_record,
          .about = "Waiters in queue order. At most 1,000 are listed."),
    FIELD(8, UINT, view, row.waiters, "waiter_count", .about = "Total number of waiters."),
    FIELD(9, LIST, view, history, "history", .record = &past_record,
          .about = "The last 8 holds that have ended, newest first."),
    FIELD(10, REMAINING, view, row.delay, "delayed_ms", .flags = FIELD_NULL,
          .about = "Remaining milliseconds of the lock delay, or null if there is none."),
    FIELD(11, UINT, view, row.revision, "revision", .about = "Revision at which the lock last changed."),
    FIELD(12, RECORD, view, yield, "yield", .record = &lease_yield_record,
          .about = "Pending request that the holders release the lock, or null."),
};
const struct record lock_view_record = RECORD("lock_view", view, view_fields);

enum { SHOWN_MAX = 1000 };

static struct list view_holders(struct lock *lock, size_t max)
{
    size_t count = lock->row.holders < max ? lock->row.holders : max;
    struct hold *holds = arena_alloc(lock->apply->arena, count * sizeof *holds);
    struct holder_row row = {0};
    for (size_t i = 0; i < count; i++) {
        CHECK(lock_next_holder(lock, row.token, &row));
        holds[i] = (struct hold){.row = row, .expires_in_ms = row.lease, .by = lock_by(lock, &row)};
    }
    return (struct list){holds, count};
}

static struct list view_waiters(struct lock *lock, size_t max)
{
    size_t count = lock->row.waiters < max ? lock->row.waiters : max;
    struct waiter_view *waiters = arena_alloc(lock->apply->arena, count * sizeof *waiters);
    struct lock_request row;
    struct slice place = {0};
    uint64_t now_ms = lock->apply->time_ms;
    for (size_t i = 0; i < count; i++) {
        CHECK(lock_next_waiter(lock, &place, &row));
        uint64_t waited_ms = now_ms > row.since_ms ? now_ms - row.since_ms : 0;
        waiters[i] = (struct waiter_view){row, i + 1, waited_ms, row.many ? row.many : 1};
    }
    return (struct list){waiters, count};
}

void lock_get(struct apply *apply, const void *arguments)
{
    const struct lock_token_args *args = arguments;
    struct lock lock;
    lock_load(&lock, apply, args->name);
    struct view *view = new_view(&lock);
    if (lock_cooldown_has_passed(&lock)) view->row.delay = 0;
    view->holders = view_holders(&lock, SHOWN_MAX);
    view->waiters = view_waiters(&lock, SHOWN_MAX);
    view->history = lock_history(&lock);
    view->yield = lock_yield_of(&lock);
    apply_answer(apply, OUTCOME_OK, &lock_view_record, view);
}

/* --- lists --- */

enum {
    LISTED_MAX = 100,         /* The most holders, and the most waiters, that a list shows of one lock. */
    PAGE_BYTES = 1024 * 1024, /* A page ends once its holders and waiters have about this size. */
    ENTRY_BYTES = 512         /* The assumed size of a holder or waiter without its meta. */
};

struct list_args {
    struct page_args page;
    struct slice owner;
    uint64_t older_ms;
    bool held, waiting;
};
static const struct field list_args_fields[] = {
    PAGE_PREFIX(1),
    FIELD(2, BOOL, list_args, held, "held", .about = "Whether to list only locks that have a holder."),
    PAGE_LIMIT(3, "Maximum number of locks to return."),
    PAGE_CURSOR(4, 255),
    FIELD(5, TEXT, list_args, owner, "owner", .level = 3, .max = 255,
          .about =
              "Lists only locks that this owner holds. The first 1,000 holders of each lock are searched."),
    FIELD(6, DURATION, list_args, older_ms, "older_than", .level = 3,
          .about = "Lists only locks with a hold that is older than this. With `owner`, it must be that "
                   "owner's hold."),
    FIELD(7, BOOL, list_args, waiting, "waiting", .level = 5,
          .about =
              "Whether to list only locks that have waiters, each with its `holder_list` and `waiter_list`. "
              "A page has fewer locks than `limit` if these lists are large."),
};
const struct record lock_list_args_record = RECORD("lock_list_args", list_args, list_args_fields);

static const struct field item_fields[] = {
    FIELD(1, NAME, view, name, "name", .about = "Name of the lock."),
    FIELD(2, CHOICE, view, row.mode, "mode", .choices = lock_mode_choices,
          .about = "Mode in which the lock is held, or null if it has no holder."),
    FIELD(3, UINT, view, row.token, "token", .flags = FIELD_NULL,
          .about = "Highest fencing token that the lock has granted."),
    FIELD(4, UINT, view, row.holders, "holders", .about = "Number of holders."),
    FIELD(5, UINT, view, row.waiters, "waiters", .about = "Number of waiters."),
    FIELD(6, UINT, view, row.revision, "revision", .about = "Revision at which the lock last changed."),
    FIELD(7, RECORD, view, holder, "holder", .level = 3, .record = &by_record,
          .about = "Oldest hold that matches the filters, or null if the lock has no holder."),
    FIELD(
        8, LIST, view, holders, "holder_list", .flags = FIELD_ON_REQUEST, .level = 5,
        .record = &holder_record,
        .about =
            "The first 100 holds, oldest first. Present only with `waiting=true`, if the lock has a holder."),
    FIELD(9, LIST, view, waiters, "waiter_list", .flags = FIELD_ON_REQUEST, .level = 5,
          .record = &waiter_record,
          .about = "The first 100 waiters, in queue order. Present only with `waiting=true`."),
};
const struct record lock_item_record = RECORD("lock_item", view, item_fields);
static const struct field list_fields[] = {PAGE_FIELDS("locks", lock_item_record, "Locks in name order.")};
const struct record lock_list_record = RECORD("locks", page, list_fields);

/* The holder that the list asks for; they come in the order of their grants. */
static const struct hold *listed_holder(struct lock *lock, const struct list_args *args, struct page *page)
{
    struct holder_row row = {0};
    for (size_t i = 0; i < SHOWN_MAX && lock_next_holder(lock, row.token, &row); i++) {
        uint64_t now_ms = lock->apply->time_ms, held_ms = now_ms > row.since_ms ? now_ms - row.since_ms : 0;
        if (args->older_ms && held_ms <= args->older_ms) return NULL;
        if (!args->owner.size || slice_equal(row.attributes.owner, args->owner))
            return shown_hold(lock, &row);
        page->inspected++;
    }
    return NULL;
}

const void *lock_item(struct apply *apply, struct slice name)
{
    struct lock lock;
    lock_load(&lock, apply, name);
    return facts(&lock);
}

/* Adds the holders and waiters to a list item, and returns their approximate size in the response. */
static size_t add_contenders(struct lock *lock, struct view *view)
{
    view->holders = view_holders(lock, LISTED_MAX);
    view->waiters = view_waiters(lock, LISTED_MAX);
    const struct hold *holds = view->holders.items;
    const struct waiter_view *waiters = view->waiters.items;
    size_t bytes = (view->holders.count + view->waiters.count) * ENTRY_BYTES;
    for (size_t i = 0; i < view->holders.count; i++) bytes += holds[i].row.attributes.meta.size;
    for (size_t i = 0; i < view->waiters.count; i++) bytes += waiters[i].row.attributes.meta.size;
    return bytes;
}

/* A filtered list follows the rows of waiters or holders, so that idle locks cost nothing. Transactions do
 * not follow the holders, because their cursors may be stored and must match those of released versions. */
static struct page *new_page(struct apply *apply, const struct list_args *args, bool held)
{
    if (!args->waiting && (!held || apply->in_txn))
        return page_new(apply, &args->page, key_of(KEY_LOCK), sizeof(struct view));
    struct key rows = key_of(args->waiting ? KEY_LOCK_WAITER : KEY_LOCK_HOLDER);
    return page_new_nested(apply, &args->page, rows, sizeof(struct view));
}

void lock_list(struct apply *apply, const void *arguments)
{
    const struct list_args *args = arguments;
    bool held = args->held || args->owner.size || args->older_ms;
    struct page *page = new_page(apply, args, held);
    struct view *views = page->items.items;
    size_t bytes = 0;
    struct slice name;
    while (page_next(page, &name)) {
        struct lock lock;
        lock_load(&lock, apply, name);
        const struct hold *holder = listed_holder(&lock, args, page);
        if ((held && !holder) || (args->waiting && !lock.row.waiters)) continue;
        struct view *view = &views[page->items.count++];
        *view = (struct view){.name = name, .row = lock.row, .holder = holder};
        if (lock_cooldown_has_passed(&lock)) view->row.delay = 0;
        if (args->waiting) bytes += add_contenders(&lock, view);
        if (bytes >= PAGE_BYTES) page->limit = page->items.count;
    }
    apply_answer(apply, OUTCOME_OK, &lock_list_record, page);
}

/* --- what leases say of their holds --- */

struct slice lock_path(struct apply *apply, struct slice tag)
{
    struct slice name, rest;
    char kind;
    CHECK(object_parse_tag(tag, &name, &kind, &rest));
    return arena_printf(apply->arena, "/locks/%.*s", SLICE_ARGS(name));
}

uint64_t lock_waiters(struct apply *apply, struct slice tag)
{
    struct slice name, rest;
    struct lock lock;
    char kind;
    CHECK(object_parse_tag(tag, &name, &kind, &rest));
    lock_load(&lock, apply, name);
    return kind == LOCK_TAG_HOLDER ? lock.row.waiters : 0;
}
