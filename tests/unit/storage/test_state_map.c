// links: storage lib
/* Growth of LMDB's memory map. */
#include "storage/state/state_view.h"
#include "tests/unit/storage/state_test.h"

enum { MIB = 1024 * 1024, MAP_BYTES = 4 * MIB, ROW_BYTES = 64 * 1024 - 100 };

static void open_with_map(struct fixture *f, size_t map_bytes)
{
    close_state(f);
    f->state = state_open(f->dir, CLUSTER, NODE, map_bytes, f->error, sizeof f->error);
    assert_non_null(f->state);
    f->rows = state_rows(f->state);
}

/* Each row is one entry and one commit. */
static void add_row(struct fixture *f, int row)
{
    static const uint8_t value[ROW_BYTES];
    char key[16];
    snprintf(key, sizeof key, "k%04d", row);
    rows_put(f->rows, slice_text(key), slice_of(value, sizeof value));
    mark(f);
    assert_int_equal(state_commit(f->state), 0);
}

static void the_map_stays_twice_as_large_as_the_file(void **state)
{
    struct fixture *f = *state;
    open_with_map(f, MAP_BYTES);
    for (int row = 0; row < 80; row++) {
        add_row(f, row);
        struct state_space space = state_space(f->state);
        assert_true(space.map_bytes >= 2 * space.file_bytes && !space.map_full);
    }
    assert_int_equal(state_space(f->state).map_bytes, 4 * MAP_BYTES);
    assert_int_equal(state_check(f->state), 80);
}

static void a_file_that_has_filled_its_map_opens_with_space(void **state)
{
    struct fixture *f = *state;
    for (int row = 0; row < 64; row++) add_row(f, row);
    open_with_map(f, MAP_BYTES);
    assert_false(state_space(f->state).map_full);
    add_row(f, 64);
    assert_int_equal(state_check(f->state), 65);
}

static void an_open_view_postpones_growth(void **state)
{
    struct fixture *f = *state;
    struct slice key, value;
    open_with_map(f, MAP_BYTES);
    put(f, "a", "before");
    assert_int_equal(state_commit(f->state), 0);
    struct state_view *view = state_view_open(f->state);
    for (int row = 0; !state_space(f->state).map_full; row++) add_row(f, row);
    assert_int_equal(state_space(f->state).map_bytes, MAP_BYTES);
    assert_true(state_view_next(view, &key, &value) && slice_is(value, "before"));
    state_view_close(view);
    assert_int_equal(state_commit(f->state), 0);
    assert_int_equal(state_space(f->state).map_bytes, 2 * MAP_BYTES);
    assert_false(state_space(f->state).map_full);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_map_stays_twice_as_large_as_the_file, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_file_that_has_filled_its_map_opens_with_space, set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_open_view_postpones_growth, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
