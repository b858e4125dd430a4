// links: node_fake support
/* The safety rules of lib/coord/lease/README.md that concern log entries and the beginning of a term. */
#include "base/resource.h"
#include "coord/primitive/diagnosis/symptom.h"
#include "coord/primitive/queue/contract/queue_claim_fields.h"
#include "coordd/node/leader/lease_capacity.h"
#include "tests/unit/node/leader_world.h"

enum { TTL_MS = 60000 };

static uint64_t create_lease(void)
{
    return commit(operation_lease_create, words_args(&world.arena, operation_lease_create, "ttl=60s"));
}

/* Returns a row with the ID 0 if the lease has ended. */
static struct lease_row row_of(uint64_t lease)
{
    struct lease_row row;
    return lease_next(world.leader.rows, &world.arena, lease - 1, &row) && row.id == lease
               ? row
               : (struct lease_row){0};
}

/* Returns the generation that the lease had before. */
static uint64_t touch(uint64_t lease)
{
    uint64_t generation = row_of(lease).generation;
    commit(operation_lease_heard, &(struct lease_heard_args){{&lease, 1}});
    return generation;
}

static void checkpoint(uint64_t lease, uint64_t generation)
{
    struct lease_silent_item item = {lease, generation, TTL_MS / 4};
    commit(operation_lease_silent, &(struct lease_silent_args){world.leader.leader.term, {&item, 1}, 0});
}

static void expire(uint64_t lease, uint64_t generation)
{
    struct lease_expire_item item = {lease, generation};
    commit(operation_lease_expire, &(struct lease_expire_args){world.leader.leader.term, {&item, 1}});
}

static void a_checkpoint_of_an_earlier_generation_has_no_effect(void **state)
{
    (void)state;
    uint64_t lease = create_lease();
    checkpoint(lease, touch(lease));
    assert_int_equal(row_of(lease).left_ms, 0);
    checkpoint(lease, row_of(lease).generation);
    assert_int_equal(row_of(lease).left_ms, TTL_MS / 4);
}

static void an_expiry_of_an_earlier_generation_has_no_effect(void **state)
{
    (void)state;
    uint64_t lease = create_lease();
    expire(lease, touch(lease));
    assert_int_equal(row_of(lease).id, lease);
    expire(lease, row_of(lease).generation);
    assert_int_equal(row_of(lease).id, 0);
}

static void a_leader_serves_only_after_it_has_applied_an_entry_of_its_term(void **state)
{
    (void)state;
    struct node *node = &world.leader;
    lease_clock_stop_leading(node->leases);
    heartbeats_stop_leading(node->heartbeats);
    node->leader.term = 0;
    node->apply.index = node->status.ready_index - 1;
    leadership_refresh(node);
    assert_int_equal(node->leader.term, 0);
    node->apply.index++;
    leadership_refresh(node);
    assert_int_equal(node->leader.term, node->status.term);
}

static uint64_t read_stale(uint64_t lease)
{
    char arguments[32];
    snprintf(arguments, sizeof arguments, "id=L%llx", (unsigned long long)lease);
    struct call *call = new_call(&world.leader, "lease.get", arguments);
    call->request.stale = true;
    reads_add(&world.leader, call, false);
    turn();
    assert_int_equal(call->response.outcome, OUTCOME_OK);
    return record_number(call->response.shape, call->response.result, "expires_in_ms");
}

/* While the acknowledgments were delayed, another leader may have applied the entry and started the TTL. */
static void a_stale_read_does_not_count_from_a_late_commit(void **state)
{
    (void)state;
    enum { DELAY_MS = 5000 };
    const void *args = words_args(&world.arena, operation_lease_create, "ttl=60s");
    uint64_t index = node_propose(&world.leader, operation_lease_create, args, 0, 0);
    lease_clock_confirm(world.leader.leases, world.leader.now_ms);
    run_delayed(DELAY_MS);
    run_connected(2 * (uint64_t)TURN_MS);
    assert_in_range(read_stale(index << LEASE_ENTRY_BITS), TTL_MS - DELAY_MS - 10 * TURN_MS,
                    TTL_MS - DELAY_MS);
}

/* A leader of version 0.9 sends this frame during a transfer, so no other kind may ever get its number. */
static void the_remaining_ttls_of_an_older_leader_are_ignored(void **state)
{
    (void)state;
    struct slice frame = SLICE("\x14");
    assert_int_equal(wire_take_kind(&frame), 0);
}

