// links: api lib
/* The rows of the table of resources add up, and borrow under one ceiling. */
#include "api/call/pool.h"
#include "api/metrics/capacity_view.h"
#include "base/resource.h"
#include "tests/unit/cmocka_all.h"

#include <pthread.h>

static const size_t mib = (size_t)1024 * 1024;
enum { ROWS = RESOURCES - 1 };

static void begin(size_t limit)
{
    for (enum resource each = 1; each < RESOURCES; each++) resource_set_used(each, 0);
    memory_set_limit(limit);
}

/* Each row of memory takes all that it can get. Returns their sum. */
static size_t fill_all(unsigned first)
{
    size_t sum = 0;
    for (unsigned i = 0; i < ROWS; i++) {
        enum resource each = 1 + (first + i) % ROWS;
        if (resource_table[each].share.unit != UNIT_BYTES) continue;
        assert_true(resource_try_reserve(each, resource_limit(each)));
        assert_false(resource_try_reserve(each, 1));
        assert_in_range(resource_used(each), resource_guaranteed(each), resource_maximum(each));
        sum += resource_used(each);
    }
    return sum;
}

static void full_rows_take_at_most_three_quarters(void **state)
{
    (void)state;
    for (size_t limit = 256 * mib; limit < mib * mib; limit += limit / 64 * 4) {
        for (unsigned first = 0; first < ROWS; first++) {
            begin(limit);
            assert_in_range(fill_all(first), 1, limit / 4 * 3);
        }
    }
}

/* Each list has the MiB that its rows can use together on a node with 512 MiB. */
static void the_documented_maximums_fit_together(void **state)
{
    static const size_t workloads[][RESOURCES] = {{[RESOURCE_BYTES_IN_FLIGHT] = 64,
                                                   [RESOURCE_REQUEST_MEMORY] = 64,
                                                   [RESOURCE_CONNECTION_MEMORY] = 64,
                                                   [RESOURCE_EVENTS] = 32,
                                                   [RESOURCE_DISCOVERY] = 32,
                                                   [RESOURCE_ZOOKEEPER_WATCHES] = 64},
                                                  {[RESOURCE_BYTES_IN_FLIGHT] = 64,
                                                   [RESOURCE_REQUEST_MEMORY] = 64,
                                                   [RESOURCE_CONNECTION_MEMORY] = 64,
                                                   [RESOURCE_EVENTS] = 32,
                                                   [RESOURCE_RESULTS] = 16,
                                                   [RESOURCE_RAFT_ENTRIES] = 32,
                                                   [RESOURCE_PEER_QUEUES] = 32,
                                                   [RESOURCE_WRITE_BUFFERS] = 64}};
    (void)state;
    for (size_t halves = 1; halves <= 4; halves++) {
        for (size_t i = 0; i < sizeof workloads / sizeof *workloads; i++) {
            begin(256 * mib * halves);
            for (enum resource each = 1; each < RESOURCES; each++)
                assert_true(resource_try_reserve(each, workloads[i][each] * mib * halves / 2));
        }
    }
}

static void an_overdraft_takes_loans_but_no_guarantee_and_no_reserve(void **state)
{
    (void)state;
    begin(512 * mib);
    struct pool *pool = pool_new(0, 0);
    resource_reserve(RESOURCE_REQUEST_MEMORY, 60 * mib);
    resource_reserve(RESOURCE_EVENTS, 400 * mib);
    assert_int_equal(resource_limit(RESOURCE_REQUEST_MEMORY), 32 * mib);
    assert_int_equal(resource_limit(RESOURCE_BACKUPS), 2);
    assert_false(pool_admits_overhead(pool, POOL_REQUEST, 0));
    assert_true(pool_admits_overhead(pool, POOL_VITAL, 16 * mib));
    resource_release(RESOURCE_EVENTS, 400 * mib);
    assert_true(pool_admits_overhead(pool, POOL_REQUEST, 0));
    pool_free(pool);
}

static void *borrow_and_repay(void *unused)
{
    for (size_t i = 0; i < 20000; i++)
        if (resource_try_reserve(RESOURCE_EVENTS, 11 * mib + i))
            resource_release(RESOURCE_EVENTS, 11 * mib + i);
    return unused;
}

static void concurrent_loans_are_repaid_exactly(void **state)
{
    pthread_t threads[3];
    (void)state;
    begin(512 * mib);
    resource_reserve(RESOURCE_EVENTS, 6 * mib);
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, borrow_and_repay, NULL), 0);
    for (size_t i = 0; i < 3; i++) pthread_join(threads[i], NULL);
    resource_release(RESOURCE_EVENTS, 6 * mib);
    assert_int_equal(fill_all(0), 384 * mib);
}

static void the_view_is_small_enough_for_a_full_node(void **state)
{
    struct buffer text = {0};
    (void)state;
    capacity_view_json("n1", &text);
    assert_in_range(text.size, 1, POOL_SMALL_BYTES - 2048);
    buffer_free(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(full_rows_take_at_most_three_quarters),
        cmocka_unit_test(the_documented_maximums_fit_together),
        cmocka_unit_test(an_overdraft_takes_loans_but_no_guarantee_and_no_reserve),
        cmocka_unit_test(concurrent_loans_are_repaid_exactly),
        cmocka_unit_test(the_view_is_small_enough_for_a_full_node)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
