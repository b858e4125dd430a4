// links: node_fake support
/* Backups that nobody waits for, or not any more; and the thread that writes one. */
#include "coordd/node/disk/backups.h"

#include "coord/access/access.h"
#include "coord/level.h"
#include "coord/primitive/backup.h"
#include "tests/support/rows_memory.h"
#include "tests/unit/node/fake/node.h"

static int set_up(void **state)
{
    fake_node_set_up(state);
    struct node *node = *state;
    node->apply.index = fake.state.committed = 7;
    fake.journal_kind = JOURNAL_BACKUP;
    return 0;
}

static int tear_down(void **state)
{
    assert_false(fake.waited_for_snapshot);
    return fake_node_tear_down(state);
}

static const char *last_journal_reason(void)
{
    return fake.journal.lines[(fake.journal.count - 1) % FAKE_LINES];
}

static void none_is_written_for_a_client_that_left_before(void **state)
{
    struct node *node = *state;
    struct call gone = {.work.operation = operation_backup, .number = 1, .work.wait_expired = true},
                here = {.work.operation = operation_backup, .number = 2};
    assert_true(backups_take(node, &gone));
    assert_true(gone.response.outcome == OUTCOME_WAIT_BROKEN_OFF);
    assert_null(node->disk.backups.calls.first);
    assert_true(backups_take(node, &here));
    assert_ptr_equal(node->disk.backups.calls.first, &here);
    backups_client_gone(node, &here);
    assert_true(here.response.outcome == OUTCOME_WAIT_BROKEN_OFF);
    backups_write(node);
    assert_int_equal(fake.snapshots_begun, 0);
    arena_free(&gone.arena);
    arena_free(&here.arena);
}

static void the_node_does_not_wait_for_the_thread(void **state)
{
    struct node *node = *state;
    struct call leaves = {.work.operation = operation_backup, .number = 1},
                stays = {.work.operation = operation_backup, .number = 2};
    assert_true(backups_take(node, &leaves) && backups_take(node, &stays));
    backups_write(node);
    assert_int_equal(fake.snapshots_begun, 1);
    assert_true(backups_next_ms(node) > node->now_ms && backups_next_ms(node) != UINT64_MAX);
    backups_client_gone(node, &leaves);
    assert_true(leaves.response.outcome == OUTCOME_WAIT_BROKEN_OFF && fake.snapshot.stopped);
    backups_write(node);
    assert_int_equal(fake.snapshots_begun, 1); /* one after the other */
    fake.snapshot.failed = true;
    backups_write(node);
    assert_null(
        node->disk.backups.snapshot); /* for a turn, in which the state may be replaced (compacting.c) */
    assert_true(backups_next_ms(node) != UINT64_MAX);
    backups_write(node);
    assert_int_equal(fake.snapshots_begun, 2);
    backups_write(node);
    assert_int_equal(stays.response.outcome, 0);
    fake.snapshot.complete = true;
    backups_write(node);
    assert_true(stays.response.outcome == OUTCOME_OK && stays.response.revision == 7);
    assert_true(stays.response.file == FAKE_FILE && stays.response.file_size == 1000 &&
                !node->disk.backups.calls.first);
    assert_true(backups_next_ms(node) == UINT64_MAX);
    backups_sent(node, 2, 1000);
    backups_download_ended(node, 2);
    assert_string_equal(last_journal_reason(), "taken");
    assert_null(node->disk.backups.downloads);
    arena_free(&leaves.arena);
    arena_free(&stays.arena);
}

static void a_disk_that_runs_full_ends_it(void **state)
{
    struct node *node = *state;
    struct call call = {.work.operation = operation_backup, .number = 1};
    assert_true(backups_take(node, &call));
    backups_write(node);
    fake.disk_free_bytes = 1000;
    backups_write(node);
    assert_true(call.response.outcome == OUTCOME_STORAGE_FULL && fake.snapshot.stopped &&
                fake.snapshot.begun);
    assert_string_equal(last_journal_reason(), "failed");
    fake.snapshot.complete = true; /* it was just done */
    backups_write(node);
    assert_false(fake.snapshot.begun || call.response.outcome != OUTCOME_STORAGE_FULL ||
                 node->disk.backups.snapshot);
    arena_free(&call.arena);
}

static void it_needs_space_for_the_uncompressed_values(void **state)
{
    struct node *node = *state;
    struct call call = {.work.operation = operation_backup, .number = 1};
    fake.state.space.saved_bytes = (uint64_t)fake.disk_free_bytes;
    assert_true(backups_take(node, &call));
    backups_write(node);
    assert_true(call.response.outcome == OUTCOME_STORAGE_FULL && !fake.snapshot.begun);
    arena_free(&call.arena);
}

/* A stale backup was admitted by an older state, and would contain the newer one. */
static void the_permission_is_checked_when_the_backup_begins(void **state)
{
    struct node *node = *state;
    struct caller anonymous = {0};
    struct call call = {.work.operation = operation_backup, .work.caller = &anonymous, .number = 1};
    struct apply apply;
    node->rows = rows_memory_new();
    level_begin(node->rows, LEVEL_NEWEST);
    assert_true(backups_take(node, &call));
    apply_begin(&apply, node->rows, &node->arena, 7, 1, 0);
    access_set_enabled(&apply, true);
    backups_write(node);
    assert_int_equal(call.response.outcome, OUTCOME_UNAUTHENTICATED);
    assert_true(!fake.snapshots_begun && !node->disk.backups.calls.first);
    arena_free(&call.arena);
    rows_memory_free(node->rows);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(none_is_written_for_a_client_that_left_before, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_node_does_not_wait_for_the_thread, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_disk_that_runs_full_ends_it, set_up, tear_down),
        cmocka_unit_test_setup_teardown(it_needs_space_for_the_uncompressed_values, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_permission_is_checked_when_the_backup_begins, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
