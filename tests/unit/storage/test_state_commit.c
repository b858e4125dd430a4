// links: storage lib
/* Commits on the background thread, while the rows remain in use. */
#include "storage/state/state_view.h"
#include "tests/unit/storage/state_test.h"
#include "tests/unit/store/rows_model.h"

#include <semaphore.h>

static sem_t ended, flushing, may_flush;

static void wait_for(sem_t *semaphore)
{
    while (sem_wait(semaphore)) assert_int_equal(errno, EINTR);
}

static void post(void *semaphore)
{
    sem_post(semaphore);
}

static void pause_flush(void)
{
    sem_post(&flushing);
    wait_for(&may_flush);
}

static void begin(struct fixture *f)
{
    state_commit_begin(f->state, post, &ended);
    assert_true(state_committing(f->state));
}

static int end(struct fixture *f)
{
    uint64_t took_us;
    int error = state_commit_end(f->state, &took_us);
    wait_for(&ended);
    return error;
}

static void rows_change_while_the_disk_hangs(void **state)
{
    struct fixture *f = *state;
    put(f, "a", "stored");
    put(f, "b", "stored");
    mark(f);
    assert_int_equal(state_commit(f->state), 0);
    rows_delete(f->rows, SLICE("a"));
    put(f, "c", "frozen");
    mark(f);
    struct state_mark frozen = state_mark(f->state);
    faults.before_sync = pause_flush;
    begin(f);
    wait_for(&flushing);
    assert_true(!has(f, "a", "stored") && has(f, "b", "stored") && has(f, "c", "frozen"));
    put(f, "a", "active");
    rows_delete(f->rows, SLICE("c"));
    mark(f);
    assert_int_equal(state_check(f->state), 2);
    assert_false(state_commit_is_done(f->state));
    assert_int_equal(state_committed(f->state).applied, 1);
    assert_int_equal(state_dirty(f->state), 6);
    sem_post(&may_flush);
    assert_int_equal(end(f), 0);
    faults_clear();
    assert_int_equal(state_dirty(f->state), 3);
    assert_int_equal(state_committed(f->state).applied, 2);
    assert_int_equal(state_synced(f->state).applied, 1);
    assert_true(has(f, "a", "active") && !has(f, "c", "frozen"));
    reopen(f);
    struct state_mark found = state_mark(f->state);
    assert_memory_equal(&found, &frozen, sizeof found);
    assert_true(state_check(f->state) == 2 && has(f, "b", "stored") && has(f, "c", "frozen"));
}

/* LMDB has the new commit before state_commit_end is called, and reads must not mix it with the frozen rows. */
static void a_commit_takes_effect_when_it_is_ended(void **state)
{
    struct fixture *f = *state;
    struct slice key, value;
    uint64_t took_us;
    put(f, "k1", "1");
    mark(f);
    begin(f);
    wait_for(&ended);
    assert_true(state_commit_is_done(f->state));
    assert_int_equal(state_committed(f->state).applied, 0);
    assert_true(rows_delete(f->rows, SLICE("k1")));
    assert_false(rows_seek(f->rows, SLICE("k"), &key, &value));
    assert_int_equal(state_commit_end(f->state, &took_us), 0);
    assert_false(rows_seek(f->rows, SLICE("k"), &key, &value));
    struct state_view *view = state_view_open(f->state);
    assert_true(state_view_next(view, &key, &value) && slice_is(key, "k1"));
    state_view_close(view);
}

static void fill_disk(void)
{
    faults.write = (struct fault){.countdown = 1, .error = ENOSPC};
    faults.allocate = (struct fault){.countdown = 1, .error = ENOSPC};
}

static void fail_commit(struct fixture *f)
{
    fill_disk();
    begin(f);
    assert_int_equal(end(f), -ENOSPC);
    faults_clear();
}

