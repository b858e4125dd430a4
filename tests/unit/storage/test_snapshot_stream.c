// links: storage lib
/* A stream carries the last commit to an intake, with bounded memory. */
#include "storage/snapshot/backup.h"
#include "storage/snapshot/snapshot_stream.h"
#include "tests/unit/storage/snapshot_test.h"

#include <signal.h>
#include <sys/resource.h>
#include <zstd.h>

enum { MIB = 1024 * 1024 };

static void wake(void *context)
{
    (void)context;
}

static struct snapshot_stream *begin_stream(struct fixture *f)
{
    struct snapshot_place place = place_of(&f->from);
    return snapshot_stream_begin(f->from.contents.state, &place, wake, NULL);
}

static struct slice await_chunk(struct snapshot_stream *stream, uint64_t number)
{
    for (; !snapshot_stream_chunk(stream, number).size; sched_yield())
        snapshot_stream_advance(stream, number, MIB);
    return snapshot_stream_chunk(stream, number);
}

/* Each row takes one chunk. */
static void make_incompressible_rows(struct side *side, unsigned count)
{
    static uint64_t value[SNAPSHOT_CHUNK_MAX / 2 / sizeof(uint64_t)];
    for (size_t i = 1; i < sizeof value / sizeof *value; i++)
        value[i] = value[i - 1] * 6364136223846793005u + 1;
    for (uint8_t key[] = {'k', 0}; key[1] < count; key[1]++)
        rows_put(state_rows(side->contents.state), slice_of(key, sizeof key), slice_of(value, sizeof value));
    make_rows(side, 0, 0);
}

static void compressed_chunks_carry_the_commit_at_which_they_began(void **state)
{
    struct fixture *f = *state;
    enum intake_result result = INTAKE_MORE;
    size_t bytes = 0;
    make_rows(&f->from, 70, SNAPSHOT_CHUNK_MAX / 2);
    uint64_t digest = place_of(&f->from).digest;
    struct snapshot_stream *stream = begin_stream(f);
    make_rows(&f->from, 80, 10);
    assert_true(begin_receiving(f) && snapshot_stream_reads_state(stream));
    for (uint64_t number = 0; result == INTAKE_MORE; number++) {
        struct slice chunk = await_chunk(stream, number);
        bytes += chunk.size;
        result = snapshot_intake_chunk(f->intake, number, chunk);
    }
    assert_false(snapshot_stream_reads_state(stream) || exists(f->from.path, "snap"));
    snapshot_stream_end(stream);
    assert_in_range(bytes, 1, MIB / 10);
    assert_int_equal(result, INTAKE_WHOLE);
    assert_int_equal(switch_over(f), 0);
    assert_int_equal(state_check(f->to.contents.state), 70);
    assert_int_equal(state_mark(f->to.contents.state).digest, digest);
}

static void a_member_can_continue_with_any_uncompressed_chunk(void **state)
{
    struct fixture *f = *state;
    make_incompressible_rows(&f->from, 20);
    write_snapshot(f);
    struct snapshot_stream *stream = begin_stream(f);
    assert_true(slice_equal(await_chunk(stream, 9), chunk_of(f, 9)));
    for (int i = 0; i < 20; i++, usleep(1000)) snapshot_stream_advance(stream, 9, MIB);
    assert_int_equal(snapshot_stream_chunk(stream, 8).size + snapshot_stream_chunk(stream, 18).size, 0);
    snapshot_stream_advance(stream, 17, MIB);
    snapshot_stream_end(stream); /* Its thread is reading. */
}

static void a_spool_releases_the_state_and_keeps_the_chunks(void **state)
{
    struct fixture *f = *state;
    make_incompressible_rows(&f->from, 40);
    write_snapshot(f);
    struct snapshot_stream *stream = begin_stream(f);
    await_chunk(stream, 2);
    snapshot_stream_spool(stream, spool_open(f->from.directory));
    for (; snapshot_stream_reads_state(stream); sched_yield()) snapshot_stream_advance(stream, 2, MIB);
    assert_false(snapshot_stream_chunk(stream, 18).size || exists(f->from.path, "snap/spool"));
    for (uint64_t number = 2; number <= 41; number++)
        assert_true(slice_equal(await_chunk(stream, number), chunk_of(f, number)));
    snapshot_stream_end(stream);
}

static void an_unwritable_spool_fails_the_stream(void **state)
{
    struct fixture *f = *state;
    struct rlimit usual;
    make_incompressible_rows(&f->from, 4);
    struct snapshot_stream *stream = begin_stream(f);
    snapshot_stream_spool(stream, spool_open(f->from.directory));
    assert_true(signal(SIGXFSZ, SIG_IGN) != SIG_ERR && getrlimit(RLIMIT_FSIZE, &usual) == 0);
    setrlimit(RLIMIT_FSIZE, &(struct rlimit){SNAPSHOT_CHUNK_MAX, usual.rlim_max});
    for (; !snapshot_stream_has_failed(stream) && snapshot_stream_reads_state(stream); sched_yield())
        snapshot_stream_advance(stream, 1, MIB);
    setrlimit(RLIMIT_FSIZE, &usual);
    assert_true(snapshot_stream_has_failed(stream));
    snapshot_stream_end(stream);
}

static void invalid_compressed_chunks_are_rejected(void **state)
{
    static const uint8_t value[BACKUP_CHUNK_MAX];
    static const struct {
        size_t value_size, cut;
        enum intake_result result;
    } cases[] = {{100, 0, INTAKE_MORE}, {100, 1, INTAKE_BAD}, {sizeof value, 0, INTAKE_BAD}};
    struct fixture *f = *state;
    make_rows(&f->from, 1, 1);
    write_snapshot(f);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct buffer rows = {0}, chunk = {0};
        chunk_add_row(&rows, SLICE("key"), slice_of(value, cases[i].value_size));
        chunk_begin(&chunk, CHUNK_COMPRESSED);
        size_t size = ZSTD_compress(buffer_reserve(&chunk, MIB), MIB, rows.data, rows.size, 1);
        chunk.size += size - cases[i].cut;
        chunk_seal(&chunk, 1);
        assert_true(begin_receiving(f));
        hand_over(f, 0, 0);
        assert_int_equal(snapshot_intake_chunk(f->intake, 1, buffer_slice(&chunk)), cases[i].result);
        stop_receiving(f);
        buffer_free(&rows);
        buffer_free(&chunk);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(compressed_chunks_carry_the_commit_at_which_they_began, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_member_can_continue_with_any_uncompressed_chunk, set_up, tear_down),
        cmocka_unit_test_setup_teardown(invalid_compressed_chunks_are_rejected, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_spool_releases_the_state_and_keeps_the_chunks, set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_unwritable_spool_fails_the_stream, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
