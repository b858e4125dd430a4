// links: lib support
/* Rows that hold back what was put are the rows that a plain table has, whatever is stored of them. */
#include "coord/store/key.h"
#include "tests/support/rows_memory.h"
#include "tests/unit/store/rows_model.h"

static void rows_are_those_of_a_table(void **state)
{
    static const size_t held_max[] = {0, 300, 5000, 1 << 20};
    static struct model model;
    (void)state;
    for (uint64_t seed = 1; seed <= 40; seed++) {
        struct rows *memory = rows_memory_new(), *rows = rows_new(rows_stored(memory), 0, held_max[seed % 4]);
        model_begin(&model, seed);
        for (int i = 0; i < 1500; i++) {
            model_step(&model, rows);
            if (model_draw(&model, 200) == 0) rows_flush(rows);
            if (model_draw(&model, 50) == 0) rows_flush_some(rows, model_draw(&model, 40));
            if (i % 300 == 0) model_compare(&model, rows);
        }
        model_compare(&model, rows);
        rows_free(rows);
        rows_memory_free(memory);
    }
}

static size_t count_stored(struct rows *rows)
{
    struct key from = {.size = 0};
    struct slice key, value;
    size_t count = 0;
    for (; stored_seek(rows_stored(rows), key_slice(&from), &key, &value); count++) from = key_after(key);
    return count;
}

/* A lock and its lease come and go; what stays is stored when there is enough of it, or somebody wants it. */
static void what_is_soon_gone_is_never_stored(void **state)
{
    struct rows *memory = rows_memory_new(), *rows = rows_new(rows_stored(memory), 0, 100000);
    struct slice value;
    (void)state;
    for (int i = 0; i < 100; i++) {
        assert_true(rows_put(rows, SLICE("lease"), SLICE("of somebody")));
        assert_true(rows_delete(rows, SLICE("lease")));
        assert_false(rows_get(rows, SLICE("lease"), &value));
    }
    rows_put(rows, SLICE("a"), SLICE("1"));
    assert_int_equal(count_stored(rows), 0);
    assert_int_equal(rows_changes(rows), 201);
    rows_flush(rows);
    assert_int_equal(count_stored(rows), 1);
    assert_int_equal(rows_buffered(rows), 0);
    static uint8_t large[100001];
    rows_put(rows, SLICE("b"), slice_of(large, sizeof large));
    assert_int_equal(count_stored(rows), 2);
    rows_put(rows, SLICE("c"), SLICE("3"));
    rows_delete(rows, SLICE("a"));
    rows_free(rows);
    assert_int_equal(count_stored(memory), 1); /* b: what was held back is lost, what was deleted is gone */
    rows_memory_free(memory);
}

/* The key that a seek gave is gone with the row: sanitizers see who reads it then. */
static void a_row_is_deleted_by_its_own_key(void **state)
{
    struct rows *rows = rows_memory_begun();
    struct slice key, value;
    (void)state;
    rows_memory_copies = true;
    rows_put(rows, SLICE("t1"), SLICE("first"));
    rows_put(rows, SLICE("t2"), SLICE("last"));
    while (rows_seek(rows, SLICE("t"), &key, &value)) assert_true(rows_delete(rows, key));
    assert_int_equal(rows_memory_count(rows), 0);
    rows_memory_copies = false;
    rows_memory_free(rows);
}

/* The first ones go first; what is in memory is given back when there is nothing left. */
static void some_are_stored_after_others(void **state)
{
    struct rows *memory = rows_memory_new(), *rows = rows_new(rows_stored(memory), 0, 100000);
    struct slice value;
    (void)state;
    for (const char *key = "0123456789"; *key; key++) rows_put(rows, slice_of(key, 1), SLICE("old"));
    size_t held = rows_buffered(rows);
    rows_flush_some(rows, 4);
    assert_int_equal(count_stored(rows), 4);
    assert_int_equal(rows_buffered(rows), held);
    rows_put(rows, SLICE("3"), SLICE("new"));
    assert_true(rows_get(rows, SLICE("3"), &value) && slice_is(value, "new"));
    rows_flush_some(rows, 8);
    assert_int_equal(count_stored(rows), 10);
    assert_int_equal(rows_buffered(rows), 0);
    assert_true(rows_get(rows, SLICE("3"), &value) && slice_is(value, "new"));
    rows_free(rows);
    rows_memory_free(memory);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rows_are_those_of_a_table),
        cmocka_unit_test(what_is_soon_gone_is_never_stored),
        cmocka_unit_test(a_row_is_deleted_by_its_own_key),
        cmocka_unit_test(some_are_stored_after_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