static bool is_rejected(const char *name, const char *arguments)
{
    const struct operation *operation = operation_by_name(slice_text(name));
    const void *args = words_args(&world.arena, operation, arguments);
    assert_non_null(args);
    return lease_capacity_rejects(&world.leader, operation, args);
}

static void a_full_leader_rejects_only_what_would_create_a_lease(void **state)
{
    (void)state;
    resource_open(RESOURCE_LEASES, 4);
    for (int i = 0; i < 4; i++) {
        struct symptom_report report = {0};
        lease_capacity_report(&world.leader, &report);
        assert_int_equal(report.symptoms.count, i >= 3);
        assert_false(is_rejected("lease.create", ""));
        create_lease();
    }
    assert_true(is_rejected("lease.create", ""));
    assert_true(is_rejected("kv.put", "key=a value=b ttl=1h"));
    assert_true(is_rejected("lock.acquire", "name=a"));
    assert_true(is_rejected("election.campaign", "name=a candidate=b"));
    assert_true(is_rejected("group.join", "group=a id=b"));
    assert_true(is_rejected("znode.connect", "timeout=10s"));
    assert_true(is_rejected("lock.acquire", "name=a lease=L100000 max_hold=1h"));
    assert_true(is_rejected("lock.acquire", "name=a lease=L100000 delay=1m"));
    assert_true(is_rejected("lock.acquire_many", "names=a lease=L100000 max_hold=1h"));
    assert_true(is_rejected("lock.take", "name=a max_hold=1h"));
    assert_true(is_rejected("lock.release", "name=a token=1 cooldown=1h"));
    assert_true(is_rejected("lock.break", "name=a"));
    assert_true(is_rejected("election.campaign", "name=a candidate=b lease=L100000 max_hold=1h"));
    assert_true(is_rejected("election.campaign", "name=a candidate=b lease=L100000 preempt=true"));
    assert_true(is_rejected("queue.claim", "queue=a"));
    assert_true(is_rejected("once.begin", "name=a"));
    assert_true(
        lease_capacity_rejects(&world.leader, operation_by_name(SLICE("queue.next")),
                               &(struct queue_next_args){.claim = &(struct claim_ask){.ttl_ms = 55000}}));
    assert_false(is_rejected("queue.next", "queue=a"));
    assert_false(is_rejected("lock.release", "name=a token=1"));
    assert_false(is_rejected("lock.break", "name=a assume_dead=true"));
    assert_false(is_rejected("kv.put", "key=a value=b"));
    assert_false(is_rejected("kv.put", "key=a value=b lease=L100000"));
    assert_false(is_rejected("lock.acquire", "name=a lease=L100000"));
    assert_false(is_rejected("lock.extend", "name=a token=1 ttl=1m"));
    assert_false(is_rejected("queue.patch", "queue=a paused=true"));
    assert_false(is_rejected("lease.revoke", "id=L100000"));
    assert_false(is_rejected("znode.connect", "timeout=10s session=L100000"));
    resource_open(RESOURCE_LEASES, 0);
}

static size_t limit_with(uint64_t bytes)
{
    memory_set_limit(bytes);
    lease_capacity_open();
    size_t limit = resource_limit(RESOURCE_LEASES);
    memory_set_limit(UINT64_MAX);
    return limit;
}

/* With 320 MiB, the memory ends when the hash table doubles. */
static void the_limit_precedes_a_doubling_that_does_not_fit(void **state)
{
    (void)state;
    enum { DOUBLING = 3 << 19 };
    assert_in_range(limit_with(320 << 20), DOUBLING - DOUBLING / 100, DOUBLING - 10000);
    assert_in_range(limit_with(640 << 20), 2 * (DOUBLING - DOUBLING / 100), 2 * (DOUBLING - 10000));
    assert_true(limit_with(384 << 20) > DOUBLING);
    assert_in_range(limit_with(96 << 20), 300000, DOUBLING / 4 - 3000);
    assert_in_range(limit_with(64 << 20), 100000, DOUBLING / 8 - 1500);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_world, close_world)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_checkpoint_of_an_earlier_generation_has_no_effect),
        TEST(an_expiry_of_an_earlier_generation_has_no_effect),
        TEST(a_leader_serves_only_after_it_has_applied_an_entry_of_its_term),
        TEST(a_stale_read_does_not_count_from_a_late_commit),
        TEST(a_full_leader_rejects_only_what_would_create_a_lease),
        TEST(the_limit_precedes_a_doubling_that_does_not_fit),
        TEST(the_remaining_ttls_of_an_older_leader_are_ignored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
