// links: lib support
/* How much may be attached to a lease. */
#include "coord/coord.h"
#include "coord/store/key.h"
#include "coord/level.h"
#include "coord/lease/lease.h"
#include "coord/primitive/lock/lock.h"
#include "tests/support/rows_memory.h"
#include "tests/unit/cmocka_all.h"

static struct rows *rows;
static struct arena arena;
static struct apply entry;
static uint64_t entry_index;

static void begin(void)
{
    arena_reset(&arena);
    entry_index++;
    apply_begin(&entry, rows, &arena, entry_index, 1, 1000000 + entry_index);
}

static int setup(void **unused)
{
    (void)unused;
    rows = rows_memory_begun();
    entry_index = 0;
    begin();
    return 0;
}

static int teardown(void **unused)
{
    (void)unused;
    rows_memory_free(rows);
    arena_free(&arena);
    return 0;
}

static struct slice what(uint64_t number)
{
    struct key key;
    key.size = 0;
    key_number(&key, number);
    return arena_copy(&arena, key_slice(&key));
}

static void attach(uint64_t lease, uint64_t from, uint64_t to)
{
    for (; from < to; from++) lease_attach(&entry, lease, LOCK_CODE, what(from));
}

static void detach(uint64_t lease, uint64_t from, uint64_t to)
{
    for (; from < to; from++) lease_detach(&entry, lease, LOCK_CODE, what(from));
}

static uint64_t new_lease(void)
{
    return lease_start(&entry, LEASE_NAMED, 10000, SLICE("me"), SLICE(""));
}

static void a_lease_is_full_at_its_limit(void **unused)
{
    (void)unused;
    uint64_t lease = new_lease(), other = new_lease();
    for (uint64_t i = 0; i < LEASE_HOLDS_MAX; i++) {
        assert_true(lease_has_capacity(&entry, lease));
        attach(lease, i, i + 1);
    }
    assert_false(lease_has_capacity(&entry, lease));
    assert_true(lease_has_capacity(&entry, other));
    lease_check(rows, &arena);
    attach(lease, 5, 6); /* it hangs there already */
    detach(lease, 0, 1);
    detach(lease, 0, 1);
    assert_true(lease_has_capacity(&entry, lease));
    attach(lease, 0, 1);
    assert_false(lease_has_capacity(&entry, lease));
    lease_check(rows, &arena);
    detach(lease, 0, LEASE_HOLDS_MAX);
    lease_check(rows, &arena);
}

/* They were not counted when they were hung there. */
static void what_hung_there_at_level_1_counts(void **unused)
{
    (void)unused;
    level_begin(rows, 1);
    begin();
    uint64_t lease = new_lease(), small = new_lease();
    attach(small, 0, 100);
    attach(lease, 0, LEASE_HOLDS_MAX + 100);
    assert_true(lease_has_capacity(&entry, lease));
    level_begin(rows, LEVEL_NEWEST);
    begin();
    assert_false(lease_has_capacity(&entry, lease));
    assert_true(lease_has_capacity(&entry, small));
    attach(small, 100, LEASE_HOLDS_MAX);
    assert_false(lease_has_capacity(&entry, small));
    detach(lease, 0, 100);
    assert_false(lease_has_capacity(&entry, lease));
    detach(lease, 100, 101);
    assert_true(lease_has_capacity(&entry, lease));
    lease_check(rows, &arena);
}

/* What is kept for it goes with it. */
static void the_count_ends_with_the_lease(void **unused)
{
    (void)unused;
    size_t before = rows_memory_count(rows);
    uint64_t lease = lease_start(&entry, LEASE_OWN, 10000, SLICE(""), SLICE(""));
    attach(lease, 0, 50);
    assert_true(lease_has_capacity(&entry, lease));
    detach(lease, 0, 50);
    assert_int_equal(rows_memory_count(rows), before);
}

/* Clients may have renewed them where this state knows nothing of. */
static void in_a_new_cluster_they_have_their_full_time(void **unused)
{
    (void)unused;
    struct lease_row row;
    uint64_t silent = new_lease(), other = new_lease();
    lease_silent(&entry, silent, 1000, 0);
    entry_index += 1000;
    begin();
    coord_force_new_cluster(&entry, 999);
    begin();
    assert_true(lease_get(&entry, silent, &row) && !row.left_ms && row.ttl_ms == 10000);
    assert_true(lease_get(&entry, other, &row) && slice_is(row.owner, "me"));
    lease_check(rows, &arena);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_lease_is_full_at_its_limit),
        TEST(what_hung_there_at_level_1_counts),
        TEST(the_count_ends_with_the_lease),
        TEST(in_a_new_cluster_they_have_their_full_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
