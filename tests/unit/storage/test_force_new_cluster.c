// links: storage lib
/* A new cluster of one with the state of another: received from a backup, or the survivor's own. */
#include "storage/force_new_cluster.h"
#include "tests/unit/storage/snapshot_test.h"

#define HOUR_MS UINT64_C(3600000)

static const uint64_t other = 0x123456789abcdef0, noon = NEW_CLUSTER_EPOCH_MS + 9000 * HOUR_MS;

/* With which entry a cluster begins at that time. */
static uint64_t index_at(uint64_t now_ms)
{
    return (now_ms - NEW_CLUSTER_EPOCH_MS) * NEW_CLUSTER_PER_MS;
}

static struct raft_member self_of(const struct side *side)
{
    return side->contents.found.config.members[0];
}

/* What the new cluster begins with. */
static void check_new(struct fixture *f, struct side *side, uint64_t cluster, uint64_t revision,
                      uint64_t rows)
{
    for (int opened = 0; opened < 2; opened++) {
        struct state_mark mark = state_mark(side->contents.state);
        assert_true(mark.applied == revision);
        assert_int_equal(state_check(side->contents.state), rows);
        reopen_side(f, side);
    }
    const struct raftlog_found *found = &side->contents.found;
    assert_true(found->identity.cluster == cluster && found->base_index == revision);
    assert_true(found->hard.commit == revision && found->hard.vote == 0 && found->entry_count == 0);
    assert_int_equal(found->config.member_count, 1);
    assert_true(found->config.members[0].node == found->identity.node);
}

static void what_was_received_becomes_a_new_cluster(void **state)
{
    struct fixture *f = *state;
    make_rows(&f->from, 300, 100);
    write_snapshot(f);
    receive(f);
    uint64_t cluster = f->to.contents.found.identity.cluster;
    struct raft_member self = self_of(&f->to);
    assert_true(force_new_cluster(snapshot_intake_state(f->intake), &f->to.contents, cluster, &self, noon,
                                  f->error, sizeof f->error));
    stop_receiving(f);
    assert_string_equal(f->to.contents.found.state_dir, "state-2");
    check_new(f, &f->to, cluster, index_at(noon), 303); /* and what is lost, where history and tasks begin */
}

static void copy_of(struct fixture *f, struct side *side, struct next_state *next)
{
    struct state_mark mark = state_mark(side->contents.state);
    assert_true(next_state_begin(next, side->directory, other, f->error, sizeof f->error));
    for (unsigned i = 0; i < 300; i++) put_row(state_rows(next->state), i, 100);
    state_adopt_mark(next->state, &mark);
}

static void the_row_of_an_import_keeps_its_released_layout(void **state)
{
    struct fixture *f = *state;
    struct next_state next;
    struct slice value;
    make_rows(&f->from, 300, 100);
    assert_true(next_state_begin(&next, f->from.directory, f->from.contents.found.identity.cluster, f->error,
                                 sizeof f->error));
    assert_true(force_imported_cluster(&next, &f->from.contents, 0x1234, noon, f->error, sizeof f->error));
    struct key key = key_numbered(KEY_IMPORTED, index_at(noon));
    assert_true(rows_get(state_rows(f->from.contents.state), key_slice(&key), &value));
    assert_true(slice_equal(value, SLICE("\0\0\0\0\0\0\x12\x34")));
}

