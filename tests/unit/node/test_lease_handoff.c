// links: node_fake support
/* What leases have left, told by a leader that hands over: believed only if nothing can have been promised
 * since. */
#include "coord/lease/lease_clock.h"
#include "coordd/node/leader/lease_handoff.h"
#include "tests/support/rows_memory.h"
#include "tests/unit/node/fake/node.h"

enum { TTL_MS = 10000, LAST = 7, TERM = 3 };

/* Returns how many leases the leader has reported to the other member. It must have sent nothing else. */
static size_t reported_leases(void)
{
    size_t count = 0;
    for (size_t i = 0; i < fake.network.count; i++) {
        const struct fake_frame *frame = &fake.network.frames[i];
        assert_true(frame->to == 2 && frame->kind == WIRE_REMAINING_TTLS);
        count += ((const struct wire_remaining_ttls *)fake_decode(frame))->items.count;
    }
    return count;
}

struct world {
    struct node node;
    uint64_t lease;
};

static void begin(struct world *world, uint64_t now_ms)
{
    struct apply apply;
    fake_reset();
    fake.clock.now_ms = now_ms;
    fake.log.last = LAST;
    fake.raft.status.last_term = TERM;
    fake.raft.config = (struct raft_config){.member_count = 2, .members = {{.node = 1}, {.node = 2}}};
    fake_node_open(&world->node, 1);
    world->node.rows = rows_memory_begun();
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
    reported_leases();
    fake_node_close(&world->node);
    rows_memory_free(world->node.rows);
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
    node->apply.index = LAST;
    lead(&world);
    lease_handoff_tick(node);
    assert_false(fake.network.count || lease_handoff_delays_renewal(node, world.lease, 1000));
    fake.raft.transferring = true;
    node->now_ms += 4000;
    lease_handoff_tick(node);
    lease_handoff_tick(node);
    assert_true(fake.network.count == 1 && reported_leases() == 1);
    const struct wire_remaining_ttls *heard = fake_decode(&fake.network.frames[0]);
    const struct lease_silent_item *item = heard->items.items;
    assert_true(item->lease == world.lease && item->left_ms == TTL_MS - 4000 && heard->last == LAST);
    assert_true(lease_handoff_delays_renewal(node, world.lease, 5000));
    fake.raft.transferring = false; /* in vain */
    lease_handoff_tick(node);
    lease_handoff_tick(node);
    assert_int_equal(fake.log.last, LAST + 1);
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
        fake.raft.entry = (struct raft_entry){.index = cases[i].index, .term = cases[i].term};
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
    fake.raft.transferring = true;
    lease_handoff_tick(&world.node);
    fake.raft.transferring = false;
    assert_in_range(reported_leases(), 60000, 70000);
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
