// links: storage lib
/* Commits on a disk that is too full for them: the changes are staged, and then applied in pieces. */
#include "storage/state/state_view.h"
#include "tests/unit/storage/state_test.h"
#include "tests/unit/store/rows_model.h"

static void ignore(void *context)
{
    (void)context;
}

static int commit_once(struct fixture *f)
{
    uint64_t took_us;
    state_commit_begin(f->state, ignore, NULL);
    return state_commit_end(f->state, &took_us);
}

/* A view must show the rows of the last commit, in order. */
static void check_view(struct fixture *f)
{
    struct state_view *view = state_view_open(f->state);
    struct slice key, value;
    struct key last = {0};
    uint64_t digest = 0;
    while (state_view_next(view, &key, &value)) {
        assert_true(slice_compare(key_slice(&last), key) < 0);
        last = key_with(key.data[0], slice_skip(key, 1));
        digest += row_hash(key, value);
    }
    state_view_close(view);
    assert_true(digest == state_committed(f->state).digest);
}

/* The keys share a long prefix after a number that differs, as the versions of keys do. */
static struct key long_key(uint64_t number)
{
    struct key key = key_of('v');
    key_number(&key, number / 4);
    while (key.size < 400) key_byte(&key, 'p');
    key_number(&key, number * 0x9e3779b97f4a7c15u);
    return key;
}

static void scattered_deletes_need_little_space(void **state)
{
    enum { ROWS = 12000, DISK_BYTES = 400 * 1024 };
    struct fixture *f = *state;
    for (uint64_t i = 0; i < ROWS; i++) {
        struct key key = long_key(i);
        rows_put(f->rows, key_slice(&key), SLICE("value"));
    }
    mark(f);
    assert_int_equal(state_commit(f->state), 0);
    uint64_t end = state_space(f->state).file_bytes + DISK_BYTES;
    for (uint64_t i = 0; i < ROWS; i++) {
        struct key key = long_key(i);
        if (i % 5) rows_delete(f->rows, key_slice(&key));
    }
    mark(f);
    for (int failures = 0; state_dirty(f->state);) {
        faults.free_bytes = (int64_t)(end - state_space(f->state).file_bytes);
        assert_true(faults.free_bytes >= 0);
        failures += commit_once(f) != 0;
        assert_true(failures <= 1);
    }
    assert_true(state_space(f->state).free_bytes > end / 10);
    reopen(f);
    assert_true(f->applied == 2 && state_check(f->state) == ROWS / 5);
}

static void new_data_leaves_space_for_deletes(void **state)
{
    enum { DISK_BYTES = 6 * 1024 * 1024 };
    static const uint8_t value[100000];
    struct fixture *f = *state;
    uint64_t count = 0;
    for (int failures = 0; failures < 4; failures += commit_once(f) != 0) {
        struct key key = long_key(count++);
        rows_put(f->rows, key_slice(&key), slice_of(value, sizeof value));
        mark(f);
        faults.free_bytes = (int64_t)(DISK_BYTES - state_space(f->state).file_bytes);
    }
    assert_in_range(state_space(f->state).file_bytes, DISK_BYTES / 2, DISK_BYTES - 1024 * 1024);
    for (uint64_t i = 0; i < 20; i++) {
        struct key key = long_key(i);
        rows_delete(f->rows, key_slice(&key));
    }
    mark(f);
    for (int attempts = 0; state_commit(f->state); attempts++) assert_true(attempts < 2);
    assert_int_equal(state_check(f->state), count - 20);
}

/* The free space changes at random, so pieces succeed and fail, and restarts find them at every stage. */
static void rows_are_those_of_a_table_while_changes_are_staged(void **state)
{
    struct fixture *f = *state;
    static struct model model;
    int restarts = 0, stalls = 0;
    model_begin(&model, 5);
    for (int round = 0; round < 400; round++) {
        uint64_t took_us, steps = model_draw(&model, 2) ? model_draw(&model, 150) : 0;
        bool was_staged = state_is_staged(f->state);
        faults.free_bytes = model_draw(&model, 12) ? (int64_t)model_draw(&model, 100000) : -1;
        mark(f);
        state_commit_begin(f->state, ignore, NULL);
        for (bool changes = steps; steps || (changes && model.in_savepoint); steps -= steps > 0)
            model_step(&model, f->rows);
        stalls += state_commit_end(f->state, &took_us) && was_staged;
        check_view(f);
        if (state_is_staged(f->state) && state_committed(f->state).digest == rows_digest(f->rows)) {
            reopen(f);
            restarts++;
        }
        if (round % 4 == 0) model_compare(&model, f->rows);
    }
    assert_true(restarts > 5 &&
                stalls > (file_page() > 4096 ? 0 : 5)); /* Large free pages give more space. */
    faults_clear();
    assert_int_equal(state_commit(f->state), 0);
    reopen(f);
    assert_false(state_is_staged(f->state));
    model_compare(&model, f->rows);
    state_check(f->state);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(scattered_deletes_need_little_space, set_up, tear_down),
        cmocka_unit_test_setup_teardown(new_data_leaves_space_for_deletes, set_up, tear_down),
        cmocka_unit_test_setup_teardown(rows_are_those_of_a_table_while_changes_are_staged, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
