// links: daemon
/* Backups that nobody waits for, or not any more; and the thread that writes one. */
#include "coord/journal/journal.h"
#include "coordd/node/context.h"
#include "coordd/node/disk/backups.h"
#include "coordd/node/disk/snapshot_sender.h"
#include "coordd/node/request/journal_writer.h"
#include "coordd/node/request/pending.h"
#include "storage/snapshot.h"

#include "coord/primitive/backup.h"
#include "storage/disk.h"
#include "tests/unit/cmocka_all.h"

#include <stdio.h>

/* --- the only snapshot; what its thread does is said by the test --- */

static struct snapshot {
    struct snapshot_place place;
    bool begun, stopped, complete, failed;
} written;
static int begun;

struct snapshot *snapshot_sender_begin(struct node *node, char *error, size_t error_size)
{
    (void)node;
    snprintf(error, error_size, "%s", "");
    assert_false(written.begun);
    written = (struct snapshot){.place = {.index = 7}, .begun = true};
    begun++;
    return &written;
}

bool snapshot_write(struct snapshot *snapshot)
{
    return snapshot->begun;
}

void snapshot_stop(struct snapshot *snapshot)
{
    snapshot->stopped = true;
}

bool snapshot_complete(const struct snapshot *snapshot)
{
    return snapshot->complete;
}

const char *snapshot_error(const struct snapshot *snapshot)
{
    (void)snapshot;
    return "the disk is full";
}

bool snapshot_failed(const struct snapshot *snapshot)
{
    return snapshot->failed;
}

const struct snapshot_place *snapshot_place(const struct snapshot *snapshot)
{
    return &snapshot->place;
}

void snapshot_end(struct snapshot *snapshot)
{
    assert_true(snapshot->complete || snapshot->failed); /* or the node's thread would wait for the other */
    snapshot->begun = false;
}

int snapshot_give(struct snapshot *snapshot, uint64_t *size)
{
    assert_true(snapshot->complete);
    snapshot->begun = false;
    *size = 1000;
    return 42;
}

/* --- disk and state --- */

static int64_t free_bytes;

int64_t disk_free_bytes(const char *path)
{
    (void)path;
    return free_bytes;
}

int disk_again(int file)
{
    return file + 1;
}

void disk_drop(int file)
{
    assert_int_equal(file, 43);
}

void disk_close(int file)
{
    (void)file;
    fail();
}

struct state_space state_space(const struct state *state)
{
    (void)state;
    return (struct state_space){.file_bytes = 1000};
}

struct state_mark state_committed(const struct state *state)
{
    (void)state;
    return (struct state_mark){.applied = 7};
}

/* --- answers --- */

static const struct call *refused, *answered;
static enum outcome why;

void pending_refuse(struct pending *pending, struct call *call, enum outcome outcome, const char *detail)
{
    (void)pending, (void)detail;
    refused = call;
    why = outcome;
}

void pending_reply(struct pending *pending, struct call *call, const struct answer *answer, uint64_t revision)
{
    (void)pending, (void)answer;
    assert_int_equal(revision, 7);
    answered = call;
}

static const char *noted; /* for the journal */

void journal_writer_add(struct node *node, enum journal_kind kind, const char *reason, struct slice detail)
{
    (void)node, (void)detail;
    assert_int_equal(kind, JOURNAL_BACKUP);
    noted = reason;
}

void journal_writer_action(struct node *node, const struct call *call)
{
    (void)node, (void)call;
}

/* --- */

static int set_up(void **state)
{
    (void)state;
    written = (struct snapshot){0};
    free_bytes = INT64_MAX / 2;
    refused = answered = NULL;
    begun = 0;
    return 0;
}

static void none_is_written_for_a_client_that_left_before(void **state)
{
    struct node node = {.apply.index = 7};
    struct call gone = {.work.operation = operation_backup, .number = 1, .work.wait_expired = true},
                here = {.work.operation = operation_backup, .number = 2};
    (void)state;
    assert_true(backups_take(&node, &gone));
    assert_true(refused == &gone && why == OUTCOME_WAIT_BROKEN_OFF);
    assert_null(node.disk.backups.calls.first);
    assert_true(backups_take(&node, &here));
    assert_ptr_equal(node.disk.backups.calls.first, &here);
    backups_client_gone(&node, &here);
    assert_true(refused == &here && why == OUTCOME_WAIT_BROKEN_OFF);
    backups_write(&node);
    assert_int_equal(begun, 0);
    arena_free(&node.turn);
}

static void the_node_does_not_wait_for_the_thread(void **state)
{
    struct node node = {.apply.index = 7};
    struct call leaves = {.work.operation = operation_backup, .number = 1},
                stays = {.work.operation = operation_backup, .number = 2};
    (void)state;
    assert_true(backups_take(&node, &leaves) && backups_take(&node, &stays));
    backups_write(&node);
    assert_int_equal(begun, 1);
    assert_true(backups_next_ms(&node) > node.now_ms && backups_next_ms(&node) != UINT64_MAX);
    backups_client_gone(&node, &leaves);
    assert_true(refused == &leaves && written.stopped);
    backups_write(&node);
    assert_int_equal(begun, 1); /* one after the other */
    written.failed = true;
    backups_write(&node);
    assert_null(
        node.disk.backups.snapshot); /* for a turn, in which the state may be replaced (compacting.c) */
    assert_true(backups_next_ms(&node) != UINT64_MAX);
    backups_write(&node);
    assert_int_equal(begun, 2);
    backups_write(&node);
    assert_null(answered);
    written.complete = true;
    backups_write(&node);
    assert_ptr_equal(answered, &stays);
    assert_string_equal(noted, "taken");
    assert_true(stays.response.file == 42 && stays.response.file_size == 1000 &&
                !node.disk.backups.calls.first);
    assert_true(backups_next_ms(&node) == UINT64_MAX);
    backups_download_ended(&node, 2);
    assert_null(node.disk.backups.downloads);
    arena_free(&node.turn);
}

static void a_disk_that_runs_full_ends_it(void **state)
{
    struct node node = {.apply.index = 7};
    struct call call = {.work.operation = operation_backup, .number = 1};
    (void)state;
    assert_true(backups_take(&node, &call));
    backups_write(&node);
    free_bytes = 1000;
    backups_write(&node);
    assert_true(refused == &call && why == OUTCOME_STORAGE_FULL && written.stopped && written.begun);
    assert_string_equal(noted, "failed");
    written.complete = true; /* it was just done */
    backups_write(&node);
    assert_false(written.begun || answered || node.disk.backups.snapshot);
    arena_free(&node.turn);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(none_is_written_for_a_client_that_left_before, set_up),
        cmocka_unit_test_setup(the_node_does_not_wait_for_the_thread, set_up),
        cmocka_unit_test_setup(a_disk_that_runs_full_ends_it, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
