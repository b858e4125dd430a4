/* See awaited.h. */
#include "coordd/node/leader/awaited.h"

#include "coord/lease/lease_clock.h"
#include "coord/primitive/election/election.h"
#include "coord/primitive/lock/rows/lock_row.h"
#include "coordd/node/context.h"

enum {
    OBJECTS_MAX = 64, /* The locks, and the elections, that one call inspects. */
    HOLDERS_MAX = 64, /* The oldest holders of one lock that are inspected. */
    LEASES_MAX = 256  /* A call begins no further lock or election once it has inspected this many leases. */
};

struct search {
    struct apply apply;
    struct lease_clock *leases;
    uint64_t by_ms;
    struct lease_expire_item *items;
    size_t count, max, inspected;
};

static void inspect_lease(struct search *search, uint64_t lease)
{
    if (!lease || search->count == search->max) return;
    search->inspected++;
    search->count +=
        lease_clock_take_due(search->leases, lease, search->by_ms, &search->items[search->count]);
}

static void inspect_lock(struct search *search, struct slice name)
{
    struct lock lock;
    struct holder_row holder = {.token = 0};
    lock_load(&lock, &search->apply, name);
    inspect_lease(search, lock.row.delay);
    inspect_lease(search, lock_former_wait(&lock));
    for (size_t i = 0; i < HOLDERS_MAX && lock_next_holder(&lock, holder.token, &holder); i++) {
        inspect_lease(search, holder.lease);
        inspect_lease(search, holder.max_hold_timer);
    }
}

static void inspect_election(struct search *search, struct slice name)
{
    struct election election;
    election_load(&election, &search->apply, name);
    inspect_lease(search, election.row.former_wait);
    if (!election.row.leader) return;
    inspect_lease(search, election.row.leader->lease);
    inspect_lease(search, election.row.leader->max_hold_timer);
}

/* The keys of waiters are `kind`, the object's name, a zero byte and a place. */
static void inspect_objects(struct search *search, enum key_kind kind, struct key *from,
                            void (*inspect)(struct search *search, struct slice name))
{
    struct slice key, value;
    if (!from->size) *from = key_of(kind);
    search->inspected = 0;
    for (size_t i = 0; i < OBJECTS_MAX && search->inspected < LEASES_MAX && search->count < search->max;
         i++) {
        if (!rows_next(search->apply.rows, from, 1, &key, &value)) {
            from->size = 0;
            return;
        }
        struct slice name = slice_text((const char *)from->bytes + 1);
        inspect(search, name);
        from->size = 1 + name.size;
        key_byte(from, 1);
    }
}

size_t awaited_leases_due(struct node *node, uint64_t by_ms, struct lease_expire_item *items, size_t max)
{
    struct awaited *awaited = &node->leader.awaited;
    struct search search = {.leases = node->leases, .by_ms = by_ms, .items = items, .max = max};
    apply_begin(&search.apply, node->rows, &node->arena, node->apply.index, 0, 0);
    inspect_objects(&search, KEY_CANDIDATE, &awaited->next_election, inspect_election);
    inspect_objects(&search, KEY_LOCK_WAITER, &awaited->next_lock, inspect_lock);
    arena_reset(&node->arena);
    return search.count;
}
