// links: storage lib
/* The state in LMDB: rows as lib/coord/store/rows.h promises them, marks and commits. */
#include "tests/unit/store/rows_model.h"
#include "tests/unit/storage/state_test.h"

#include "coord/level.h"
#include "coord/store/stored.h"

#include <pthread.h>

static void rows_are_a_sorted_map(void **state)
{
    struct fixture *f = *state;
    struct slice key, value;
    assert_false(rows_get(f->rows, SLICE("ka"), &value));
    assert_false(rows_delete(f->rows, SLICE("ka")));
    assert_false(rows_seek(f->rows, SLICE("k"), &key, &value));
    assert_false(rows_seek_back(f->rows, SLICE("kz"), &key, &value));
    put(f, "kb", "2");
    put(f, "ka", "1");
    put(f, "kab", "");
    put(f, "kb", "two");
    put(f, "j", "before them");
    put(f, "l", "behind them");
    assert_true(has(f, "ka", "1") && has(f, "kab", "") && has(f, "kb", "two") && !has(f, "kc", ""));
    assert_true(rows_seek(f->rows, SLICE("k"), &key, &value) && slice_is(key, "ka") && slice_is(value, "1"));
    assert_true(rows_seek(f->rows, SLICE("kaa"), &key, &value) && slice_is(key, "kab") && value.size == 0);
    assert_true(rows_seek(f->rows, SLICE("kab"), &key, &value) && slice_is(key, "kab"));
    assert_false(rows_seek(f->rows, SLICE("kb\1"), &key, &value));
    assert_true(rows_seek_back(f->rows, SLICE("kzz"), &key, &value) && slice_is(key, "kb"));
    assert_true(rows_seek_back(f->rows, SLICE("kb"), &key, &value) && slice_is(key, "kab"));
    assert_true(rows_seek_back(f->rows, SLICE("kaa"), &key, &value) && slice_is(key, "ka"));
    assert_false(rows_seek_back(f->rows, SLICE("ka"), &key, &value));
    assert_false(rows_seek_back(f->rows, SLICE("k"), &key, &value));
    assert_true(rows_delete(f->rows, SLICE("kab")));
    assert_false(rows_delete(f->rows, SLICE("kab")));
    assert_int_equal(state_check(f->state), 4);
}

static void keys_and_values_of_every_size(void **state)
{
    struct fixture *f = *state;
    static uint8_t long_key[600], large[2 * 1024 * 1024];
    memset(long_key, 'k', sizeof long_key);
    for (size_t i = 0; i < sizeof large; i++) large[i] = (uint8_t)(i * 31);
    struct slice key, value;
    const size_t sizes[] = {0, 1, 2000, 2023, 4096, 65536, sizeof large};
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        rows_put(f->rows, slice_of(long_key, 511 - i), slice_of(large, sizes[i]));
        assert_true(rows_get(f->rows, slice_of(long_key, 511 - i), &value));
        assert_true(slice_equal(value, slice_of(large, sizes[i])));
    }
    assert_false(rows_seek(f->rows, slice_of(long_key, 600), &key, &value)); /* just behind the longest key */
    assert_true(rows_seek_back(f->rows, slice_of(long_key, 600), &key, &value) && key.size == 511);
    mark(f);
    assert_int_equal(state_commit(f->state), 0);
    reopen(f);
    assert_int_equal(state_check(f->state), sizeof sizes / sizeof *sizes);
    assert_true(rows_get(f->rows, slice_of(long_key, 511 - 6), &value));
    assert_true(slice_equal(value, slice_of(large, sizeof large)));
}

/* The same random life for the rows and for a plain table. */
static void rows_agree_with_a_table(void **state)
{
    struct fixture *f = *state;
    enum { KEYS = 400 };
    static char table[KEYS][64];
    uint64_t random = 99, digest = 0;
    char key[16];
    memset(table, 0, sizeof table);
    for (int i = 0; i < 20000; i++) {
        random = random * 6364136223846793005u + 1442695040888963407u;
        size_t at = (random >> 33) % KEYS;
        snprintf(key, sizeof key, "%c%03zu", "xyz"[at % 3], at);
        struct slice value;
        assert_int_equal(rows_get(f->rows, slice_text(key), &value), table[at][0] != 0);
        if (table[at][0]) {
            assert_true(slice_is(value, table[at]));
            digest -= row_hash(slice_text(key), slice_text(table[at]));
        }
        if (random >> 60 < 6) {
            assert_int_equal(rows_delete(f->rows, slice_text(key)), table[at][0] != 0);
            table[at][0] = 0;
        } else {
            snprintf(table[at], sizeof table[at], "%0*d", 1 + (int)(random >> 40) % 60, i % 7);
            rows_put(f->rows, slice_text(key), slice_text(table[at]));
            digest += row_hash(slice_text(key), slice_text(table[at]));
        }
        assert_true(rows_digest(f->rows) == digest);
        if (i % 1000 != 0) continue;
        mark(f);
        assert_int_equal(state_commit(f->state), 0);
        if (i % 5000 == 0) reopen(f);
        state_check(f->state);
        assert_true(state_mark(f->state).digest == digest);
    }
}