static void the_first_retry_is_no_larger_and_later_ones_include_deletes(void **state)
{
    struct fixture *f = *state;
    static uint8_t large[256 * FILE_PAGE_MAX];
    put(f, "a", "1");
    mark(f);
    fail_commit(f);
    rows_put(f->rows, SLICE("large"), slice_of(large, 256 * file_page()));
    mark(f);
    begin(f);
    assert_int_equal(end(f), 0);
    assert_int_equal(state_committed(f->state).applied, 1);
    fail_commit(f);
    fail_commit(f);
    assert_true(rows_delete(f->rows, SLICE("large")));
    mark(f);
    begin(f);
    assert_int_equal(end(f), 0);
    assert_int_equal(state_committed(f->state).applied, 3);
    assert_true(state_space(f->state).file_bytes < 64 * file_page());
    assert_int_equal(state_check(f->state), 1);
}

/* Another thread may remove a file just after the commit has failed. */
static void a_disk_that_was_full_before_the_commit_is_not_a_broken_one(void **state)
{
    struct fixture *f = *state;
    put(f, "a", "1");
    faults.write = (struct fault){.countdown = 1, .error = ENOSPC};
    faults.free_bytes = 0;
    assert_int_equal(state_commit(f->state), -ENOSPC);
}

static void an_exhausted_quota_is_a_full_disk(void **state)
{
    struct fixture *f = *state;
    put(f, "a", "1");
    faults.write = faults.allocate = (struct fault){.countdown = 1, .error = EDQUOT};
    assert_int_equal(state_commit(f->state), -ENOSPC);
    faults_clear();
    assert_int_equal(state_commit(f->state), 0);
}

static void closing_waits_for_the_commit(void **state)
{
    struct fixture *f = *state;
    put(f, "a", "1");
    mark(f);
    begin(f);
    put(f, "b", "1");
    mark(f);
    reopen(f);
    wait_for(&ended);
    assert_true(f->applied == 1 && has(f, "a", "1") && !has(f, "b", "1"));
}

static void the_map_grows_between_background_commits(void **state)
{
    enum { MAP_BYTES = 2 * 1024 * 1024, ROWS = 60 };
    struct fixture *f = *state;
    static const uint8_t large[60000];
    char key[16];
    close_state(f);
    f->state = state_open(f->dir, CLUSTER, NODE, MAP_BYTES, f->error, sizeof f->error);
    f->rows = state_rows(f->state);
    for (int row = 0; row < ROWS; row++) {
        snprintf(key, sizeof key, "k%02d", row);
        rows_put(f->rows, slice_text(key), slice_of(large, sizeof large));
        mark(f);
        if (row) assert_int_equal(end(f), 0);
        begin(f);
        assert_int_equal(state_check(f->state), row + 1);
    }
    assert_int_equal(end(f), 0);
    assert_true(state_space(f->state).map_bytes >= 4 * (size_t)MAP_BYTES);
}

/* Random operations run concurrently with commits, a third of which find the disk full. */
static void rows_are_those_of_a_table_during_commits(void **state)
{
    struct fixture *f = *state;
    static struct model model;
    model_begin(&model, 11);
    for (int round = 0; round < 60; round++) {
        bool full = model_draw(&model, 3) == 0;
        mark(f);
        if (full) fill_disk();
        begin(f);
        for (uint64_t steps = model_draw(&model, 200); steps || model.in_savepoint; steps -= steps > 0)
            model_step(&model, f->rows);
        assert_int_equal(end(f), full ? -ENOSPC : 0);
        faults_clear();
        model_compare(&model, f->rows);
    }
    assert_int_equal(state_commit(f->state), 0);
    reopen(f);
    model_compare(&model, f->rows);
    state_check(f->state);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(rows_change_while_the_disk_hangs, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_commit_takes_effect_when_it_is_ended, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_first_retry_is_no_larger_and_later_ones_include_deletes, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_disk_that_was_full_before_the_commit_is_not_a_broken_one, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(an_exhausted_quota_is_a_full_disk, set_up, tear_down),
        cmocka_unit_test_setup_teardown(closing_waits_for_the_commit, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_map_grows_between_background_commits, set_up, tear_down),
        cmocka_unit_test_setup_teardown(rows_are_those_of_a_table_during_commits, set_up, tear_down),
    };
    if (sem_init(&ended, 0, 0) || sem_init(&flushing, 0, 0) || sem_init(&may_flush, 0, 0)) return 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
