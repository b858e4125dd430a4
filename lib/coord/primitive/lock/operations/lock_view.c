#include "coord/primitive/lock/operations/lock_view.h"

#include "base/check.h"
#include "coord/object/page.h"
#include "coord/primitive/lock/contract/lock_arguments.h"
#include "coord/primitive/lock/contract/lock_results.h"
#include "coord/primitive/lock/rows/lock_row.h"
#include "coord/primitive/lock/transitions/lock_delay.h"
#include "coord/primitive/lock/transitions/lock_response.h"

/* --- a hold --- */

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
    struct lock_hold_view *hold = lock_granted(&lock, &holder, 0);
    hold->row.token = args->token;
    hold->current = true;
    apply_answer(apply, OUTCOME_OK, &lock_check_record, hold);
}

/* --- a lock --- */

enum { SHOWN_MAX = 1000 };

static struct list view_holders(struct lock *lock, size_t max)
{
    size_t count = lock->row.holders < max ? lock->row.holders : max;
    struct lock_hold_view *holds = arena_alloc(lock->apply->arena, count * sizeof *holds);
    struct holder_row row = {0};
    for (size_t i = 0; i < count; i++) {
        CHECK(lock_next_holder(lock, row.token, &row));
        holds[i] = (struct lock_hold_view){.row = row, .expires_in_ms = row.lease, .by = lock_by(lock, &row)};
    }
    return (struct list){holds, count};
}

static struct list view_waiters(struct lock *lock, size_t max)
{
    size_t count = lock->row.waiters < max ? lock->row.waiters : max;
    struct lock_waiter_view *waiters = arena_alloc(lock->apply->arena, count * sizeof *waiters);
    struct lock_request row;
    struct slice place = {0};
    uint64_t now_ms = lock->apply->time_ms;
    for (size_t i = 0; i < count; i++) {
        CHECK(lock_next_waiter(lock, &place, &row));
        uint64_t waited_ms = now_ms > row.since_ms ? now_ms - row.since_ms : 0;
        waiters[i] = (struct lock_waiter_view){row, i + 1, waited_ms, row.many ? row.many : 1};
    }
    return (struct list){waiters, count};
}

void lock_get(struct apply *apply, const void *arguments)
{
    const struct lock_token_args *args = arguments;
    struct lock lock;
    lock_load(&lock, apply, args->name);
    struct lock_view *view = lock_new_view(&lock);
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

/* The holder that the list asks for; they come in the order of their grants. */
static const struct lock_hold_view *listed_holder(struct lock *lock, const struct lock_list_args *args,
                                                  struct page *page)
{
    struct holder_row row = {0};
    for (size_t i = 0; i < SHOWN_MAX && lock_next_holder(lock, row.token, &row); i++) {
        uint64_t now_ms = lock->apply->time_ms, held_ms = now_ms > row.since_ms ? now_ms - row.since_ms : 0;
        if (args->older_ms && held_ms <= args->older_ms) return NULL;
        if (!args->owner.size || slice_equal(row.attributes.owner, args->owner))
            return lock_shown_hold(lock, &row);
        page->inspected++;
    }
    return NULL;
}

const void *lock_item(struct apply *apply, struct slice name)
{
    struct lock lock;
    lock_load(&lock, apply, name);
    return lock_facts(&lock, 0);
}

/* Adds the holders and waiters to a list item, and returns their approximate size in the response. */
static size_t add_contenders(struct lock *lock, struct lock_view *view)
{
    view->holders = view_holders(lock, LISTED_MAX);
    view->waiters = view_waiters(lock, LISTED_MAX);
    const struct lock_hold_view *holds = view->holders.items;
    const struct lock_waiter_view *waiters = view->waiters.items;
    size_t bytes = (view->holders.count + view->waiters.count) * ENTRY_BYTES;
    for (size_t i = 0; i < view->holders.count; i++) bytes += holds[i].row.attributes.meta.size;
    for (size_t i = 0; i < view->waiters.count; i++) bytes += waiters[i].row.attributes.meta.size;
    return bytes;
}

/* A filtered list follows the rows of waiters or holders, so that idle locks cost nothing. Transactions do
 * not follow the holders, because their cursors may be stored and must match those of released versions. */
static struct page *new_page(struct apply *apply, const struct lock_list_args *args, bool held)
{
    if (!args->waiting && (!held || apply->in_txn))
        return page_new(apply, &args->page, key_of(KEY_LOCK), sizeof(struct lock_view));
    struct key rows = key_of(args->waiting ? KEY_LOCK_WAITER : KEY_LOCK_HOLDER);
    return page_new_nested(apply, &args->page, rows, sizeof(struct lock_view));
}

void lock_list(struct apply *apply, const void *arguments)
{
    const struct lock_list_args *args = arguments;
    bool held = args->held || args->owner.size || args->older_ms;
    struct page *page = new_page(apply, args, held);
    struct lock_view *views = page->items.items;
    size_t bytes = 0;
    struct slice name;
    while (page_next(page, &name)) {
        struct lock lock;
        lock_load(&lock, apply, name);
        const struct lock_hold_view *holder = listed_holder(&lock, args, page);
        if ((held && !holder) || (args->waiting && !lock.row.waiters)) continue;
        struct lock_view *view = &views[page->items.count++];
        *view = (struct lock_view){
            .name = name, .row = lock.row, .holder = holder, .former_wait = lock_former_wait(&lock)};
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

const struct yield_request *lock_asked(struct apply *apply, struct slice tag)
{
    struct slice name, rest;
    struct lock lock;
    char kind;
    CHECK(object_parse_tag(tag, &name, &kind, &rest));
    if (kind != LOCK_TAG_HOLDER) return NULL;
    lock_load(&lock, apply, name);
    return lock_yield_of(&lock);
}
