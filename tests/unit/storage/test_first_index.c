// links: storage lib
/* The index at which a new cluster begins. test_datadir_node.c checks the log and the state that begin there. */
#include "storage/first_index.h"

#include "coord/lease/lease.h"
#include "tests/unit/cmocka_all.h"

#define YEAR_MS UINT64_C(31556952000)

static void the_index_rises_with_every_millisecond(void **state)
{
    (void)state;
    for (uint64_t time_ms = NEW_CLUSTER_EPOCH_MS; time_ms < NEW_CLUSTER_SLOWER_MS; time_ms += YEAR_MS)
        assert_int_equal(first_index_at(time_ms + 1) - first_index_at(time_ms), NEW_CLUSTER_PER_MS);
    uint64_t turn = first_index_at(NEW_CLUSTER_SLOWER_MS);
    assert_int_equal(turn - first_index_at(NEW_CLUSTER_SLOWER_MS - 1), NEW_CLUSTER_PER_MS);
    assert_int_equal(first_index_at(NEW_CLUSTER_SLOWER_MS + 1) - turn, 1);
    /* Every version must derive the same index, or its cluster could begin below an earlier one. */
    assert_int_equal(first_index_at(UINT64_C(1800000000000)), UINT64_C(1048780800000));
}

static void only_a_clock_from_2026_to_2114_is_valid(void **state)
{
    (void)state;
    const uint64_t wrong_ms[] = {0, NEW_CLUSTER_EPOCH_MS, (2116 - 1970) * YEAR_MS, INT64_MAX};
    const uint64_t right_ms[] = {NEW_CLUSTER_EPOCH_MS + 1, (2114 - 1970) * YEAR_MS};
    for (size_t i = 0; i < sizeof wrong_ms / sizeof *wrong_ms; i++)
        assert_false(first_index_is_valid(first_index_at(wrong_ms[i])));
    for (size_t i = 0; i < sizeof right_ms / sizeof *right_ms; i++) {
        uint64_t index = first_index_at(right_ms[i]);
        assert_true(first_index_is_valid(index));
        assert_int_equal(index << LEASE_ENTRY_BITS >> LEASE_ENTRY_BITS, index);
    }
}

static void a_time_is_shown_in_utc(void **state)
{
    (void)state;
    char text[FIRST_INDEX_TIME_SIZE];
    first_index_format_time(NEW_CLUSTER_EPOCH_MS - 1, text);
    assert_string_equal(text, "2025-12-31T23:59:59Z");
    first_index_format_time(NEW_CLUSTER_SLOWER_MS, text);
    assert_string_equal(text, "2040-01-01T00:00:00Z");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_index_rises_with_every_millisecond),
        cmocka_unit_test(only_a_clock_from_2026_to_2114_is_valid),
        cmocka_unit_test(a_time_is_shown_in_utc),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