/* The same with all that one can ask of rows, across what is in LMDB and what is not yet there. */
static void rows_are_those_of_a_table(void **state)
{
    struct fixture *f = *state;
    static struct model model;
    model_begin(&model, 7);
    for (int i = 0; i < 12000; i++) {
        model_step(&model, f->rows);
        if (model.in_savepoint || model_draw(&model, 500)) continue;
        model_compare(&model, f->rows);
        mark(f);
        assert_int_equal(state_commit(f->state), 0);
        if (model_draw(&model, 3) == 0) reopen(f);
        state_check(f->state);
    }
}

/* As whoever empties a list does: seek from the same key again and again, and delete what was found. Pages
 * are emptied and joined meanwhile, and now and then something else is done in between. */
static void the_first_goes_again_and_again(void **state)
{
    struct fixture *f = *state;
    enum { ROWS = 4000 };
    static uint8_t filling[900];
    struct slice key, value;
    char name[16];
    uint64_t random = 5;
    for (int i = 0; i < ROWS; i++) {
        random = random * 6364136223846793005u + 1442695040888963407u;
        snprintf(name, sizeof name, "k%05d", i);
        rows_put(f->rows, slice_text(name), slice_of(filling, (random >> 33) % sizeof filling));
    }
    put(f, "l", "behind them");
    mark(f);
    assert_int_equal(state_commit(f->state), 0);
    for (int i = 100; i < ROWS; i++) {
        snprintf(name, sizeof name, "k%05d", i);
        assert_true(rows_seek(f->rows, SLICE("k00100"), &key, &value) && slice_is(key, name));
        if (i % 7 == 0) assert_true(rows_seek(f->rows, SLICE("k00100"), &key, &value) && slice_is(key, name));
        if (i % 11 == 0) assert_true(rows_get(f->rows, SLICE("k00050"), &value));
        if (i % 13 == 0) assert_true(rows_seek(f->rows, SLICE("l"), &key, &value));
        if (i % 17 == 0) put(f, "k00060", name);
        assert_true(rows_delete(f->rows, slice_text(name)));
        if (i % 19 == 0) assert_true(rows_seek_back(f->rows, SLICE("k00100"), &key, &value));
        if (i % 500 == 0) state_check(f->state);
    }
    assert_false(rows_seek(f->rows, SLICE("k00100"), &key, &value));
    assert_int_equal(state_check(f->state), 101);
}

/* Callers write what they have just read. */
static void what_was_read_may_be_written(void **state)
{
    struct fixture *f = *state;
    struct slice key, value;
    char name[16];
    for (int i = 0; i < 300; i++) {
        snprintf(name, sizeof name, "k%03d", i);
        rows_put(f->rows, slice_text(name), SLICE(""));
        rows_put(f->rows, slice_text(name), slice_text("some value that is not short at all"));
    }
    for (int i = 0; i < 299; i++) {
        snprintf(name, sizeof name, "k%03d", i);
        assert_true(rows_seek(f->rows, slice_text(name), &key, &value));
        char longer[600];
        snprintf(longer, sizeof longer, "%.*s%.*s", SLICE_ARGS(value), SLICE_ARGS(value));
        struct slice again = value;
        rows_put(f->rows, key, slice_of(again.data, again.size - 1)); /* own key, own value */
        assert_true(rows_seek(f->rows, slice_text(name), &key, &value));
        assert_true(slice_is(key, name) && value.size == again.size - 1);
        rows_put(f->rows, SLICE("other"), value);
        assert_true(rows_get(f->rows, SLICE("other"), &value) && value.size == again.size - 1);
        rows_put(f->rows, slice_text(name), slice_text(longer));
    }
    assert_true(rows_seek(f->rows, SLICE("k299"), &key, &value));
    assert_true(rows_delete(f->rows, key));
    assert_int_equal(state_check(f->state), 300);
}

