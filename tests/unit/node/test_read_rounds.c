// links: node_fake support
/* A leader serves a read, renews a lease or expires a lease only after a quorum has confirmed a read round
 * that began later than the request or the deadline. The tests assert these promises, not exact times. */
#include "tests/unit/node/leader_world.h"

enum { TTL_MS = 2000, AMPLE_MS = 20 * TURN_MS /* enough for any number of round trips that a test needs */ };

static uint64_t create_lease(void)
{
    const struct operation *create = operation_by_name(SLICE("lease.create"));
    return commit(create, words_args(&world.arena, create, "ttl=2s"));
}

static bool lease_exists(uint64_t lease)
{
    struct lease_row row;
    return lease_next(world.leader.rows, &world.arena, lease - 1, &row) && row.id == lease;
}

static const struct call *send_read(void)
{
    struct call *call = new_call(&world.leader, "lock.list", "");
    fake_node_add_question(&world.leader, call);
    return call;
}

static const struct call *send_renewal(uint64_t lease)
{
    char arguments[32];
    snprintf(arguments, sizeof arguments, "id=L%llx", (unsigned long long)lease);
    struct call *call = new_call(&world.leader, "lease.renew", arguments);
    fake_node_add_question(&world.leader, call);
    return call;
}

/* The leader's process is paused and partitioned while the other two nodes elect a leader and commit a write.
 * When it resumes, it still considers itself the leader. */
static void depose_leader_unnoticed(void)
{
    struct net *net = world.net;
    uint64_t old = world.leader.identity.node;
    net_isolate(net, old, true);
    net->nodes[old].raft = NULL;
    net_pass(net, 20 * (uint64_t)NET_ELECTION_MS);
    uint64_t successor = net_leader(net);
    assert_int_not_equal(successor, 0);
    uint64_t index = net_propose(net, successor, 1);
    net_pass(net, NET_ELECTION_MS);
    assert_true(index && net_status(net, successor).commit >= index);
    net->nodes[old].raft = world.leader.raft;
}

/* --- reads and renewals --- */

static void a_deposed_leader_serves_no_stale_read(void **state)
{
    (void)state;
    const struct call *before = send_read();
    run_connected(AMPLE_MS);
    assert_int_equal(before->response.outcome, OUTCOME_OK);
    depose_leader_unnoticed();
    const struct call *after = send_read();
    run_connected(AMPLE_MS);
    assert_int_equal(after->response.outcome, 0);
}

/* The new leader would not know of the renewal, and would expire the lease earlier than promised. */
static void a_deposed_leader_renews_no_lease(void **state)
{
    (void)state;
    uint64_t lease = create_lease();
    const struct call *before = send_renewal(lease);
    run_connected(AMPLE_MS);
    assert_int_equal(before->response.outcome, OUTCOME_OK);
    depose_leader_unnoticed();
    const struct call *after = send_renewal(lease);
    run_connected(AMPLE_MS);
    assert_int_equal(after->response.outcome, 0);
}

/* A follower serves a read from its own state once it has applied the index that the leader returns. */
static void a_deposed_leader_gives_a_follower_no_read_index(void **state)
{
    (void)state;
    question_remote_leases(&world.leader, follower_id(), &(struct wire_read_index){.number = 1});
    run_connected(AMPLE_MS);
    assert_non_null(fake_take_frame(0, WIRE_READ_INDEX_REPLY));
    depose_leader_unnoticed();
    question_remote_leases(&world.leader, follower_id(), &(struct wire_read_index){.number = 2});
    run_connected(AMPLE_MS);
    assert_null(fake_take_frame(0, WIRE_READ_INDEX_REPLY));
}

/* Another leader may have been elected between the heartbeats of the earlier round and the second read. */
static void a_read_does_not_share_a_round_that_began_before_it(void **state)
{
    (void)state;
    const struct call *first = send_read();
    turn();
    const struct call *second = send_read();
    net_deliver_all(world.net);
    run_delayed(AMPLE_MS);
    assert_int_equal(first->response.outcome, OUTCOME_OK);
    assert_int_equal(second->response.outcome, 0);
    run_connected(AMPLE_MS);
    assert_int_equal(second->response.outcome, OUTCOME_OK);
}

/* The followers would not know of a renewal that its round did not announce (contacts.h). */
static void a_lease_that_was_unknown_when_the_round_began_needs_another_round(void **state)
{
    (void)state;
    const struct operation *create = operation_by_name(SLICE("lease.create"));
    uint64_t index = node_propose(&world.leader, create, words_args(&world.arena, create, "ttl=2s"), 0, 0);
    uint64_t lease = index << LEASE_ENTRY_BITS;
    question_remote_leases(&world.leader, follower_id(),
                           &(struct wire_read_index){1, true, {&lease, 1}, {NULL, 0}});
    turn();
    run_connected(TURN_MS);
    assert_true(lease_exists(lease));
    assert_null(fake_take_frame(0, WIRE_RENEWAL_REPLY));
    run_connected(AMPLE_MS);
    const struct wire_read_index_reply *told = fake_take_frame(0, WIRE_RENEWAL_REPLY);
    assert_true(told && *(const uint64_t *)told->remaining_ms.items > 0);
}

