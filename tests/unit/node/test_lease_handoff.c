// links: daemon -Wl,--allow-multiple-definition
/* What leases have left, told by a leader that hands over: believed only if nothing can have been promised
 * since. */
#include "coord/lease/lease_clock.h"
#include "coordd/node/context.h"
#include "coordd/node/leader/lease_handoff.h"
#include "coordd/node/propose.h"
#include "coordd/node/wire.h"
#include "tests/support/rows_memory.c" // NOLINT(bugprone-suspicious-include): the library has a core of its own
#include "tests/unit/cmocka_all.h"

enum { TTL_MS = 10000, LAST = 7, TERM = 3 };

static struct raft_status status;
static bool transfers;
static struct raft_entry before; /* the leader's own first one */
static struct raft_config config = {.member_count = 2, .members = {{.node = 1}, {.node = 2}}};
static size_t told, heard_count, proposed;
static struct wire_remaining_ttls heard;
static struct lease_silent_item item;

struct raft_status raft_status(const struct raft *raft)
{
    (void)raft;
    return status;
}

bool raft_transferring(const struct raft *raft)
{
    (void)raft;
    return transfers;
}

const struct raft_entry *raft_entry_at(const struct raft *raft, uint64_t index)
{
    (void)raft, (void)index;
    return &before;
}

const struct raft_config *raft_config_in_force(const struct raft *raft)
{
    (void)raft;
    return &config;
}

bool node_send(struct node *node, uint64_t to, enum wire_kind kind, const void *data)
{
    (void)node;
    assert_true(to == 2 && kind == WIRE_REMAINING_TTLS);
    heard = *(const struct wire_remaining_ttls *)data;
    heard_count += heard.items.count;
    item = *(const struct lease_silent_item *)heard.items.items;
    heard.items.items = &item;
    told++;
    return true;
}

uint64_t node_propose(struct node *node, const struct operation *operation, const void *args, uint64_t origin,
                      uint64_t request)
{
    (void)node, (void)operation, (void)args, (void)origin, (void)request;
    proposed++;
    return ++status.last_index;
}

struct world {
    struct node node;
    uint64_t lease;
};

static void begin(struct world *world, uint64_t now_ms)
{
    struct apply apply;
    *world = (struct world){.node = {.now_ms = now_ms, .identity = {.node = 1}, .rows = rows_memory_begun()}};
    world->node.leases = lease_clock_new(100);
    apply_begin(&apply, world->node.rows, &world->node.arena, 5, 1, 0);
    world->lease = lease_start(&apply, LEASE_NAMED, TTL_MS, slice_of(NULL, 0), slice_of(NULL, 0));
}

static void lead(struct world *world)
{
    struct node *node = &world->node;
    node->leader.term = TERM + 1;
    lease_clock_start_leading(node->leases, node->rows, &node->arena, 1, node->now_ms);
    lease_handoff_start_leading(node);
}

static void end(struct world *world)
{
    lease_clock_free(world->node.leases);
    rows_memory_free(world->node.rows);
    arena_free(&world->node.arena);
    arena_free(&world->node.turn);
    lease_handoff_free(&world->node);
}

static uint64_t left_ms(const struct world *world)
{
    return lease_clock_remaining(world->node.leases, world->lease, world->node.now_ms);
}

/* A leader tells it once; until an entry behind the last one is applied it answers no renewal. */
static void a_leader_that_goes_on_promises_nothing_at_first(void **state)
{
    (void)state;
    struct world world;
    begin(&world, 1000);
    struct node *node = &world.node;
    status = (struct raft_status){.last_index = LAST, .last_term = TERM};
    told = heard_count = proposed = 0;
    node->apply.index = LAST;
    lead(&world);
    lease_handoff_tick(node);
    assert_false(told || lease_handoff_delays_renewal(node, world.lease, 1000));
    transfers = true;
    node->now_ms += 4000;
    lease_handoff_tick(node);
    lease_handoff_tick(node);
    assert_true(told == 1 && heard_count == 1);
    assert_true(item.lease == world.lease && item.left_ms == TTL_MS - 4000 && heard.last == LAST);
    assert_true(lease_handoff_delays_renewal(node, world.lease, 5000));
    transfers = false; /* in vain */
    lease_handoff_tick(node);
    lease_handoff_tick(node);
    assert_int_equal(proposed, 1);
    assert_true(lease_handoff_delays_renewal(node, world.lease, 5000));
    node->apply.index = LAST + 1;
    lease_handoff_tick(node);
    assert_false(lease_handoff_delays_renewal(node, world.lease, 5000));
    end(&world);
}

static void the_next_leader_believes_it_if_nobody_led_in_between(void **state)
{
    (void)state;
    static const struct {
        uint64_t index, term, generation, left_ms;
    } cases[] = {
        {LAST, TERM, 5, 2000},
        {LAST + 1, TERM, 5, TTL_MS}, /* the old one went on */
        {LAST, TERM - 1, 5, TTL_MS}, /* another log */
        {LAST, TERM, 4, TTL_MS},     /* touched by an entry since */
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct world world;
        begin(&world, 50000);
        struct lease_silent_item left = {world.lease, cases[i].generation, 3000};
        lease_handoff_receive(&world.node, &(struct wire_remaining_ttls){LAST, TERM, {&left, 1}});
        world.node.now_ms += 1000;
        before = (struct raft_entry){.index = cases[i].index, .term = cases[i].term};
        lead(&world);
        assert_int_equal(left_ms(&world), cases[i].left_ms);
        end(&world);
    }
}

/* A million would hold everybody up for half a second, and fill the queue for the message that hands over. */
static void of_very_many_leases_some_are_told(void **state)
{
    (void)state;
    enum { MANY = 100000 };
    struct world world;
    struct apply apply;
    begin(&world, 1000);
    apply_begin(&apply, world.node.rows, &world.node.arena, 6, 1, 0);
    for (int i = 0; i < MANY; i++)
        lease_start(&apply, LEASE_NAMED, TTL_MS, slice_of(NULL, 0), slice_of(NULL, 0));
    lead(&world);
    told = heard_count = 0;
    transfers = true;
    lease_handoff_tick(&world.node);
    transfers = false;
    assert_in_range(heard_count, 60000, 70000);
    end(&world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_leader_that_goes_on_promises_nothing_at_first),
        cmocka_unit_test(of_very_many_leases_some_are_told),
        cmocka_unit_test(the_next_leader_believes_it_if_nobody_led_in_between),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
