// links: node_fake support
/* How long a crowded cluster waits for its clients after a member has left or returned. */
#include "tests/unit/node/fake/node.h"

enum { PEER = 2, RECONNECT_MS = 5000, WAIT_MS = 20000 };

static struct peer_link_state peer_link;

static struct peer_link_state link_state(const struct peers *peers, uint64_t to)
{
    (void)peers, (void)to;
    return peer_link;
}

static uint64_t remaining_after(struct node *node, uint64_t ms)
{
    node->now_ms += ms;
    settling_send(node, PEER);
    return settling_remaining_ms(node);
}

static uint64_t set_link(struct node *node, bool up)
{
    peer_link.up = up;
    return remaining_after(node, 1);
}

static struct node *connect_peer(void **state, uint64_t own_reconnect_ms)
{
    fake.raft.config = (struct raft_config){.members = {{.node = 1}, {.node = PEER}}, .member_count = 2};
    fake.network.link_state = link_state;
    node_set_reconnect_ms(*state, own_reconnect_ms);
    assert_int_equal(set_link(*state, false), 0);
    assert_int_equal(set_link(*state, true), 0);
    return *state;
}

static void a_small_cluster_neither_waits_nor_reports(void **state)
{
    struct node *node = connect_peer(state, 0);
    assert_int_equal(set_link(node, false), 0);
    assert_int_equal(set_link(node, true), 0);
    assert_null(fake_take_frame(PEER, WIRE_CROWD));
}

static void a_crowd_is_remembered_while_it_moves(void **state)
{
    struct node *node = connect_peer(state, 0);
    settling_receive(node, &(struct wire_crowd){.reconnect_ms = RECONNECT_MS});
    assert_int_equal(set_link(node, false), WAIT_MS);
    assert_int_equal(remaining_after(node, 59000), 0);
    assert_int_equal(set_link(node, true), WAIT_MS);
    assert_int_equal(((const struct wire_crowd *)fake_take_frame(PEER, WIRE_CROWD))->settling_ms, WAIT_MS);
    assert_int_equal(remaining_after(node, 61000), 0);
    assert_int_equal(set_link(node, false), 0);
}

static void a_removal_counts(void **state)
{
    struct node *node = connect_peer(state, RECONNECT_MS);
    fake.raft.config.member_count = 1;
    assert_int_equal(remaining_after(node, WAIT_MS), WAIT_MS);
    assert_int_equal(remaining_after(node, WAIT_MS), 0);
}

static void a_flapping_member_counts_once(void **state)
{
    struct node *node = connect_peer(state, RECONNECT_MS);
    for (int i = 0; i < 20; i++) {
        set_link(node, i % 2);
        assert_int_equal(remaining_after(node, WAIT_MS / 2) != 0, i < 2);
    }
}

static void a_reported_wait_is_bounded_and_not_repeated(void **state)
{
    struct node *node = connect_peer(state, 0);
    settling_receive(node, &(struct wire_crowd){UINT64_MAX, UINT64_MAX});
    assert_int_equal(remaining_after(node, 0), 40000);
    assert_null(fake_take_frame(PEER, WIRE_CROWD));
    assert_int_equal(set_link(node, false), 40000);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, fake_node_set_up, fake_node_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(a_small_cluster_neither_waits_nor_reports),
        CASE(a_crowd_is_remembered_while_it_moves),
        CASE(a_removal_counts),
        CASE(a_flapping_member_counts_once),
        CASE(a_reported_wait_is_bounded_and_not_repeated),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
