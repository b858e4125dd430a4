// links: storage lib
/* A streamed backup holds the committed rows and both write buffers, as they were when it began. */
#include "coord/store/stored.h"
#include "storage/snapshot/backup.h"
#include "storage/snapshot/backup_stream.h"
#include "tests/unit/storage/snapshot_test.h"

static void change_rows(struct rows *rows, unsigned put_step, unsigned delete_step)
{
    char key[24];
    for (unsigned i = 0; i < 6000; i += put_step) put_row(rows, i, (size_t)put_step * 100);
    for (unsigned i = 0; i < 6000; i += delete_step)
        rows_delete(rows, slice_of(key, (size_t)snprintf(key, sizeof key, "row %08u", i)));
}

static struct backup_stream *begin(struct fixture *f, uint64_t digest)
{
    const char *error = NULL;
    struct snapshot_place place = place_of(&f->from);
    place.digest = digest;
    struct backup_stream *stream =
        backup_stream_begin(f->from.directory, f->from.contents.state, &place, &error);
    assert_non_null(stream);
    return stream;
}

/* The intake checks the order of the rows and their digest. */
static bool take(void *intake, uint64_t number, struct slice chunk)
{
    return snapshot_intake_chunk(intake, number, chunk) != INTAKE_BAD;
}

static void check_backup(struct fixture *f, bool spools)
{
    struct rows *rows = state_rows(f->from.contents.state);
    make_rows(&f->from, 5000, spools ? 2000 : 600);
    change_rows(rows, 2, 5);
    rows_freeze(rows);
    change_rows(rows, 3, 7);
    uint64_t count = state_check(f->from.contents.state);
    struct backup_stream *stream = begin(f, rows_digest(rows));
    for (size_t size = 1; size <= 3; size++) make_rows(&f->from, 7000, size);
    if (spools) {
        while (!backup_stream_progress(stream).unread_bytes) sched_yield();
        backup_stream_spool(stream, spool_open(f->from.directory));
        while (backup_stream_progress(stream).unread_bytes && !backup_stream_progress(stream).has_ended)
            sched_yield();
    }

    assert_true(begin_receiving(f));
    struct backup_reader *reader = backup_reader_new(take, f->intake);
    struct backup_progress progress;
    ssize_t got;
    do {
        uint8_t piece[65536];
        progress = backup_stream_progress(stream);
        got = read(progress.pipe, piece, sizeof piece);
        if (got > 0) assert_true(backup_read(reader, slice_of(piece, (size_t)got)));
        sched_yield();
    } while (got > 0 || !progress.has_ended);
    assert_true(!progress.error && backup_read_finish(reader));
    assert_int_equal(backup_size(reader), progress.size);
    assert_int_equal(backup_rows(reader), count);
    backup_reader_free(reader);
    backup_stream_end(stream);
}

static void it_includes_earlier_changes_and_no_later_ones(void **state)
{
    check_backup(*state, false);
}

static void with_a_spool_it_reads_all_rows_before_the_client_reads(void **state)
{
    check_backup(*state, true);
}

static void nothing_is_sent_if_the_digest_differs(void **state)
{
    struct fixture *f = *state;
    make_rows(&f->from, 10, 10);
    struct backup_stream *stream = begin(f, 1);
    while (!backup_stream_progress(stream).has_ended) sched_yield();
    struct backup_progress progress = backup_stream_progress(stream);
    assert_true(progress.error && !progress.size && read(progress.pipe, &(char){0}, 1) < 0);
    backup_stream_end(stream);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(it_includes_earlier_changes_and_no_later_ones, set_up, tear_down),
        cmocka_unit_test_setup_teardown(nothing_is_sent_if_the_digest_differs, set_up, tear_down),
        cmocka_unit_test_setup_teardown(with_a_spool_it_reads_all_rows_before_the_client_reads, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
