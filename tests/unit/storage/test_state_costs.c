// links: storage lib lmdb
/* The space that appended rows take, and the work of scans and of compression. Reopening a state verifies its digest. */
#include "coord/level.h"
#include "storage/state/state_internal.h"
#include "storage/state/state_view.h"
#include "tests/unit/storage/state_test.h"

#include <sys/mman.h>
#include <sys/syscall.h>

static uint64_t seed = 1;
static uint8_t noise[100000];
static size_t prefetches;

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): the C library's names are reserved
int madvise(void *address, size_t size, int advice)
{
    if (advice == MADV_WILLNEED) prefetches++;
    return (int)syscall(SYS_madvise, address, size, advice);
}

static size_t draw(size_t below)
{
    seed = seed * 6364136223846793005u + 1442695040888963407u;
    return (seed >> 33) % below;
}

/* Every 50th number shares its slot with the next one, if `has_long_keys` is set. */
static struct slice key_at(size_t number, bool has_long_keys)
{
    static char key[700];
    int size = has_long_keys && number % 50 < 2
                   ? snprintf(key, sizeof key, "%c%08zu%0600zu", PACKED_KIND, number - number % 50, number)
                   : snprintf(key, sizeof key, "%c%08zu", PACKED_KIND, number);
    return slice_of(key, (size_t)size);
}

static void put_run(struct fixture *f, size_t first, size_t count, struct slice value)
{
    for (size_t i = 0; i < count; i++) rows_put(f->rows, key_at(first + i, false), value);
}

static void commit(struct fixture *f)
{
    mark(f);
    assert_int_equal(state_commit(f->state), 0);
}

static void runs_in_the_middle_of_the_tree_fill_their_pages(void **state)
{
    enum { RUNS = 3, ROWS = 5000, STEP = 500, ROWS_PER_PAGE = 32 };
    struct fixture *f = *state;
    rows_put(f->rows, SLICE("~a later kind"), slice_of(noise, 5000));
    commit(f);
    for (size_t first = 0; first < ROWS; first += STEP) {
        for (size_t run = 0; run < RUNS; run++) put_run(f, run * ROWS + first, STEP, slice_of(noise, 100));
        commit(f);
    }
    reopen(f);
    assert_in_range(f->state->stored.file->tables[TABLE_ROWS].leaves, 1, RUNS * ROWS / ROWS_PER_PAGE * 5 / 4);
}

static void change_run(struct fixture *f)
{
    bool deletes = !draw(3);
    for (size_t number = draw(3000), end = number + draw(deletes ? 600 : 150); number < end; number++) {
        if (deletes == (draw(20) != 0))
            rows_delete(f->rows, key_at(number, true));
        else
            rows_put(f->rows, key_at(number, true),
                     slice_of(noise + draw(1000), draw(draw(30) ? 300 : 9000)));
    }
}

static void runs_among_other_changes_lose_no_row(void **state)
{
    struct fixture *f = *state;
    for (size_t round = 0; round < 120; round++) {
        if (round == 60) level_begin(f->rows, PACKED_VALUES_LEVEL);
        for (size_t runs = 1 + draw(8); runs; runs--) change_run(f);
        commit(f);
        reopen(f);
    }
}

static void a_scan_prefetches_many_values_with_one_call(void **state)
{
    struct fixture *f = *state;
    struct slice key, value;
    level_begin(f->rows, PACKED_VALUES_LEVEL);
    put_run(f, 0, 2000, slice_of(noise, 5000));
    commit(f);
    prefetches = 0;
    struct state_view *view = state_view_open(f->state);
    while (state_view_next(view, &key, &value)) continue;
    state_view_close(view);
    assert_in_range(prefetches, 1, 200);
}

static void compression_pauses_during_incompressible_values_and_resumes(void **state)
{
    static const uint8_t zeros[5000];
    struct fixture *f = *state;
    level_begin(f->rows, PACKED_VALUES_LEVEL);
    put_run(f, 0, 100, slice_of(noise, sizeof zeros));
    put_run(f, 100, 100, slice_of(zeros, sizeof zeros));
    commit(f);
    assert_in_range(state_space(f->state).saved_bytes / sizeof zeros, 80, 95);
}

int main(void)
{
    for (size_t i = 0; i < sizeof noise; i++) noise[i] = (uint8_t)draw(256);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(runs_in_the_middle_of_the_tree_fill_their_pages, set_up, tear_down),
        cmocka_unit_test_setup_teardown(runs_among_other_changes_lose_no_row, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_scan_prefetches_many_values_with_one_call, set_up, tear_down),
        cmocka_unit_test_setup_teardown(compression_pauses_during_incompressible_values_and_resumes, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
