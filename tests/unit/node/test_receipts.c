// links: node_fake support
/* When a follower sends receipts, and when the leader accepts an offer on its behalf. */
#include "coord/lease/lease.h"
#include "coord/grant/wait.h"
#include "tests/support/rows_memory.h"
#include "tests/unit/node/fake/node.h"

enum { FOLLOWER = 2, LEADER = 3, TERM = 5 };

static uint64_t session;

static void run(struct node *node, const struct operation *operation, const void *args)
{
    struct command command;
    struct apply apply;
    node_propose(node, operation, args, session, 0);
    fake_node_apply(node, TERM, &command, &apply);
    receipts_note_offers(node, &apply);
}

static void run_on_lock(struct node *node, const char *name, const char *const *pairs)
{
    const struct operation *operation = operation_by_name(slice_text(name));
    void *args = arena_alloc(&node->turn, operation->args->size);
    struct setting setting = {.record = operation->args, .data = args, .arena = &node->turn};
    for (; *pairs; pairs += 2)
        assert_true(setting_text(&setting, record_field(operation->args, slice_text(pairs[0])),
                                 slice_text(pairs[1])));
    assert_true(setting_done(&setting));
    run(node, operation, args);
}

/* Returns how many entries the leader appends if its turn comes `late_ms` after that receipt. */
static uint64_t appended(struct node *node, uint64_t term, uint64_t index, uint64_t late_ms)
{
    uint64_t before = fake.log.last;
    receipts_receive(node, FOLLOWER, &(struct wire_receipt){session, term, index});
    node->now_ms += late_ms;
    receipts_turn(node);
    return fake.log.last - before;
}

static void only_a_recent_receipt_for_the_offers_entry_accepts_it(void **state)
{
    struct node *node = *state;
    const char *const acquire[] = {"name", "a", "ttl", "5m", "wait", "10s", NULL};
    node->rows = rows_memory_begun();
    node->leader.term = TERM;
    run(node, operation_lease_session, &(struct lease_session_args){.node = FOLLOWER, .nonce = 1});
    session = lease_session_of(node->rows, FOLLOWER);
    run_on_lock(node, "lock.acquire", acquire);
    run_on_lock(node, "lock.acquire", acquire);
    assert_int_equal(appended(node, TERM, 3, 0), 0);
    run_on_lock(node, "lock.release", (const char *const[]){"name", "a", "token", "2", NULL});
    assert_int_equal(appended(node, TERM, 3, 0), 0);
    assert_int_equal(appended(node, TERM - 1, 4, 0), 0);
    assert_int_equal(appended(node, TERM, 4, FAKE_HEARTBEAT_MS + 1), 0);
    assert_int_equal(appended(node, TERM, 4, 0), 1);
    assert_int_equal(appended(node, TERM, 5, 0), 0);
    struct command command;
    struct apply apply;
    fake_node_apply(node, TERM, &command, &apply);
    assert_ptr_equal(command.operation, operation_wait_take);
    assert_int_equal(((const struct wait_take_args *)command.args)->index, 3);
    rows_memory_free(node->rows);
}

/* Returns whether the follower sends a receipt for a new entry, after that round trip under a write load. */
static bool sends_receipt(struct node *node, uint64_t trip_ms)
{
    node->saved_ms = node->status.heard_ms = node->now_ms += 1000;
    distance_add_sample(&node->cluster.peer_infos.slots[0].clock.round_trip, trip_ms,
                        node->apply.bytes += 1000000, node->now_ms);
    node->status.last_index++;
    receipts_turn(node);
    return fake_take_frame(LEADER, WIRE_RECEIPT);
}

static void receipts_follow_a_route_that_changes_under_load(void **state)
{
    struct node *node = *state;
    node->status =
        (struct raft_status){.role = RAFT_FOLLOWER, .leader = LEADER, .term = TERM, .last_term = TERM};
    node->cluster.peer_infos.slots[0].node = LEADER;
    node->request.session.id = 1;
    node->pending->waiter_count = 1;
    assert_true(sends_receipt(node, 10));
    assert_false(sends_receipt(node, 1));
    assert_false(sends_receipt(node, 20));
    assert_true(sends_receipt(node, 300));
    assert_false(sends_receipt(node, 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_a_recent_receipt_for_the_offers_entry_accepts_it,
                                        fake_node_set_up, fake_node_tear_down),
        cmocka_unit_test_setup_teardown(receipts_follow_a_route_that_changes_under_load, fake_node_set_up,
                                        fake_node_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
