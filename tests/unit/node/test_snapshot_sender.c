// links: node_fake
/* When a node sends a snapshot to a member, and when it gives the snapshot up. The test controls the clock. */
#include "coordd/process/log.h"
#include "tests/unit/storage/storage_test.h"
#include "tests/unit/node/fake/node.h"

enum { TURN_MS = 100, FEW_TURNS = 10, MANY_TURNS = 200 };

static char *directory;
static struct node *node;

static void run(int turns)
{
    for (int i = 0; i < turns; i++) node_turn(node);
}

/* The clock stands still while the real commit thread works, or a stream could time out meanwhile. */
static void commit(void)
{
    while (state_dirty(node->contents.state)) {
        fake.clock.turn_ms = state_committing(node->contents.state) ? 0 : TURN_MS;
        run(1);
    }
    fake.clock.turn_ms = TURN_MS;
}

static void add_lagging_member(void)
{
    commit();
    fake.raft.peers[fake.raft.peer_count++] =
        (struct raft_peer_status){.node = 2, .state = RAFT_PEER_NEEDS_SNAPSHOT};
    snapshot_sender_send(node);
    assert_true(snapshot_sender_reads_state(node));
}

static void put_megabytes(char count)
{
    static const uint8_t value[1 << 20];
    commit();
    for (char i = 0; i < count; i++)
        rows_put(state_rows(node->contents.state), slice_of((char[]){'~', i}, 2),
                 slice_of(value, sizeof value));
    assert_int_equal(state_commit(node->contents.state), 0);
}

static int open_node(void **state)
{
    (void)state;
    fake_reset();
    fake.clock.turn_ms = TURN_MS;
    directory = temporary_directory();
    node = fake_node_start(directory, FAKE_ELECTION_MS);
    node->settings.log_keep_bytes = 0;
    return 0;
}

static int close_node(void **state)
{
    (void)state;
    fake.log.rejects_writes = false;
    fake.raft.peer_count = 0;
    fake.log.bytes = 0;
    faults_clear();
    if (node->disk.saving.blocked) run(FEW_TURNS); /* The waiting request is freed with its response. */
    fake_node_stop(node);
    remove_tree(directory);
    free(directory);
    return 0;
}

static void block_the_log(void)
{
    fake.log.rejects_writes = true;
    fake_node_create_lease(node, 60000);
    run(FEW_TURNS);
    assert_true(node->disk.saving.blocked);
}

static void a_member_that_leaves_releases_the_state(void **state)
{
    (void)state;
    add_lagging_member();
    fake.raft.peer_count = 0;
    run(1);
    assert_false(snapshot_sender_reads_state(node));
}

static void a_blocked_log_ends_the_streams(void **state)
{
    (void)state;
    add_lagging_member();
    block_the_log();
    assert_false(snapshot_sender_reads_state(node));
}

static void a_stream_ends_before_the_state_fills_the_disk(void **state)
{
    (void)state;
    add_lagging_member();
    faults.free_bytes = 19 << 20;
    fake_node_create_lease(node, 60000);
    run(2 * FEW_TURNS);
    assert_true(snapshot_sender_reads_state(node));
    put_megabytes(5);
    run(1);
    assert_false(snapshot_sender_reads_state(node));
}

static void a_growing_state_moves_the_stream_into_a_spool_while_that_fits(void **state)
{
    struct catch_up *member = node->disk.snapshot_sender.members;
    (void)state;
    add_lagging_member();
    put_megabytes(5);
    snapshot_sender_acknowledged(
        node, 2, &(struct wire_chunk_taken){node->status.term, member->index, 1, WIRE_TAKING});
    while (snapshot_sender_reads_state(node)) snapshot_sender_send(node);
    assert_true(member->stream && member->spools);
    faults.free_bytes = 19 << 20;
    snapshot_sender_send(node);
    assert_null(member->stream);
}

