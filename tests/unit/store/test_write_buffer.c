// links: lib support
/* Rows that hold back what was put are the rows that a plain table has, whatever is stored of them. */
#include "coord/store/key.h"
#include "tests/support/rows_memory.h"
#include "tests/unit/store/rows_model.h"

#include <stdio.h>

static void store_frozen(struct rows *rows)
{
    rows_store_frozen(rows);
    rows_drop_frozen(rows);
}

static void rows_are_those_of_a_table(void **state)
{
    static const size_t held_max[] = {0, 5000, SIZE_MAX, SIZE_MAX};
    static struct model model;
    (void)state;
    for (uint64_t seed = 1; seed <= 40; seed++) {
        struct rows *memory = rows_memory_new(), *rows = rows_new(rows_stored(memory), 0, held_max[seed % 4]);
        model_begin(&model, seed);
        for (int i = 0; i < 1500; i++) {
            model_step(&model, rows);
            if (model_draw(&model, 100) == 0) rows_freeze(rows);
            if (model_draw(&model, 150) == 0) store_frozen(rows);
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
    assert_int_equal(count_stored(memory), 2); /* The buffered put and the buffered delete are lost. */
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

static void only_frozen_changes_are_stored(void **state)
{
    struct rows *memory = rows_memory_new(), *rows = rows_new(rows_stored(memory), 0, SIZE_MAX);
    struct slice value;
    (void)state;
    for (const char *key = "0123456789"; *key; key++) rows_put(rows, slice_of(key, 1), SLICE("old"));
    rows_freeze(rows);
    assert_int_equal(rows_buffered(rows), 0);
    rows_put(rows, SLICE("3"), SLICE("new"));
    rows_delete(rows, SLICE("4"));
    store_frozen(rows);
    assert_int_equal(count_stored(rows), 10);
    assert_true(stored_get(rows_stored(rows), SLICE("3"), &value) && slice_is(value, "old"));
    assert_true(rows_get(rows, SLICE("3"), &value) && slice_is(value, "new"));
    assert_false(rows_get(rows, SLICE("4"), &value));
    rows_free(rows);
    rows_memory_free(memory);
}

/* Three queues are emptied in turns, from the front or from the back, by seeks from the same keys. If each
 * seek passed the tombstones one by one, the number of seeks in the backing store would be quadratic. */
static void seeks_do_not_pass_a_tombstone_again_and_again(void **state)
{
    enum { QUEUES = 3, ROWS = 3000, SEEKS_PER_ROW = 8 };
    (void)state;
    for (int backward = 0; backward < 2; backward++) {
        struct rows *memory = rows_memory_new(), *rows = rows_new(rows_stored(memory), 0, SIZE_MAX);
        struct slice key, value;
        char name[16];
        for (int i = 0; i < ROWS; i++) {
            snprintf(name, sizeof name, "t%d%05d", i % QUEUES, i);
            rows_put(rows, slice_text(name), SLICE(""));
        }
        rows_flush(rows);
        size_t before = rows_memory_seeks;
        for (int i = 0; i < ROWS; i++) {
            int row = backward ? ROWS - 1 - i : i;
            snprintf(name, sizeof name, "t%d", row % QUEUES + backward);
            assert_true((backward ? rows_seek_back : rows_seek)(rows, slice_text(name), &key, &value));
            snprintf(name, sizeof name, "t%d%05d", row % QUEUES, row);
            assert_true(slice_is(key, name) && rows_delete(rows, key));
            if (i == ROWS / 2) rows_freeze(rows);
        }
        assert_in_range(rows_memory_seeks - before, ROWS, SEEKS_PER_ROW * ROWS);
        rows_free(rows);
        rows_memory_free(memory);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rows_are_those_of_a_table),
        cmocka_unit_test(what_is_soon_gone_is_never_stored),
        cmocka_unit_test(a_row_is_deleted_by_its_own_key),
        cmocka_unit_test(only_frozen_changes_are_stored),
        cmocka_unit_test(seeks_do_not_pass_a_tombstone_again_and_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
