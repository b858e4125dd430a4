/* See awaited.h. */
#include "coordd/node/leader/awaited.h"

#include "coord/grant/blocked_request.h"
#include "coord/lease/lease_clock.h"
#include "coord/primitive/election/election.h"
#include "coord/primitive/group/rows/group_row.h"
#include "coord/primitive/group/rows/member_row.h"
#include "coord/primitive/group/rows/shard_row.h"
#include "coord/primitive/lock/rows/lock_row.h"
#include "coord/primitive/once.h"
#include "coord/primitive/queue/rows/queue_index.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coordd/node/context.h"

enum {
    OBJECTS_MAX = 64, /* The objects of each kind that one call inspects. */
    HOLDERS_MAX = 64, /* The oldest holders of one lock or queue that are inspected. */
    LEASES_MAX = 256  /* A call begins no further object of a kind once it has inspected this many leases. */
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

static void inspect_queue(struct search *search, struct slice name)
{
    struct key from = key_named(KEY_TASK_STATE, name);
    struct task task;
    key_byte(&from, TASK_CLAIMED);
    size_t head = from.size;
    uint64_t id;
    for (size_t i = 0; i < HOLDERS_MAX && queue_next_id(&search->apply, &from, head, &id); i++)
        if (task_get(&search->apply, id, &task)) inspect_lease(search, task.lease);
}

static void inspect_once(struct search *search, struct slice name)
{
    inspect_lease(search, once_awaited_lease(&search->apply, name));
}

/* The other members wait for what this one holds. */
static void inspect_member(struct search *search, const struct group *group, struct slice id)
{
    struct member member;
    if (id.size && group_up(group) > 1 && member_brief(&search->apply, group->name, id, &member))
        inspect_lease(search, member.lease);
}

static void inspect_group_leader(struct search *search, struct slice name)
{
    struct group group;
    group_load(&group, &search->apply, name);
    inspect_lease(search, group.row.former_lease);
    inspect_member(search, &group, group.row.leader);
}

/* The shard's number follows the name in the key. */
static void inspect_shard(struct search *search, struct slice name)
{
    struct group group;
    struct shard shard;
    uint64_t number;
    struct slice rest = slice_of(name.data + name.size + 1, sizeof number);
    group_load(&group, &search->apply, name);
    if (take_u64be(&rest, &number) && shard_get(&group, number, &shard))
        inspect_member(search, &group, shard.owner);
}

/* The keys of a kind are its prefix and an object's name, after which a zero byte and more can follow. */
struct kind {
    struct key prefix;
    void (*inspect)(struct search *search, struct slice name);
    bool each_row; /* Otherwise, only the first row of each object counts. */
};

static void inspect_objects(struct search *search, const struct kind *kind, struct key *from)
{
    struct slice key, value;
    size_t head = kind->prefix.size;
    if (!from->size) *from = kind->prefix;
    search->inspected = 0;
    for (size_t i = 0; i < OBJECTS_MAX && search->inspected < LEASES_MAX && search->count < search->max;
         i++) {
        if (!rows_next(search->apply.rows, from, head, &key, &value)) {
            from->size = 0;
            return;
        }
        struct slice name = slice_text((const char *)from->bytes + head);
        kind->inspect(search, name);
        if (kind->each_row) continue;
        from->size = head + name.size;
        key_byte(from, 1);
    }
}

size_t awaited_leases_due(struct node *node, uint64_t by_ms, struct lease_expire_item *items, size_t max)
{
    const struct kind kinds[AWAITED_KINDS] = {
        {key_of(KEY_CANDIDATE), inspect_election, false},
        {key_of(KEY_LOCK_WAITER), inspect_lock, false},
        {blocked_request_prefix(operation_once_begin), inspect_once, false},
        {key_of(KEY_GROUP), inspect_group_leader, false},
        {key_of(KEY_QUEUE_WAITER), inspect_queue, false},
        {key_of(KEY_SHARD), inspect_shard, true},
    };
    struct search search = {.leases = node->leases, .by_ms = by_ms, .items = items, .max = max};
    apply_begin(&search.apply, node->rows, &node->arena, node->apply.index, 0, 0);
    for (size_t i = 0; i < AWAITED_KINDS; i++)
        inspect_objects(&search, &kinds[i], &node->leader.awaited.next[i]);
    arena_reset(&node->arena);
    return search.count;
}
