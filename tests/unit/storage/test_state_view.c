// links: storage lib
/* A view on another thread. The full tier also runs this under TSan. */
#include "storage/state/state_view.h"
#include "tests/unit/storage/state_test.h"

#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>

enum { ROWS = 2000, COMMITS = 5 };

struct scan {
    struct state_view *view;
    size_t old_rows;
    atomic_bool closed; /* It is relaxed, so that only the storage layer orders the two threads. */
};

static void *scan_and_close(void *context)
{
    struct scan *scan = context;
    for (struct slice key, value; state_view_next(scan->view, &key, &value);)
        scan->old_rows += slice_is(value, "version 0");
    state_view_close(scan->view);
    atomic_store_explicit(&scan->closed, true, memory_order_relaxed);
    return NULL;
}

static void write_version(struct fixture *f, int version)
{
    char key[32], value[32];
    snprintf(value, sizeof value, "version %d", version);
    for (int row = 0; row < ROWS; row++) {
        snprintf(key, sizeof key, "row %d", row);
        put(f, key, value);
    }
    mark(f);
    assert_int_equal(state_commit(f->state), 0);
}

static void pages_are_reused_once_another_thread_has_closed_their_view(void **state)
{
    struct fixture *f = *state;
    pthread_t thread;
    write_version(f, 0);
    struct scan scan = {.view = state_view_open(f->state)};
    for (int version = 1; version <= COMMITS; version++) write_version(f, version);
    uint64_t file_bytes = state_space(f->state).file_bytes;

    assert_int_equal(pthread_create(&thread, NULL, scan_and_close, &scan), 0);
    while (!atomic_load_explicit(&scan.closed, memory_order_relaxed)) sched_yield();
    for (int version = 1; version <= COMMITS; version++) write_version(f, COMMITS + version);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_int_equal(scan.old_rows, ROWS);
    assert_int_equal(state_space(f->state).file_bytes, file_bytes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(pages_are_reused_once_another_thread_has_closed_their_view, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