static void the_digest_forgets_the_way(void **state)
{
    struct fixture *f = *state;
    assert_true(rows_digest(f->rows) == 0);
    put(f, "a", "1");
    put(f, "b", "2");
    uint64_t digest = rows_digest(f->rows);
    put(f, "b", "2");
    assert_true(rows_digest(f->rows) == digest);
    put(f, "c", "3");
    assert_true(rows_digest(f->rows) != digest);
    rows_delete(f->rows, SLICE("c"));
    assert_true(rows_digest(f->rows) == digest);
    rows_delete(f->rows, SLICE("b"));
    rows_delete(f->rows, SLICE("a"));
    assert_true(rows_digest(f->rows) == 0);
    put(f, "b", "2");
    put(f, "a", "1");
    assert_true(rows_digest(f->rows) == digest);
    put(f, "a", "2");
    put(f, "b", "1");
    assert_true(rows_digest(f->rows) != digest);
}

static void only_what_is_committed_survives(void **state)
{
    struct fixture *f = *state;
    struct state_mark at_start = state_mark(f->state);
    assert_true(at_start.applied == 0 && at_start.term == 0 && at_start.time_ms == 0 && at_start.digest == 0);
    put(f, "a", "1");
    mark(f);
    assert_int_equal(state_commit(f->state), 0);
    struct state_mark committed = state_mark(f->state);
    put(f, "a", "2");
    put(f, "b", "2");
    mark(f);
    assert_true(state_mark(f->state).applied == 2 && state_mark(f->state).digest != committed.digest);
    reopen(f);
    struct state_mark now = state_mark(f->state);
    assert_memory_equal(&now, &committed, sizeof now);
    assert_true(committed.applied == 1 && committed.term == 1 && committed.time_ms == 1001);
    assert_true(has(f, "a", "1") && !has(f, "b", "2"));
}

static void synced_is_the_commit_before_the_last(void **state)
{
    struct fixture *f = *state;
    for (uint64_t i = 1; i <= 5; i++) {
        put(f, "a", i % 2 ? "1" : "2");
        mark(f);
        assert_int_equal(state_synced(f->state).applied, i < 2 ? 0 : i - 2);
        assert_int_equal(state_commit(f->state), 0);
        assert_int_equal(state_synced(f->state).applied, i - 1);
        assert_int_equal(state_commit(f->state), 0); /* nothing new: nothing is made certain by it */
        assert_int_equal(state_synced(f->state).applied, i - 1);
    }
    reopen(f);
    assert_int_equal(state_synced(f->state).applied, 5);
}

static void pages_are_counted_not_rows(void **state)
{
    enum { LEAVES = 20, ROWS = LEAVES * 30, PAGE = 4096 };
    struct fixture *f = *state;
    static const uint8_t bytes[40960];
    size_t weight = file_page() / PAGE;
    char key[20];
    for (int round = 0; round < 8; round++) {
        for (int i = 0; i < ROWS; i++) {
            snprintf(key, sizeof key, "key-%05d", i);
            rows_put(f->rows, slice_text(key), slice_of(bytes, 50 + (size_t)round));
        }
    }
    assert_true(state_dirty(f->state) >= 8 * ROWS);
    assert_in_range(state_pages(f->state), ROWS * 50 / PAGE, 8 * ROWS * 100 / PAGE);
    mark(f);
    assert_int_equal(state_commit(f->state), 0);
    assert_int_equal(state_pages(f->state), 0);
    rows_put(f->rows, SLICE("b"), slice_of(bytes, sizeof bytes));
    assert_in_range(state_pages(f->state), sizeof bytes / PAGE, sizeof bytes / PAGE + 2);
    rows_delete(f->rows, SLICE("key-00000"));
    rows_delete(f->rows, SLICE("key-00599"));
    assert_in_range(state_pages(f->state), sizeof bytes / PAGE + 2 * weight,
                    sizeof bytes / PAGE + 2 * weight + 2);
    size_t before = state_pages(f->state);
    for (int i = 1; i < 10; i++) {
        snprintf(key, sizeof key, "key-%05d", i);
        rows_delete(f->rows, slice_text(key));
    }
    assert_in_range(state_pages(f->state), before, before + 1);
}

static void dirty_counts_work_not_calls(void **state)
{
    struct fixture *f = *state;
    static const uint8_t large[40960];
    assert_int_equal(state_dirty(f->state), 0);
    put(f, "a", "1");
    put(f, "a", "1");
    assert_int_equal(state_dirty(f->state), 1);
    rows_put(f->rows, SLICE("b"), slice_of(large, sizeof large));
    assert_int_equal(state_dirty(f->state), 12);
    rows_delete(f->rows, SLICE("a"));
    rows_delete(f->rows, SLICE("a"));
    assert_int_equal(state_dirty(f->state), 13);
    mark(f);
    assert_int_equal(state_dirty(f->state), 14);
    assert_int_equal(state_commit(f->state), 0);
    assert_int_equal(state_dirty(f->state), 0);
}

