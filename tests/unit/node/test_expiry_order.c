// links: node_fake support
/* The order in which a leader ends a backlog of leases, and how often it writes for long ones. */
#include "tests/support/small_slices.h"
#include "tests/unit/node/leader_world.h"

enum { BACKLOG = 6400, BATCH = 100, TTL_MS = 2000, TURNS_MAX = 2000, HOUR_MS = 3600000 };

static uint64_t run_command(const char *name, const char *arguments)
{
    const struct operation *operation = operation_by_name(slice_text(name));
    const void *args = words_args(&world.arena, operation, arguments);
    assert_non_null(args);
    return commit(operation, args);
}

/* Adds the leases to an entry that does nothing else. Returns the last one. */
static uint64_t create_leases(size_t count, enum lease_kind kind, uint64_t ttl_ms)
{
    struct node *node = &world.leader;
    struct apply apply;
    uint64_t lease = commit(operation_lease_heard, &(struct lease_heard_args){{0}});
    apply_begin(&apply, node->rows, &world.arena, lease >> LEASE_ENTRY_BITS, node->leader.term, 0);
    while (count--) lease = lease_start(&apply, kind, ttl_ms, SLICE(""), SLICE(""));
    lease_clock_follow(node->leases, apply.lease_changes.first, node->now_ms);
    return lease;
}

static bool exists(uint64_t lease)
{
    struct lease_row row;
    return lease_get(&(struct apply){.rows = world.leader.rows, .arena = &world.arena}, lease, &row);
}

/* Returns how many leases expired before this one, or with it. */
static uint64_t expire(uint64_t lease)
{
    for (int i = 0; i < TURNS_MAX && exists(lease); i++) run_connected(TURN_MS);
    assert_false(exists(lease));
    lease_clock_check(world.leader.leases);
    lease_check(world.leader.rows, &world.arena);
    return world.leader.view.expired_leases;
}

/* The clock of the Raft cores stands still, so the leader must be told that it has heard from a quorum. */
static void run_heard(uint64_t ms)
{
    for (uint64_t passed_ms = 0; passed_ms < ms; passed_ms += TURN_MS) {
        world.leader.status.heard_ms = world.leader.now_ms;
        dormancy_tick(&world.leader);
        run_connected(TURN_MS);
    }
}

static void make_all_dormant(void)
{
    run_heard(10 * (uint64_t)HEARTBEAT_MS);
    assert_int_equal(lease_clock_count(world.leader.leases), 0);
}

static int set_up_dormant(void **state)
{
    thresholds.resident_leases = 0;
    thresholds.short_lease_ms = TTL_MS / 2;
    thresholds.loaded_leases = BATCH;
    return open_world(state);
}

static int tear_down(void **state)
{
    thresholds = thresholds_released();
    return close_world(state);
}

/* --- backlogs; each lease under test is due after the backlog's round has begun --- */

static void a_lock_overtakes_a_backlog(void **state)
{
    (void)state;
    create_leases(BACKLOG, LEASE_NAMED, TTL_MS);
    uint64_t last = create_leases(1, LEASE_NAMED, TTL_MS);
    assert_in_range(expire(run_command("lock.acquire", "name=a ttl=2100ms")), 1, BACKLOG / 4);
    expire(last);
}

static void a_renewed_lease_overtakes_a_backlog(void **state)
{
    (void)state;
    create_leases(BACKLOG, LEASE_NAMED, TTL_MS);
    uint64_t lease = run_command("lease.create", "ttl=2100ms");
    assert_true(lease_clock_renew(world.leader.leases, lease, world.leader.now_ms));
    assert_in_range(expire(lease), 1, BACKLOG / 4);
}

static void a_dormant_lock_overtakes_a_dormant_backlog(void **state)
{
    (void)state;
    create_leases(BACKLOG, LEASE_NAMED, 2 * (uint64_t)TTL_MS);
    uint64_t lease = run_command("lock.acquire", "name=a ttl=4100ms");
    make_all_dormant();
    assert_in_range(expire(lease), 1, BACKLOG / 4);
}

static void grants_with_waiters_overtake_other_grants(void **state)
{
    (void)state;
    create_leases(BACKLOG, LEASE_SESSION, TTL_MS);
    uint64_t quiet = run_command("lock.acquire", "name=a ttl=2020ms");
    uint64_t hold = run_command("lock.acquire", "name=b ttl=2050ms");
    uint64_t term = run_command("election.campaign", "name=b candidate=x ttl=2050ms");
    run_command("lock.acquire", "name=b wait=1m");
    run_command("election.campaign", "name=b candidate=y wait=1m");
    assert_in_range(expire(hold), 1, BACKLOG / 4);
    assert_in_range(expire(term), 1, BACKLOG / 4);
    assert_true(exists(quiet));
}

