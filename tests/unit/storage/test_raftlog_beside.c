// links: storage lib
/* A log whose flushes are made beside its user. */
#include "tests/unit/storage/raftlog_test.h"

#include <semaphore.h>

static sem_t ended;

static void end(void *context)
{
    assert_ptr_equal(context, &ended);
    sem_post(&ended);
}

static void wait_for_end(void)
{
    while (sem_wait(&ended)) {
    } /* a signal */
}

static void begin(struct fixture *f, uint64_t first, uint64_t last, size_t size)
{
    bool beside = false;
    for (uint64_t i = first; i <= last; i++) prepare(f, i, 1, RAFT_COMMAND, payload_of(f, i, 1, size));
    f->hard = (struct raft_hard){1, 72, 0};
    struct raftlog_write write = {&f->hard, &f->entries[first], (size_t)(last + 1 - first)};
    assert_int_equal(raftlog_append_beside(f->log, &write, &beside, end, &ended), 0);
    assert_true(beside);
    f->last = last;
}

static void what_was_flushed_beside_is_there(void **state)
{
    struct fixture *f = *state;
    sem_init(&ended, 0, 0);
    for (uint64_t i = 0; i < 50; i++) {
        begin(f, 2 * i + 1, 2 * i + 2, i % 10 ? 10 : SEGMENT * 2 / 3); /* several frames */
        if (i % 2) {
            wait_for_end();
            assert_true(raftlog_flush_is_over(f->log));
            raftlog_flushed(f->log);
        } else {
            raftlog_flushed(f->log); /* waits by itself */
            wait_for_end();
        }
    }
    check_read(f);
    reopen(f);
    begin(f, 101, 101, 10);
    reopen(f); /* closing waits, too */
    sem_destroy(&ended);
}

static void segments_go_and_entries_are_read_meanwhile(void **state)
{
    struct fixture *f = *state;
    sem_init(&ended, 0, 0);
    for (uint64_t i = 1; i <= 60; i++) append(f, i, i, 1, 1000);
    begin(f, 61, 61, 1000);
    uint64_t base = raftlog_trim(f->log, 40);
    assert_true(base > 0 && base <= 40);
    f->found.base_index = base;
    check_read(f);
    raftlog_flushed(f->log);
    reopen(f);
    assert_int_equal(f->found.base_index, base);
    sem_destroy(&ended);
}

/* What was begun beside the user is gone on with by either call. */
static void a_full_disk_is_told_at_once(void **state)
{
    struct fixture *f = *state;
    sem_init(&ended, 0, 0);
    append(f, 1, 3, 1, 200);
    for (uint64_t i = 4; i <= 60; i++) prepare(f, i, 1, RAFT_COMMAND, payload_of(f, i, 1, 1000));
    struct raftlog_write write = {&f->hard, &f->entries[4], 57};
    bool beside = false;
    faults.allocate = (struct fault){.countdown = 1, .error = ENOSPC};
    assert_int_equal(raftlog_append_beside(f->log, &write, &beside, end, &ended), -ENOSPC);
    assert_false(beside);
    assert_int_equal(raftlog_append(f->log, &write), -ENOSPC);
    faults_clear();
    assert_int_equal(raftlog_append_beside(f->log, &write, &beside, end, &ended), 0);
    assert_true(beside);
    raftlog_flushed(f->log);
    f->last = 60;
    check_read(f);
    reopen(f);
    sem_destroy(&ended);
}

static void fail_beside(void *context)
{
    struct fixture *f = context;
    faults.sync = (struct fault){.countdown = 1, .error = EIO};
    begin(f, 1, 2, 10);
    raftlog_flushed(f->log);
}

static void write_meanwhile(void *context)
{
    struct fixture *f = context;
    begin(f, 1, 2, 10);
    append(f, 3, 3, 1, 10);
}

static void what_failed_or_is_uncertain_ends_the_process(void **state)
{
    struct fixture *f = *state;
    sem_init(&ended, 0, 0);
    assert_fatal(fail_beside, f, "cannot be written: Input/output error; recent writes may not be durable");
    assert_fatal(write_meanwhile, f, "invariant broken");
    sem_destroy(&ended);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(what_was_flushed_beside_is_there, set_up, tear_down),
        cmocka_unit_test_setup_teardown(segments_go_and_entries_are_read_meanwhile, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_full_disk_is_told_at_once, set_up, tear_down),
        cmocka_unit_test_setup_teardown(what_failed_or_is_uncertain_ends_the_process, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