static void the_log_is_kept_while_a_member_makes_progress(void **state)
{
    enum { STEPS = 4 };
    uint64_t first = node->apply.index;
    (void)state;
    for (int i = 0; i < 2 * STEPS; i++) {
        fake_node_create_lease(node, 600000);
        run(2);
        commit();
    }
    fake.raft.peer_count = 1;
    for (uint64_t match = first; match < first + STEPS; match++) {
        fake.raft.peers[0] =
            (struct raft_peer_status){.node = 2, .match = match, .state = RAFT_PEER_REPLICATE};
        run(MANY_TURNS);
        assert_int_equal(snapshot_sender_keep(node, node->apply.index), match);
    }
    run(3 * MANY_TURNS);
    assert_int_equal(snapshot_sender_keep(node, node->apply.index), node->apply.index);
}

/* The leader may need the lagging member to commit the first entry of its term. */
static void an_elected_leader_sends_a_snapshot_before_it_serves(void **state)
{
    (void)state;
    commit();
    node->leader.term = 0;
    add_lagging_member();
    assert_int_equal(fake_count_frames(WIRE_CHUNK), 1);
}

/* Returns whether the snapshot prevents the trimming of a log of `log_mib`, on a disk with `free_mib`. */
static bool holds_the_log(uint64_t log_mib, int64_t free_mib)
{
    uint64_t later = node->apply.index + 1000;
    fake.log.bytes = log_mib << 20;
    faults.free_bytes = free_mib << 20;
    run(2 * FEW_TURNS); /* The node checks its free space once a second. */
    return snapshot_sender_keep(node, later) < later;
}

static void a_member_that_never_finishes_holds_a_bounded_log(void **state)
{
    (void)state;
    add_lagging_member();
    assert_true(holds_the_log(250, 10000));
    assert_false(holds_the_log(270, 10000));
    node->settings.log_keep_bytes = 100 << 20;
    assert_true(holds_the_log(350, 10000));
    assert_false(holds_the_log(370, 10000));
}

static void a_larger_state_may_hold_a_longer_log(void **state)
{
    (void)state;
    add_lagging_member();
    put_megabytes(10);
    assert_true(holds_the_log(275, 10000));
    assert_false(holds_the_log(280, 10000));
}

static void the_held_log_leaves_half_of_the_free_space(void **state)
{
    (void)state;
    add_lagging_member();
    assert_true(holds_the_log(90, 110));
    assert_false(holds_the_log(110, 90));
    node->settings.log_keep_bytes = 1000 << 20;
    assert_false(holds_the_log(199, 1));
}

/* The clock stands still, so only the failed commit can tell the node that another program has filled the disk. */
static void a_failed_commit_updates_the_free_space(void **state)
{
    (void)state;
    add_lagging_member();
    assert_true(holds_the_log(90, 10000));
    fake.clock.turn_ms = 0;
    while (state_committing(node->contents.state)) run(1);
    faults.free_bytes = 1 << 20;
    rows_put(state_rows(node->contents.state), SLICE("~"), SLICE("value"));
    node->disk.committing.due_ms = 0;
    while (!node->disk.committing.blocked) run(1);
    assert_false(holds_the_log(90, 1));
    assert_int_equal(node->view.disk.free_bytes, 1 << 20);
}

int main(void)
{
    log_configure("error", "text");
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_member_that_leaves_releases_the_state, open_node, close_node),
        cmocka_unit_test_setup_teardown(a_blocked_log_ends_the_streams, open_node, close_node),
        cmocka_unit_test_setup_teardown(a_stream_ends_before_the_state_fills_the_disk, open_node, close_node),
        cmocka_unit_test_setup_teardown(the_log_is_kept_while_a_member_makes_progress, open_node, close_node),
        cmocka_unit_test_setup_teardown(an_elected_leader_sends_a_snapshot_before_it_serves, open_node,
                                        close_node),
        cmocka_unit_test_setup_teardown(a_member_that_never_finishes_holds_a_bounded_log, open_node,
                                        close_node),
        cmocka_unit_test_setup_teardown(a_larger_state_may_hold_a_longer_log, open_node, close_node),
        cmocka_unit_test_setup_teardown(the_held_log_leaves_half_of_the_free_space, open_node, close_node),
        cmocka_unit_test_setup_teardown(a_failed_commit_updates_the_free_space, open_node, close_node),
        cmocka_unit_test_setup_teardown(a_growing_state_moves_the_stream_into_a_spool_while_that_fits,
                                        open_node, close_node),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
