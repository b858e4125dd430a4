// links: daemon -Wl,--allow-multiple-definition -Wl,--wrap=raftlog_append,--wrap=raft_peers,--wrap=raftlog_bytes
/* When a node sends a snapshot to a member, and when it gives the snapshot up. The test controls the clock,
 * and decides when the snapshot's thread finishes. */
#include "coord/lease/lease.h"
#include "coordd/process/clock.h"
#include "coordd/process/log.h"
#include "coordd/node/context.h"
#include "coordd/node/node.h"
#include "coordd/node/wire.h"
#include "coordd/peers/peers.h"
#include "storage/raftlog.h"
#include "storage/snapshot.h"
#include "tests/support/calls.h"
#include "tests/unit/storage/storage_test.h"

enum { TURN_MS = 100, FEW_TURNS = 10, MANY_TURNS = 200 };

static uint64_t now_ms = 100000;
static bool log_full, member_lags;
static uint64_t log_bytes; /* 0 selects the real size. */
static unsigned chunks_sent;
static char *directory;
static struct mailbox *mailbox;
static struct node *node;
static struct snapshot {
    struct snapshot_place place;
    bool stopped, complete, failed, ended;
    bool waited; /* The node thread has waited for the snapshot's thread. */
} written;

/* --- replacements for the clocks, the API threads, the network, the log and the snapshot --- */

uint64_t boottime_ms(void)
{
    return now_ms;
}

uint64_t steady_us(void)
{
    return now_ms * 1000;
}

void peers_wait(struct peers *peers, uint64_t until_ms)
{
    (void)peers, (void)until_ms;
    now_ms += TURN_MS;
}

void mailbox_deliver(struct call_chain calls)
{
    if (calls.first) call_free(calls.first);
}

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker defines these names
int __real_raftlog_append(struct raftlog *log, const struct raftlog_write *write);
int __wrap_raftlog_append(struct raftlog *log, const struct raftlog_write *write);
int __wrap_raftlog_append(struct raftlog *log, const struct raftlog_write *write)
{
    return log_full ? -ENOSPC : __real_raftlog_append(log, write);
}

size_t __real_raft_peers(const struct raft *raft, struct raft_peer_status *peers);
size_t __wrap_raft_peers(const struct raft *raft, struct raft_peer_status *peers);
size_t __wrap_raft_peers(const struct raft *raft, struct raft_peer_status *peers)
{
    if (!member_lags) return __real_raft_peers(raft, peers);
    peers[0] = (struct raft_peer_status){.node = 2, .state = RAFT_PEER_NEEDS_SNAPSHOT, .heard_ms = now_ms};
    return 1;
}

uint64_t __real_raftlog_bytes(const struct raftlog *log);
uint64_t __wrap_raftlog_bytes(const struct raftlog *log);
uint64_t __wrap_raftlog_bytes(const struct raftlog *log)
{
    return log_bytes ? log_bytes : __real_raftlog_bytes(log);
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)

bool node_send(struct node *sender, uint64_t to, enum wire_kind kind, const void *data)
{
    (void)sender, (void)to, (void)data;
    chunks_sent += kind == WIRE_CHUNK;
    return true;
}

uint64_t snapshot_chunks(const struct snapshot *snapshot)
{
    return snapshot->complete ? 1 : 0;
}

bool snapshot_chunk(struct snapshot *snapshot, uint64_t number, struct arena *arena, struct slice *chunk)
{
    (void)number, (void)arena;
    *chunk = SLICE("rows");
    return snapshot->complete;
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
    snapshot->waited = !snapshot->complete && !snapshot->failed;
    snapshot->ended = true;
}

/* --- tests --- */

static void run(int turns)
{
    for (int i = 0; i < turns; i++) node_turn(node);
}

static int begin_writing(void **state)
{
    (void)state;
    char error[256] = "";
    directory = temporary_directory();
    mailbox = mailbox_new();
    struct node_settings settings = {
        .data_dir = directory, .heartbeat_ms = TURN_MS, .election_ms = 1000, .mailbox = mailbox};
    node = node_open(&settings, error, sizeof error);
    if (!node) return -1;
    for (int i = 0; i < MANY_TURNS && !mailbox_view(mailbox).ready; i++) node_turn(node);
    written = (struct snapshot){0};
    node->disk.snapshot_sender =
        (struct snapshot_sender){.snapshot = &written, .writing = true, .wanted_ms = now_ms};
    return 0;
}

static int close_node(void **state)
{
    (void)state;
    log_full = member_lags = false;
    log_bytes = 0;
    faults_clear();
    if (node->disk.saving.blocked) run(FEW_TURNS); /* The waiting request is freed with its response. */
    node_close(node);
    mailbox_free(mailbox);
    remove_tree(directory);
    free(directory);
    return 0;
}