static void a_directory_goes_on_as_another_cluster(void **state)
{
    struct fixture *f = *state;
    struct next_state next;
    make_rows(&f->from, 300, 100);
    struct raft_member self = self_of(&f->from);
    uint64_t node = f->from.contents.found.identity.node, revision = 0;
    for (int i = 0; i < 3; i++) {
        copy_of(f, &f->from, &next);
        assert_true(force_new_cluster(&next, &f->from.contents, other, &self, noon + (uint64_t)i, f->error,
                                      sizeof f->error));
        next_state_drop(&next); /* nothing: it is in use */
        revision = index_at(noon + (uint64_t)i);
        check_new(f, &f->from, other, revision, 303);
        assert_true(f->from.contents.found.identity.node == node);
    }
    struct raft_hard hard = {9, 0, revision}; /* and goes on */
    struct raft_entry entry = {revision + 1, 9, RAFT_NOOP, 0, {0}};
    entry.chain = raft_chain(raftlog_chain_at(f->from.contents.log, revision), &entry);
    assert_int_equal(raftlog_append(f->from.contents.log, &(struct raftlog_write){&hard, &entry, 1}), 0);
    reopen_side(f, &f->from);
    assert_int_equal(f->from.contents.found.entry_count, 1);
}

static void until_the_switch_nothing_has_changed(void **state)
{
    struct fixture *f = *state;
    struct next_state next;
    make_rows(&f->from, 300, 100);
    struct raft_member self = self_of(&f->from);
    uint64_t cluster = f->from.contents.found.identity.cluster;
    copy_of(f, &f->from, &next);
    assert_int_equal(state_commit(next.state), 0);
    next_state_drop(&next);
    assert_false(exists(f->from.path, "state-2"));
    copy_of(f, &f->from, &next);
    faults.rename = (struct fault){.countdown = 1, .error = ENOSPC}; /* of the log's new segment */
    assert_false(force_new_cluster(&next, &f->from.contents, other, &self, noon, f->error, sizeof f->error));
    assert_non_null(strstr(f->error, "free some space"));
    faults_clear();
    next_state_drop(&next);
    reopen_side(f, &f->from);
    assert_true(f->from.contents.found.identity.cluster == cluster);
    assert_int_equal(state_check(f->from.contents.state), 300);
}

/* The index with which a state that ends at `mark` begins anew at that time; 0: refused. */
static uint64_t begins(struct fixture *f, struct state_mark mark, uint64_t now_ms)
{
    struct next_state next;
    struct raft_member self = self_of(&f->from);
    assert_true(next_state_begin(&next, f->from.directory, other, f->error, sizeof f->error));
    state_adopt_mark(next.state, &mark);
    bool good = force_new_cluster(&next, &f->from.contents, other, &self, now_ms, f->error, sizeof f->error);
    next_state_drop(&next);
    if (good) reopen_side(f, &f->from);
    return good ? state_mark(f->from.contents.state).applied : 0;
}

/* Whatever a cluster begins with, all that began before it gave less: also those that began with more. */
static void it_begins_behind_all_that_began_earlier(void **state)
{
    struct fixture *f = *state;
    make_rows(&f->from, 300, 100);
    struct state_mark monday = {.applied = 1000, .term = 1, .time_ms = noon},
                      tuesday = {.applied = 900000, .term = 2, .time_ms = noon + 24 * HOUR_MS};
    uint64_t now_ms = tuesday.time_ms + HOUR_MS, last = 0;
    for (int i = 0; i < 6; i++, now_ms += 1000) {
        uint64_t index = begins(f, i % 2 ? tuesday : monday, now_ms);
        assert_true(index == index_at(now_ms) && index > last);
        last = index + 30000; /* of a second */
        struct state_mark again = {.applied = last, .term = 3, .time_ms = now_ms + 999};
        if (i % 3 == 0) assert_true((last = begins(f, again, now_ms + 999)) > again.applied);
    }
}

static void a_clock_that_is_behind_is_not_followed(void **state)
{
    struct fixture *f = *state;
    make_rows(&f->from, 300, 100);
    struct state_mark mark = {.applied = index_at(noon) + 7, .term = 1, .time_ms = noon};
    assert_true(begins(f, mark, noon + 1) == index_at(noon + 1));
    assert_true(begins(f, mark, noon - HOUR_MS) == mark.applied + NEW_CLUSTER_GAP);
    assert_true(begins(f, mark, noon - 25 * HOUR_MS) == 0 && begins(f, mark, 0) == 0);
    assert_non_null(
        strstr(f->error, "shows 1970-01-01T00:00:00Z, but the newest entry was written at 2027-01-11"));
}

