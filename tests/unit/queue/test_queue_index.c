// links: api lib support
/* Compares a task index with an array, while the rows of level 5 are gradually mixed with blocks. */
#include "coord/primitive/queue/rows/queue_index.h"
#include "tests/support/rows_memory.h"
#include "tests/unit/cmocka_all.h"

enum { IDS = 300, ENTRIES = 2 * IDS, HEAD = 3 };

static struct key entry_of(const char *queue, int position)
{
    struct key key = key_named(KEY_READY, slice_text(queue));
    key_number(&key, (uint64_t)(position / IDS));
    key_number(&key, (uint64_t)(position % IDS));
    return key;
}

static void expect_scans(struct rows *rows, const bool *model, int start)
{
    struct key from = entry_of("q", start), back = from;
    uint64_t id;
    for (int i = start; i < ENTRIES; i++)
        if (model[i]) assert_true(task_index_next(rows, &from, HEAD, &id) && id == (uint64_t)(i % IDS));
    assert_false(task_index_next(rows, &from, HEAD, &id));
    for (int i = start; i--;) {
        if (!model[i]) continue;
        struct key expected = entry_of("q", i);
        assert_true(task_index_previous(rows, &back, HEAD) &&
                    slice_equal(key_slice(&back), key_slice(&expected)));
    }
    assert_false(task_index_previous(rows, &back, HEAD));
}

static void compare(int steps)
{
    struct apply apply = {.rows = rows_memory_new(), .level = 5};
    struct key before = entry_of("p", 1), after = entry_of("r", 1);
    bool model[ENTRIES] = {0};
    uint64_t count = 2, seed = (uint64_t)steps;
    task_index_add(&apply, key_slice(&before));
    task_index_add(&apply, key_slice(&after));
    for (int step = 0; step < steps; step++) {
        seed = seed * 6364136223846793005u + 1442695040888963407u;
        int position = (int)((seed >> 33) % ENTRIES);
        struct key entry = entry_of("q", position);
        if (step == steps / 3) {
            assert_int_equal(rows_count(apply.rows, key_of(KEY_READY)), count);
            apply.level = 6;
        }
        assert_int_equal(task_index_has(apply.rows, key_slice(&entry)), model[position]);
        assert_int_equal(task_index_remove(apply.rows, key_slice(&entry)), model[position]);
        model[position] = !model[position];
        if (model[position]) task_index_add(&apply, key_slice(&entry));
        count = model[position] ? count + 1 : count - 1;
        expect_scans(apply.rows, model, position);
    }
    assert_int_equal(task_index_count(apply.rows, KEY_READY), count);
    assert_true(rows_count(apply.rows, key_of(KEY_READY)) < count);
    rows_memory_free(apply.rows);
}

static void both_forms_are_one_ordered_set(void **state)
{
    (void)state;
    for (int steps = 30; steps < 1000; steps *= 2) compare(steps);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(both_forms_are_one_ordered_set)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