static void claims_runs_and_members_with_waiters_overtake_other_grants(void **state)
{
    (void)state;
    run_command("queue.enqueue", "queue=q payload=1");
    run_command("group.put", "group=leads leader=true guard=0");
    run_command("group.put", "group=shares shards=1 rebalance=0s guard=0");
    create_leases(BACKLOG, LEASE_SESSION, TTL_MS);
    const uint64_t awaited[] = {run_command("queue.claim", "queue=q ttl=2000ms"),
                                run_command("once.begin", "name=a ttl=2000ms"),
                                run_command("group.join", "group=leads id=a ttl=2000ms"),
                                run_command("group.join", "group=shares id=a ttl=2000ms")};
    run_command("queue.claim", "queue=q wait=1m");
    run_command("once.begin", "name=a wait=1m");
    run_command("group.join", "group=leads id=b ttl=1m");
    commit(operation_timer, &(struct timer_args){0}); /* It assigns the shard. */
    run_command("group.join", "group=shares id=b ttl=1m");
    for (size_t i = 0; i < sizeof awaited / sizeof *awaited; i++) assert_true(exists(awaited[i]));
    for (size_t i = 0; i < sizeof awaited / sizeof *awaited; i++)
        assert_in_range(expire(awaited[i]), 1, BACKLOG / 2);
}

static void a_waiter_does_not_shorten_a_lease(void **state)
{
    (void)state;
    create_leases(BACKLOG, LEASE_SESSION, TTL_MS);
    uint64_t last = create_leases(1, LEASE_SESSION, TTL_MS);
    uint64_t hold = run_command("lock.acquire", "name=a ttl=1m");
    run_command("lock.acquire", "name=a wait=1m");
    expire(last);
    assert_true(exists(hold));
}

/* --- the lease time --- */

/* Returns what the next leader would give the lease if all nodes crashed now. */
static uint64_t left_after_crash(uint64_t lease)
{
    struct lease_clock *clock = lease_clock_new(HEARTBEAT_MS);
    lease_clock_start_leading(clock, world.leader.rows, &world.arena, world.leader.leader.term + 1, 1);
    uint64_t left_ms = lease_clock_remaining(clock, lease, 1);
    lease_clock_free(clock);
    return left_ms;
}

/* The term's age grows by a quarter from one entry to the next. */
static void check_aging(uint64_t lease, uint64_t ttl_ms)
{
    enum { AGE_MS = 30000 };
    const struct node *node = &world.leader;
    run_heard(AGE_MS);
    uint64_t index = node->apply.index;
    for (uint64_t age_ms = AGE_MS; age_ms < 2 * (uint64_t)AGE_MS; age_ms += TURN_MS) {
        uint64_t left_ms = lease_clock_remaining(node->leases, lease, node->now_ms);
        assert_in_range(left_ms, ttl_ms - age_ms - HEARTBEAT_MS, ttl_ms - age_ms + HEARTBEAT_MS);
        assert_in_range(left_after_crash(lease), left_ms, left_ms + age_ms / 5 + HEARTBEAT_MS);
        run_heard(TURN_MS);
    }
    assert_in_range(node->apply.index - index, 3, 4);
}

static void the_lease_time_is_stored_ever_more_rarely(void **state)
{
    (void)state;
    uint64_t lease = run_command("kv.put", "key=a value=b ttl=7d");
    check_aging(lease, (uint64_t)HOUR_MS * 24 * 7);
    assert_true(lease_is_dormant(world.leader.rows, lease));
}

static void a_crash_loses_a_fifth_of_a_grants_age(void **state)
{
    (void)state;
    uint64_t lease = run_command("lock.acquire", "name=a ttl=1h");
    check_aging(lease, HOUR_MS);
    assert_false(lease_is_dormant(world.leader.rows, lease));
}

static void a_crash_loses_a_fifth_of_a_named_leases_age(void **state)
{
    (void)state;
    check_aging(run_command("lease.create", "ttl=1h"), HOUR_MS);
}

/* A dormant lease would need an entry for each 1% of its remaining time. */
static void a_key_costs_few_entries_in_a_young_term(void **state)
{
    (void)state;
    uint64_t lease = run_command("kv.put", "key=a value=b ttl=2m"), index = world.leader.apply.index;
    run_heard(119000);
    assert_true(exists(lease));
    assert_in_range(world.leader.apply.index - index, 1, 30);
}

static void regular_renewals_need_no_entry_until_they_end(void **state)
{
    (void)state;
    struct node *node = &world.leader;
    uint64_t lease = run_command("lease.create", "ttl=1h"), index = node->apply.index;
    for (int i = 0; i < 50; i++) {
        run_heard(400);
        assert_false(lease_clock_hear(node->leases, lease, node->now_ms));
        assert_true(lease_clock_renew(node->leases, lease, node->now_ms));
    }
    assert_int_equal(node->apply.index, index);
    assert_int_equal(left_after_crash(lease), HOUR_MS);
    run_heard(20000);
    assert_in_range(left_after_crash(lease), HOUR_MS - 20000, HOUR_MS - 20000 + 40000 / 5 + HEARTBEAT_MS);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_world, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_lock_overtakes_a_backlog),
        TEST(a_renewed_lease_overtakes_a_backlog),
        cmocka_unit_test_setup_teardown(a_dormant_lock_overtakes_a_dormant_backlog, set_up_dormant,
                                        tear_down),
        TEST(grants_with_waiters_overtake_other_grants),
        TEST(a_waiter_does_not_shorten_a_lease),
        TEST(claims_runs_and_members_with_waiters_overtake_other_grants),
        cmocka_unit_test_setup_teardown(the_lease_time_is_stored_ever_more_rarely, set_up_dormant, tear_down),
        TEST(a_crash_loses_a_fifth_of_a_grants_age),
        TEST(a_crash_loses_a_fifth_of_a_named_leases_age),
        TEST(a_key_costs_few_entries_in_a_young_term),
        TEST(regular_renewals_need_no_entry_until_they_end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