static void block_the_log(void)
{
    struct call *call = call_new();
    call->request.operation = operation_lease_create;
    call->request.args = arena_alloc(&call->arena, call->request.operation->args->size);
    memcpy((char *)call->request.args + record_field(call->request.operation->args, SLICE("ttl"))->offset,
           &(uint64_t){60000}, sizeof(uint64_t));
    call->request.arrived_ms = now_ms;
    log_full = true;
    mailbox_submit(mailbox, one_call(call));
    run(FEW_TURNS);
    assert_true(node->disk.saving.blocked);
}

static void assert_freed_after_its_thread_has_stopped(void)
{
    assert_false(written.waited);
    assert_true(written.stopped);
    written.failed = true;
    run(1);
    assert_true(written.ended);
}

/* On a slow disk, the thread's flush can take longer than an election timeout. */
static void the_node_does_not_wait_for_a_snapshot_that_no_member_needs(void **state)
{
    (void)state;
    run(MANY_TURNS);
    assert_freed_after_its_thread_has_stopped();
}

/* The snapshot's file may be what has filled the disk. */
static void a_blocked_log_stops_the_writing_of_a_snapshot(void **state)
{
    (void)state;
    block_the_log();
    assert_freed_after_its_thread_has_stopped();
}

static void a_blocked_log_frees_a_complete_snapshot(void **state)
{
    (void)state;
    written.complete = true;
    run(FEW_TURNS);
    assert_false(written.ended);
    block_the_log();
    assert_true(written.ended);
}

/* The leader may need the lagging member to commit the first entry of its term. */
static void an_elected_leader_sends_a_snapshot_before_it_serves(void **state)
{
    (void)state;
    written.complete = member_lags = true;
    node->leader.term = 0;
    snapshot_sender_send(node);
    assert_int_equal(chunks_sent, 1);
}

/* Returns whether the snapshot prevents the trimming of a log of `log_mib`, on a disk with `free_mib`. */
static bool holds_the_log(uint64_t log_mib, int64_t free_mib)
{
    enum { LATER_INDEX = 1000 };
    log_bytes = log_mib << 20;
    faults.free_bytes = free_mib << 20;
    run(2 * FEW_TURNS); /* The node checks its free space once a second. */
    return snapshot_sender_keep(node, LATER_INDEX) < LATER_INDEX;
}

/* A member with a full disk stays reachable, and restarts the transfer indefinitely. */
static void a_member_that_never_finishes_holds_a_bounded_log(void **state)
{
    (void)state;
    written.complete = member_lags = true;
    for (int i = 0; i < FEW_TURNS; i++) {
        assert_true(holds_the_log(250, 10000));
        snapshot_sender_acknowledged(node, 2, &(struct wire_chunk_taken){node->status.term, 0, 0, WIRE_BAD});
    }
    assert_false(holds_the_log(270, 10000));
    node->settings.log_keep_bytes = 100 << 20;
    assert_true(holds_the_log(350, 10000));
    assert_false(holds_the_log(370, 10000));
}

static void a_larger_state_may_hold_a_longer_log(void **state)
{
    static const uint8_t value[1 << 20];
    (void)state;
    written.complete = member_lags = true;
    while (state_committing(node->contents.state)) run(1);
    for (char i = 0; i < 10; i++)
        rows_put(state_rows(node->contents.state), slice_of((char[]){'~', i}, 2),
                 slice_of(value, sizeof value));
    assert_int_equal(state_commit(node->contents.state), 0);
    assert_true(holds_the_log(275, 10000));
    assert_false(holds_the_log(280, 10000));
}

static void the_held_log_leaves_half_of_the_free_space(void **state)
{
    (void)state;
    written.complete = member_lags = true;
    assert_true(holds_the_log(90, 110));
    assert_false(holds_the_log(110, 90));
    node->settings.log_keep_bytes = 1000 << 20;
    assert_false(holds_the_log(199, 1));
}

/* Otherwise the node would replace the snapshot, and would have to wait for its thread. */
static void a_snapshot_that_is_being_written_always_holds_the_log(void **state)
{
    (void)state;
    member_lags = true;
    assert_true(holds_the_log(1000, 100));
}

int main(void)
{
    log_configure("error", "text");
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_node_does_not_wait_for_a_snapshot_that_no_member_needs,
                                        begin_writing, close_node),
        cmocka_unit_test_setup_teardown(a_blocked_log_stops_the_writing_of_a_snapshot, begin_writing,
                                        close_node),
        cmocka_unit_test_setup_teardown(a_blocked_log_frees_a_complete_snapshot, begin_writing, close_node),
        cmocka_unit_test_setup_teardown(an_elected_leader_sends_a_snapshot_before_it_serves, begin_writing,
                                        close_node),
        cmocka_unit_test_setup_teardown(a_member_that_never_finishes_holds_a_bounded_log, begin_writing,
                                        close_node),
        cmocka_unit_test_setup_teardown(a_larger_state_may_hold_a_longer_log, begin_writing, close_node),
        cmocka_unit_test_setup_teardown(the_held_log_leaves_half_of_the_free_space, begin_writing,
                                        close_node),
        cmocka_unit_test_setup_teardown(a_snapshot_that_is_being_written_always_holds_the_log, begin_writing,
                                        close_node),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