static void there_is_an_end_of_it(void **state)
{
    struct fixture *f = *state;
    make_rows(&f->from, 300, 100);
    struct state_mark mark = {.applied = 1, .term = 1, .time_ms = noon};
    uint64_t years = HOUR_MS * 24 * 365;
    uint64_t last = index_at(NEW_CLUSTER_SLOWER_MS);
    assert_true(begins(f, mark, NEW_CLUSTER_SLOWER_MS) == last);
    assert_true(begins(f, mark, NEW_CLUSTER_SLOWER_MS + 1) == last + 1);
    assert_true(begins(f, mark, NEW_CLUSTER_SLOWER_MS + 74 * years) == last + 74 * years);
    assert_true(begins(f, mark, NEW_CLUSTER_SLOWER_MS + 75 * years) == 0);
    assert_non_null(strstr(f->error, "set the clock"));
    assert_true(NEW_CLUSTER_INDEX_MAX << 20 >> 20 == NEW_CLUSTER_INDEX_MAX);
    assert_true(NEW_CLUSTER_INDEX_MAX * 16 < UINT64_C(1) << 52); /* ids of tasks in JSON */
}

static void a_restore_that_did_not_end_is_no_data(void **state)
{
    struct fixture *f = *state;
    char path[400];
    snprintf(path, sizeof path, "%s/new", f->root);
    struct side side = {.directory = datadir_take_to_restore(path, f->error, sizeof f->error)};
    memcpy(side.path, path, sizeof path);
    static const struct datadir_settings settings = {.segment_bytes = RAFTLOG_SEGMENT_BYTES_MIN};
    assert_non_null(side.directory);
    assert_true(
        datadir_open(side.directory, &settings, &f->arena, &side.contents, f->error, sizeof f->error));
    close_side(&side);
    assert_false(open_side(f, &side));
    assert_non_null(strstr(f->error, "an incomplete restore; run coordd restore again"));
    side.directory = datadir_take_to_restore(path, f->error, sizeof f->error);
    assert_true(datadir_fresh(side.directory));
    assert_true(
        datadir_open(side.directory, &settings, &f->arena, &side.contents, f->error, sizeof f->error));
    assert_true(datadir_restored(side.directory, f->error, sizeof f->error));
    reopen_side(f, &side);
    close_side(&side);
    assert_null(datadir_take_to_restore(path, f->error, sizeof f->error));
    assert_non_null(strstr(f->error, "is not empty"));
    assert_true(open_side(f, &side));
    close_side(&side);
}

static void one_that_failed_leaves_an_empty_directory(void **state)
{
    struct fixture *f = *state;
    char path[400];
    snprintf(path, sizeof path, "%s/new", f->root);
    static const struct datadir_settings settings = {.segment_bytes = RAFTLOG_SEGMENT_BYTES_MIN};
    struct side side = {.directory = datadir_take_to_restore(path, f->error, sizeof f->error)};
    assert_true(
        datadir_open(side.directory, &settings, &f->arena, &side.contents, f->error, sizeof f->error));
    state_close(side.contents.state);
    raftlog_close(side.contents.log);
    datadir_not_restored(side.directory);
    datadir_close(side.directory);
    static const char *const names[] = {"log", "state-1", "ballast", "restoring", "first-start"};
    for (size_t i = 0; i < 5; i++) assert_false(exists(path, names[i]));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(what_was_received_becomes_a_new_cluster, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_directory_goes_on_as_another_cluster, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_row_of_an_import_keeps_its_released_layout, set_up, tear_down),
        cmocka_unit_test_setup_teardown(until_the_switch_nothing_has_changed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(it_begins_behind_all_that_began_earlier, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_clock_that_is_behind_is_not_followed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(there_is_an_end_of_it, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_restore_that_did_not_end_is_no_data, set_up, tear_down),
        cmocka_unit_test_setup_teardown(one_that_failed_leaves_an_empty_directory, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
