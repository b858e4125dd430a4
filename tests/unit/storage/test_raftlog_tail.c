// links: storage lib
/* A damaged end of the log is not mistaken for a torn write. */
#include "storage/log/raftlog_internal.h"
#include "tests/unit/storage/raftlog_test.h"

static const uint8_t zeros[1100];

static void assert_loss_is_noticed(struct fixture *f)
{
    close_log(f);
    assert_false(open_log(f));
    assert_non_null(strstr(f->error, "later records had been flushed"));
}

static void ignore(void *context)
{
    (void)context;
}

static void a_zeroed_vote_is_noticed(void **state)
{
    struct fixture *f = *state;
    struct raftlog_write vote = {.hard = &(struct raft_hard){.term = 1, .vote = 5}};
    bool beside;
    assert_int_equal(raftlog_append_beside(f->log, &vote, &beside, ignore, NULL), 0);
    close_log(f);
    write_at(segment(f, 1), SEGMENT_HEADER_SIZE, zeros, sizeof zeros);
    assert_loss_is_noticed(f);
}

static void a_deleted_last_segment_is_noticed(void **state)
{
    struct fixture *f = *state;
    for (uint64_t i = 1; i <= 15; i++) append(f, i, i, 1, 1000);
    assert_int_equal(remove(segment(f, 2)), 0);
    assert_loss_is_noticed(f);
}

static unsigned flushes;

static void count_flush(void)
{
    flushes++;
}

static unsigned flushes_of(struct fixture *f, uint64_t vote, const struct raft_entry *entry)
{
    struct raftlog_write write = {&(struct raft_hard){.term = 1, .vote = vote}, entry, entry != NULL};
    flushes = 0;
    faults.before_sync = count_flush;
    assert_int_equal(raftlog_append(f->log, &write), 0);
    return flushes;
}

static void the_mark_is_flushed_for_terms_votes_and_configurations(void **state)
{
    struct fixture *f = *state;
    struct buffer config = {0};
    raft_config_encode(&creation.config, &config);
    assert_int_equal(flushes_of(f, 0, NULL), 2);
    assert_int_equal(flushes_of(f, 5, NULL), 2);
    assert_int_equal(flushes_of(f, 5, prepare(f, 1, 1, RAFT_COMMAND, SLICE("x"))), 1);
    assert_int_equal(flushes_of(f, 5, prepare(f, 2, 1, RAFT_CONFIG, buffer_slice(&config))), 2);
    buffer_free(&config);
}

/* The payload has whole sectors of zeros, as a torn write would leave them. */
static void no_flipped_bit_looks_like_a_torn_write(void **state)
{
    struct fixture *f = *state;
    uint8_t tail[SEGMENT - SEGMENT_HEADER_SIZE];
    struct raftlog before = *f->log;
    flushes_of(f, 0, prepare(f, 1, 1, RAFT_COMMAND, slice_of(zeros, sizeof zeros)));
    read_at(segment(f, 1), SEGMENT_HEADER_SIZE, tail, sizeof tail);
    for (size_t bit = 0; bit < 8 * (f->log->end - before.end); bit++) {
        tail[bit / 8] ^= (uint8_t)(1 << bit % 8);
        if (raftlog_tail_is_torn(&before, slice_of(tail, sizeof tail))) fail_msg("bit %zu", bit);
        tail[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
}

static void a_doubt_survives_restarts_until_it_is_ended(void **state)
{
    struct fixture *f = *state;
    append(f, 1, 1, 3, 40);
    append(f, 2, 2, 3, 40);
    write_at(segment(f, 1), (off_t)f->log->end - 10, "garbage", 7);
    lose_flush_mark(f);
    f->last = 1;
    reopen(f);
    reopen(f);
    assert_int_equal(f->found.doubt_term, 3);
    raftlog_end_doubt(f->log);
    reopen(f);
    assert_int_equal(f->found.doubt_term, 0);
}

static void a_log_without_a_valid_mark_opens_whole(void **state)
{
    struct fixture *f = *state;
    append(f, 1, 3, 1, 40);
    lose_flush_mark(f);
    reopen(f);
    assert_int_equal(f->found.doubt_term, 0);
    for (off_t at = 0; at < 40; at++) {
        flip_at(path_in(f->dir, "flushed"), at, 0x10);
        reopen(f);
        assert_int_equal(f->found.doubt_term, 1); /* The disk may have zeroed the end of the log too. */
        raftlog_end_doubt(f->log);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_zeroed_vote_is_noticed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_deleted_last_segment_is_noticed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_mark_is_flushed_for_terms_votes_and_configurations, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(no_flipped_bit_looks_like_a_torn_write, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_doubt_survives_restarts_until_it_is_ended, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_log_without_a_valid_mark_opens_whole, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
