// links: api lib support
/* Following the versions of a key does not read their values. */
#include "coord/primitive/kv/kv.h"
#include "tests/support/rows_memory.h"
#include "tests/unit/cmocka_all.h"

static const uint8_t value[100000];

/* Writes 20 versions from the index `first` on, and finds each again. Returns the bytes that this has read. */
static size_t write_and_find(uint64_t first, uint64_t lease, struct kv_version newest)
{
    struct rows *rows = rows_memory_begun();
    struct arena arena = {0};
    struct apply apply;
    struct kv_version found;
    size_t before = rows_memory_bytes_read;
    for (uint64_t i = 0; i < 20; i++) {
        struct kv_version old = newest;
        apply_begin(&apply, rows, &arena, first + i, 1, 1);
        kv_write(&apply, SLICE("k"), old.version ? &old : NULL, slice_of(value, sizeof value - i), lease,
                 &newest);
    }
    for (uint64_t i = 0; i < 20; i++) {
        assert_true(kv_at(&apply, SLICE("k"), first + i, &found));
        assert_true(found.revision == first + i && found.size == sizeof value - i && found.lease == lease);
        assert_true(kv_facts_of(&apply, SLICE("k"), first + 19, &found) &&
                    found.jump_height == newest.jump_height);
    }
    arena_free(&arena);
    rows_memory_free(rows);
    return rows_memory_bytes_read - before;
}

static void no_value_is_read(void **state)
{
    (void)state;
    /* The store itself seeks the last version after each put, for which the store in memory counts the whole value. */
    assert_in_range(write_and_find(1, 0, (struct kv_version){0}), 1, 21 * sizeof value);
}

static void facts_may_be_longer_than_the_head(void **state)
{
    const uint64_t big = (uint64_t)1 << 52;
    (void)state;
    for (uint64_t lease = 1; lease < big; lease <<= 7)
        write_and_find(big + 1, lease,
                       (struct kv_version){.revision = big,
                                           .create_revision = big,
                                           .create_space_revision = big,
                                           .version = big,
                                           .height = big});
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(no_value_is_read),
                                       cmocka_unit_test(facts_may_be_longer_than_the_head)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