/* --- expiry --- */

/* The renewal arrives within the TTL, but its round is still unconfirmed when the deadline passes. */
static void a_lease_that_was_renewed_in_time_survives_a_slow_quorum(void **state)
{
    (void)state;
    uint64_t lease = create_lease();
    send_read(); /* A leader expires nothing before its first confirmed round. */
    run_connected(TTL_MS - AMPLE_MS);
    const struct call *renewal = send_renewal(lease);
    run_delayed(TTL_MS / 2);
    assert_int_equal(renewal->response.outcome, 0);
    run_connected(AMPLE_MS);
    assert_true(lease_exists(lease));
    assert_int_equal(renewal->response.outcome, OUTCOME_OK);
}

/* A round that was confirmed before the deadline does not count. */
static void an_expiry_waits_for_a_round_that_began_after_the_deadline(void **state)
{
    (void)state;
    uint64_t lease = create_lease();
    const struct call *read = send_read();
    run_connected(TTL_MS - AMPLE_MS);
    assert_int_equal(read->response.outcome, OUTCOME_OK);
    run_delayed(TTL_MS);
    assert_int_equal(world.leader.view.expired_leases, 0);
    run_connected(AMPLE_MS);
    assert_int_equal(world.leader.view.expired_leases, 1);
    assert_false(lease_exists(lease));
}

/* --- checkpoints --- */

/* Runs the leader, which last heard from a quorum at `heard_ms`. Returns the remaining time in the newest
 * checkpoint that the leader has proposed, or 0 if there is none. */
static uint64_t checkpoint_after(uint64_t ms, uint64_t heard_ms)
{
    struct node *node = &world.leader;
    struct command command;
    uint64_t left_ms = 0;
    for (uint64_t until_ms = node->now_ms + ms; node->now_ms < until_ms; node->now_ms += TURN_MS) {
        node->status.heard_ms = heard_ms < node->now_ms ? heard_ms : node->now_ms;
        leader_tasks_propose(node);
    }
    for (size_t i = 0; i < NET_LOG_MAX; i++) {
        if (!fake.log.commands[i].size) continue;
        assert_true(command_decode(fake.log.commands[i], &world.arena, &command));
        if (command.operation != operation_lease_silent) continue;
        const struct lease_silent_args *args = command.args;
        left_ms = ((const struct lease_silent_item *)args->items.items)->left_ms;
    }
    return left_ms;
}

/* The followers of a leader that can send but not receive store its checkpoints, and the next leader commits
 * them. The client may have tried to renew for all that time. */
static void a_leader_that_hears_no_quorum_does_not_report_a_lease_as_silent(void **state)
{
    (void)state;
    create_lease();
    assert_int_equal(checkpoint_after(TTL_MS, world.leader.now_ms + TTL_MS / 3), 0);
}

static void a_checkpoint_does_not_count_the_time_without_a_quorum(void **state)
{
    (void)state;
    create_lease();
    uint64_t left_ms = checkpoint_after(TTL_MS, world.leader.now_ms + TTL_MS / 2 + HEARTBEAT_MS);
    assert_in_range(left_ms, TTL_MS / 2 - HEARTBEAT_MS, TTL_MS / 2);
}

/* The remaining time in the lease's committed checkpoint, or 0 if it has none. */
static uint64_t committed_checkpoint(uint64_t lease)
{
    struct lease_row row;
    assert_true(lease_next(world.leader.rows, &world.arena, lease - 1, &row) && row.id == lease);
    return row.left_ms;
}

/* The next leader would otherwise give the lease only the time of the checkpoint, and expire it early. */
static void a_renewal_succeeds_only_after_the_checkpoint_is_cleared(void **state)
{
    (void)state;
    uint64_t lease = create_lease();
    assert_int_not_equal(checkpoint_after(TTL_MS * 3 / 4, UINT64_MAX), 0);
    run_connected(AMPLE_MS);
    assert_int_not_equal(committed_checkpoint(lease), 0);
    const struct call *renewal = send_renewal(lease);
    for (uint64_t ms = 0; ms < AMPLE_MS && !renewal->response.outcome; ms += TURN_MS) run_connected(TURN_MS);
    assert_int_equal(renewal->response.outcome, OUTCOME_OK);
    assert_int_equal(committed_checkpoint(lease), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_world, close_world)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_deposed_leader_serves_no_stale_read),
        TEST(a_deposed_leader_renews_no_lease),
        TEST(a_deposed_leader_gives_a_follower_no_read_index),
        TEST(a_read_does_not_share_a_round_that_began_before_it),
        TEST(a_lease_that_was_unknown_when_the_round_began_needs_another_round),
        TEST(a_lease_that_was_renewed_in_time_survives_a_slow_quorum),
        TEST(an_expiry_waits_for_a_round_that_began_after_the_deadline),
        TEST(a_leader_that_hears_no_quorum_does_not_report_a_lease_as_silent),
        TEST(a_checkpoint_does_not_count_the_time_without_a_quorum),
        TEST(a_renewal_succeeds_only_after_the_checkpoint_is_cleared),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
