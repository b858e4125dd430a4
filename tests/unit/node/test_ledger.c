// links: node_fake support
/* What the leader of three voters concludes from its own free space and from that of the others. */
#include "coord/history/history.h"
#include "coordd/node/disk/space.h"
#include "tests/support/rows_memory.h"
#include "tests/unit/node/fake/node.h"

#define MIB INT64_C(1048576)

static int set_up(void **state)
{
    fake_node_set_up(state);
    struct node *node = *state;
    node->rows = rows_memory_begun();
    node->leader.term = 1;
    fake.raft.config.member_count = 3;
    for (uint64_t id = 1; id <= 3; id++) {
        fake.raft.config.members[id - 1] = (struct raft_member){.node = id, .membership = RAFT_VOTER};
        node->cluster.peer_infos.slots[id].node = id;
    }
    return 0;
}

static int tear_down(void **state)
{
    rows_memory_free(((struct node *)*state)->rows);
    return fake_node_tear_down(state);
}

static enum space_level measure(struct node *node, int64_t free_mib, int64_t size_mib)
{
    node->now_ms += 1000;
    fake.disk_free_bytes = free_mib * MIB;
    fake.disk_size_bytes = size_mib * MIB;
    ledger_measure(node);
    history_space_measure(node);
    return node->disk.ledger.level;
}

static const char *fate_of(struct node *node, const char *name)
{
    const struct operation *operation = operation_by_name(slice_text(name));
    const void *args = arena_alloc(&node->turn, operation->args->size);
    ledger_measure(node);
    if (space_refusal(node, operation, args)) return "rejected";
    return space_admits(node, operation, args) ? "proposed" : "held";
}

static void the_warning_scales_with_the_volume(void **state)
{
    assert_int_equal(measure(*state, 900, 1024), SPACE_AMPLE);
    assert_int_equal(measure(*state, 200, 1024), SPACE_LOW);
    assert_int_equal(measure(*state, 900, 100000), SPACE_LOW);
    assert_int_equal(measure(*state, 1100, 100000), SPACE_AMPLE);
    assert_int_equal(measure(*state, 100, 200), SPACE_SCARCE);
}

static void report_free(struct node *node, uint64_t id, uint64_t mib)
{
    node->cluster.peer_infos.slots[id].has_health = true;
    node->cluster.peer_infos.slots[id].health.free_bytes = mib * MIB;
}

static void new_tasks_need_a_quorum_above_the_reserve(void **state)
{
    struct node *node = *state;
    fake.state.space.file_bytes = 1000 * MIB;
    report_free(node, 2, 1600);
    report_free(node, 3, 1400);
    measure(node, 600, 100000);
    assert_int_equal(node->disk.ledger.task_room_bytes, 88 * MIB);
    assert_string_equal(fate_of(node, "queue.enqueue"), "proposed");
    report_free(node, 2, 1500);
    assert_string_equal(fate_of(node, "queue.enqueue"), "rejected");
    assert_string_equal(fate_of(node, "schedule.run"), "rejected");
    assert_string_equal(fate_of(node, "lock.acquire"), "proposed");
}

static void space_is_granted_only_once(void **state)
{
    struct node *node = *state;
    measure(node, 500, 1024);
    assert_false(ledger_reserve(node, SPACE_FOR_COMPACTION, 501 * MIB));
    assert_true(ledger_reserve(node, SPACE_FOR_COMPACTION, 300 * MIB));
    assert_false(ledger_reserve(node, SPACE_FOR_BACKUP, 300 * MIB));
    ledger_measure(node); /* No compaction is running. */
    assert_true(ledger_reserve(node, SPACE_FOR_BACKUP, 300 * MIB));
}

static struct peer_link_state without_n3(const struct peers *peers, uint64_t to)
{
    (void)peers;
    return (struct peer_link_state){.up = to != 3};
}

static void a_full_follower_counts_only_if_the_quorum_needs_it(void **state)
{
    struct node *node = *state;
    node->cluster.peer_infos.slots[2].full = true;
    assert_string_equal(fate_of(node, "kv.put"), "proposed");
    assert_false(ledger_cluster_is_full(node));
    fake.network.link_state = without_n3;
    assert_string_equal(fate_of(node, "kv.put"), "rejected");
    assert_true(ledger_cluster_is_full(node));
}

static void a_full_leader_holds_writes_for_its_successor(void **state)
{
    struct node *node = *state;
    fake.log.full = true;
    assert_string_equal(fate_of(node, "kv.put"), "held");
    assert_true(space_delays_commands(node));
    assert_string_equal(fate_of(node, "lock.release"), "proposed");
    assert_false(ledger_cluster_is_full(node));
    node->cluster.peer_infos.slots[2].full = true;
    assert_string_equal(fate_of(node, "kv.put"), "rejected");
    node->cluster.peer_infos.slots[2].full = false;
    node->now_ms += 10000;
    assert_string_equal(fate_of(node, "kv.put"), "rejected");
}

static void only_a_quorum_takes_the_minimum_history(void **state)
{
    struct node *node = *state;
    uint64_t member;
    measure(node, 400, 1024);
    struct history_limit_args limit = history_space_limit(node, &member);
    assert_true(limit.keeps_pins && limit.kept_bytes < 400 * MIB);
    measure(node, 40, 1024);
    assert_int_equal(history_space_limit(node, &member).kept_bytes, UINT64_MAX);
    node->cluster.peer_infos.slots[2].health.low = true;
    measure(node, 40, 1024);
    limit = history_space_limit(node, &member);
    assert_true(!limit.keeps_pins && limit.kept_bytes < MIB);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_warning_scales_with_the_volume, set_up, tear_down),
        cmocka_unit_test_setup_teardown(new_tasks_need_a_quorum_above_the_reserve, set_up, tear_down),
        cmocka_unit_test_setup_teardown(space_is_granted_only_once, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_full_follower_counts_only_if_the_quorum_needs_it, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_full_leader_holds_writes_for_its_successor, set_up, tear_down),
        cmocka_unit_test_setup_teardown(only_a_quorum_takes_the_minimum_history, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
