// links: node_fake support
/* Requests that need a level which is about to rise wait for it. */
#include "coordd/node/cluster/levels.h"

#include "base/memory.h"
#include "coord/level.h"
#include "tests/support/rows_memory.h"
#include "tests/unit/node/fake/node.h"

static const struct raft_config members = {.members = {{.node = 1, .name = "n1", .membership = RAFT_VOTER},
                                                       {.node = 2, .name = "n2", .membership = RAFT_VOTER}},
                                           .member_count = 2};

/* Returns the outcome of the newest response since the last call, or 0. */
static enum outcome take_outcome(struct node *node)
{
    struct call_chain calls = fake_take_responses(node->pending);
    CHAIN_EACH (call, &calls, link) arena_free(&call->arena);
    return calls.last ? calls.last->response.outcome : (enum outcome)0;
}

/* --- a member of two, both of which can do more than the cluster --- */

static int open_node(void **state)
{
    fake_node_set_up(state);
    struct node *node = *state;
    node->settings.level = LEVEL_NEWEST;
    node->now_ms = 10000;
    node->request.session.id = 1;
    fake.raft.config = members;
    node->rows = rows_memory_new();
    level_begin(node->rows, LEVEL_FLOOR);
    levels_begin(node);
    reports_receive(node, 2, &(struct wire_about){.level = LEVEL_NEWEST, .cluster = LEVEL_FLOOR});
    return 0;
}

static int close_node(void **state)
{
    rows_memory_free(((struct node *)*state)->rows);
    return fake_node_tear_down(state);
}

static struct call question(uint64_t number)
{
    static uint64_t nothing[8];
    static struct operation newest;
    newest = *operation_by_name(SLICE("group.leader_ack"));
    newest.level = LEVEL_NEWEST;
    return (struct call){
        .number = number, .work.arrived_ms = 10000, .work.operation = &newest, .work.args = nothing};
}

static void they_go_on_when_it_has_risen(void **state)
{
    struct node *node = *state;
    struct call first = question(1), second = question(2);
    assert_true(levels_hold_or_reject(node, &first) && levels_hold_or_reject(node, &second));
    level_begin(node->rows, LEVEL_NEWEST);
    levels_tick(node);
    assert_ptr_equal(postponed_take_all(node).first, &first);
    assert_ptr_equal(first.link.next, &second);
    assert_int_equal(take_outcome(node), 0);
}

static void they_wait_for_members_of_whom_nothing_was_heard(void **state)
{
    struct node *node = *state;
    struct call early = question(1), late = question(2);
    memset(node->cluster.peer_infos.slots, 0, sizeof node->cluster.peer_infos.slots);
    node->cluster.reports.began_ms = node->now_ms - 2999;
    assert_true(levels_hold_or_reject(node, &early));
    assert_int_equal(take_outcome(node), 0);
    node->cluster.reports.began_ms--;
    assert_true(levels_hold_or_reject(node, &late));
    assert_int_equal(take_outcome(node), OUTCOME_CLUSTER_LEVEL);
    node->cluster.reports.began_ms++;
    late = question(2);
    reports_receive(node, 2, &(struct wire_about){.level = LEVEL_FLOOR, .cluster = LEVEL_FLOOR});
    assert_true(levels_hold_or_reject(node, &late));
    assert_int_equal(take_outcome(node), OUTCOME_CLUSTER_LEVEL);
}

/* Returns the outcome of a call that has waited for as long as the node holds calls. */
static enum outcome outcome_after_waiting(struct node *node)
{
    struct call call = question(1);
    call.work.arrived_ms = node->now_ms;
    assert_true(levels_hold_or_reject(node, &call));
    assert_ptr_equal(postponed_take_all(node).first, &call);
    node->now_ms += node_hold_ms(node);
    assert_true(levels_hold_or_reject(node, &call));
    return take_outcome(node);
}

static void a_node_that_is_behind_the_cluster_sends_the_client_elsewhere(void **state)
{
    struct node *node = *state;
    assert_int_equal(outcome_after_waiting(node), OUTCOME_CLUSTER_LEVEL);
    reports_receive(node, 2, &(struct wire_about){.level = LEVEL_NEWEST, .cluster = LEVEL_NEWEST});
    assert_int_equal(outcome_after_waiting(node), OUTCOME_STARTING);
}

static void a_node_without_a_session_does_not_know_the_level(void **state)
{
    struct node *node = *state;
    memset(node->cluster.peer_infos.slots, 0, sizeof node->cluster.peer_infos.slots);
    node->request.session.id = 0;
    assert_int_equal(outcome_after_waiting(node), OUTCOME_STARTING);
}

/* It would get what nobody waits for. */
static void but_not_that_of_a_client_that_has_gone(void **state)
{
    struct node *node = *state;
    struct call calls[] = {question(1), question(2), question(3), question(4)};
    for (size_t i = 0; i < 3; i++) assert_true(levels_hold_or_reject(node, &calls[i]));
    postponed_remove(node, &calls[2]);
    postponed_remove(node, &calls[0]);
    assert_true(levels_hold_or_reject(node, &calls[3]));
    level_begin(node->rows, LEVEL_NEWEST);
    levels_tick(node);
    assert_ptr_equal(postponed_take_all(node).first, &calls[1]);
    assert_ptr_equal(calls[1].link.next, &calls[3]);
    assert_null(calls[3].link.next);
}

/* Leadership would be handed to it, and the log would say again that it is wrong. */
static void a_new_link_makes_no_clock_right(void **state)
{
    struct node *node = *state;
    struct peer_clock *clock = &node->cluster.peer_infos.slots[0].clock;
    *clock = (struct peer_clock){.steady_ms = 5, .received_ms = 9000, .ahead_ms = 7000, .wrong = true};
    reports_greeted(node, 2);
    assert_true(clock->wrong && clock->ahead_ms == 7000 && !clock->steady_ms);
    assert_int_equal(node->cluster.peer_infos.slots[0].level, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(they_wait_for_members_of_whom_nothing_was_heard, open_node,
                                        close_node),
        cmocka_unit_test_setup_teardown(they_go_on_when_it_has_risen, open_node, close_node),
        cmocka_unit_test_setup_teardown(a_node_that_is_behind_the_cluster_sends_the_client_elsewhere,
                                        open_node, close_node),
        cmocka_unit_test_setup_teardown(a_node_without_a_session_does_not_know_the_level, open_node,
                                        close_node),
        cmocka_unit_test_setup_teardown(but_not_that_of_a_client_that_has_gone, open_node, close_node),
        cmocka_unit_test_setup_teardown(a_new_link_makes_no_clock_right, open_node, close_node),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