/* It is kept beside the rows. */
static void the_level_is_what_its_row_says(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(level_of(f->rows), LEVEL_OLDEST);
    level_begin(f->rows, 2);
    assert_int_equal(level_of(f->rows), 2);
    rows_savepoint(f->rows);
    level_begin(f->rows, 3);
    assert_int_equal(level_of(f->rows), 3);
    rows_savepoint_end(f->rows, false);
    assert_int_equal(level_of(f->rows), 2);
    mark(f);
    assert_int_equal(state_commit(f->state), 0);
    assert_int_equal(level_of(f->rows), 2);
    level_begin(f->rows, LEVEL_OLDEST);
    assert_int_equal(level_of(f->rows), LEVEL_OLDEST);
    reopen(f);
    assert_int_equal(level_of(f->rows), 2);
}

static void *use_and_commit(void *context)
{
    struct fixture *f = context;
    put(f, "from another thread", "1");
    mark(f);
    return state_commit(f->state) ? f : NULL;
}

static void another_thread_may_take_over_after_a_commit(void **state)
{
    struct fixture *f = *state;
    pthread_t thread;
    void *result;
    put(f, "a", "1");
    mark(f);
    assert_int_equal(state_commit(f->state), 0);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(pthread_create(&thread, NULL, use_and_commit, f), 0);
        assert_int_equal(pthread_join(thread, &result), 0);
        assert_null(result);
        assert_true(has(f, "from another thread", "1"));
        assert_int_equal(state_commit(f->state), 0);
    }
}

static void *use(void *context)
{
    put(context, "a", "1");
    return NULL;
}

static void closing_by_another_thread_works(void **state)
{
    struct fixture *f = *state;
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, use, f), 0);
    assert_int_equal(pthread_join(thread, NULL), 0);
    reopen(f);
    assert_false(has(f, "a", "1"));
}

/* LMDB writes to its lock file through a map: without room that would be the end of the process. */
static void a_full_file_system_is_an_error_and_no_signal(void **state)
{
    struct fixture *f = *state;
    char disk[500], dir[600], command[2000], error[500] = "";
    snprintf(disk, sizeof disk, "%s/disk", f->root);
    snprintf(dir, sizeof dir, "%s/state-1", disk);
    snprintf(command, sizeof command, "mkdir %s && mount -t tmpfs -o size=%zu tmpfs %s 2>/dev/null", disk,
             4 * file_page(), disk);
    if (geteuid() != 0 || system(command) != 0) {
        print_message("skipped: this needs root, to mount a small tmpfs\n");
        skip();
    }
    int made = state_create(dir, CLUSTER, NODE, error, sizeof error);
    snprintf(command, sizeof command,
             "rm -rf %s/* && cp %s/data.mdb %s && head -c 1M /dev/zero >%s/hog 2>/dev/null", disk, f->dir,
             disk, disk);
    int filled = system(command);
    struct state *opened = state_open(disk, CLUSTER, NODE, 1 << 30, f->error, sizeof f->error);
    snprintf(command, sizeof command, "umount %s", disk);
    assert_int_equal(system(command), 0);
    assert_int_equal(made, -ENOSPC);
    assert_non_null(strstr(error, "free some space"));
    assert_true(filled != 0 && !opened);
    assert_non_null(strstr(f->error, "free some space"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(rows_are_a_sorted_map, set_up, tear_down),
        cmocka_unit_test_setup_teardown(keys_and_values_of_every_size, set_up, tear_down),
        cmocka_unit_test_setup_teardown(rows_agree_with_a_table, set_up, tear_down),
        cmocka_unit_test_setup_teardown(rows_are_those_of_a_table, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_first_goes_again_and_again, set_up, tear_down),
        cmocka_unit_test_setup_teardown(what_was_read_may_be_written, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_digest_forgets_the_way, set_up, tear_down),
        cmocka_unit_test_setup_teardown(only_what_is_committed_survives, set_up, tear_down),
        cmocka_unit_test_setup_teardown(synced_is_the_commit_before_the_last, set_up, tear_down),
        cmocka_unit_test_setup_teardown(dirty_counts_work_not_calls, set_up, tear_down),
        cmocka_unit_test_setup_teardown(pages_are_counted_not_rows, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_level_is_what_its_row_says, set_up, tear_down),
        cmocka_unit_test_setup_teardown(another_thread_may_take_over_after_a_commit, set_up, tear_down),
        cmocka_unit_test_setup_teardown(closing_by_another_thread_works, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_full_file_system_is_an_error_and_no_signal, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
