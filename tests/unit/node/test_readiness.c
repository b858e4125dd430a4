// links: node_fake support
/* What a follower serves under each fault, and when it reports that it is ready. */
#include "coordd/node/readiness.h"

#include "coord/level.h"
#include "coord/primitive/backup.h"
#include "coord/store/key.h"
#include "tests/support/rows_memory.h"
#include "tests/unit/node/fake/node.h"

enum { STEP_MS = 100, PATIENCE_MS = 5000 };

/* The leader is heard in every turn. Returns whether the node is ready at the end. */
static bool run(struct node *node, uint64_t duration_ms, bool keeps_up)
{
    bool ready = false;
    for (uint64_t spent_ms = 0; spent_ms < duration_ms; spent_ms += STEP_MS) {
        node->status.heard_ms = node->now_ms += STEP_MS;
        if (keeps_up) node->apply.current_ms = node->now_ms;
        ready = readiness_check(node);
    }
    return ready;
}

static void set_in_flight(struct node *node, struct proposal *proposal)
{
    node->request.proposals.sent.first = proposal;
}

static int set_up(void **state)
{
    fake_node_set_up(state);
    struct node *node = *state;
    node->status.leader = 2;
    node->request.session.id = 3;
    node->request.session.until_ms = UINT64_MAX;
    set_in_flight(node, NULL);
    return run(node, STEP_MS, true) ? 0 : -1;
}

static int tear_down(void **state)
{
    set_in_flight(*state, NULL);
    return fake_node_tear_down(state);
}

static void a_stuck_write_ends_readiness_until_it_completes(void **state)
{
    struct node *node = *state;
    set_in_flight(node, &(struct proposal){.number = 7});
    assert_true(run(node, PATIENCE_MS, true));
    assert_false(run(node, STEP_MS, true));
    set_in_flight(node, NULL);
    assert_true(run(node, STEP_MS, true));
}

static void a_node_that_always_has_writes_in_flight_is_ready(void **state)
{
    struct node *node = *state;
    struct proposal proposal = {0};
    set_in_flight(node, &proposal);
    for (; proposal.number < 5; proposal.number++) assert_true(run(node, PATIENCE_MS / 2, true));
}

static void a_follower_that_is_far_behind_is_not_ready(void **state)
{
    struct node *node = *state;
    assert_true(run(node, PATIENCE_MS - STEP_MS, false));
    assert_false(run(node, STEP_MS, false));
    assert_true(run(node, STEP_MS, true));
}

static void a_full_disk_ends_readiness_only_when_the_log_is_blocked(void **state)
{
    struct node *node = *state;
    node->disk.ledger.level = SPACE_FULL;
    node->disk.committing.blocked = true;
    assert_true(run(node, 2 * (uint64_t)PATIENCE_MS, true));
    node->disk.saving.blocked = true;
    assert_false(run(node, STEP_MS, true));
}

static void a_node_that_admits_no_request_is_not_ready(void **state)
{
    fake.access_is_not_ready = true;
    assert_false(run(*state, STEP_MS, true));
}

static struct verdict verdict_on(struct node *node, const char *name, bool stale)
{
    struct call call = {.work.operation = operation_by_name(slice_text(name)), .request.stale = stale};
    call.work.args = arena_alloc(&node->turn, call.work.operation->args->size);
    return readiness_of_call(node, &call);
}

static void assert_data_requests(struct node *node, enum outcome outcome)
{
    assert_int_equal(verdict_on(node, "kv.put", false).outcome, outcome);
    assert_int_equal(verdict_on(node, "lock.renew", false).outcome, outcome);
    assert_int_equal(verdict_on(node, "kv.get", false).outcome, outcome);
    assert_int_equal(verdict_on(node, "kv.get", true).outcome, outcome);
    assert_int_equal(verdict_on(node, "watch.keys", false).outcome, outcome);
    assert_int_equal(verdict_on(node, "cluster.get", false).outcome, OUTCOME_OK);
}

static bool keeps_waits(struct node *node)
{
    return readiness_of_service(node, SERVICE_WAITS).outcome == OUTCOME_OK;
}

static void a_blocked_node_sends_its_clients_elsewhere(void **state)
{
    struct node *node = *state;
    node->disk.saving.blocked = true;
    run(node, STEP_MS, true);
    assert_true(keeps_waits(node));
    run(node, FAKE_ELECTION_MS, true);
    assert_data_requests(node, OUTCOME_NODE_UNAVAILABLE);
    assert_false(keeps_waits(node));
    node->disk.saving.blocked = false;
    assert_data_requests(node, OUTCOME_OK);
}

static void only_a_full_quorum_gives_a_final_error(void **state)
{
    struct node *node = *state;
    node->disk.saving.blocked = true;
    node->disk.ledger.quorum_level = SPACE_FULL;
    run(node, PATIENCE_MS, true);
    assert_int_equal(verdict_on(node, "kv.put", false).outcome, OUTCOME_STORAGE_FULL);
    assert_int_equal(verdict_on(node, "lock.renew", false).outcome, OUTCOME_NODE_UNAVAILABLE);
    assert_int_equal(verdict_on(node, "kv.delete", false).outcome, OUTCOME_OK);
    assert_int_equal(verdict_on(node, "kv.get", true).outcome, OUTCOME_OK);
}

static void an_empty_node_serves_no_data(void **state)
{
    struct node *node = *state;
    node->rows = rows_memory_begun();
    node->request.session.id = 0;
    assert_true(verdict_on(node, "watch.keys", false).postpones);
    run(node, node_hold_ms(node), true);
    assert_false(verdict_on(node, "watch.keys", false).postpones);
    assert_data_requests(node, OUTCOME_STARTING);
    rows_memory_free(node->rows);
}

static void old_data_is_only_inspected_and_rescued(void **state)
{
    struct node *node = *state;
    node->rows = rows_memory_new();
    level_begin(node->rows, LEVEL_FLOOR - 1);
    assert_true(verdict_on(node, "kv.get", false).postpones && verdict_on(node, "kv.get", true).postpones);
    assert_false(run(node, node_hold_ms(node), true));
    assert_false(verdict_on(node, "kv.put", false).postpones);
    assert_data_requests(node, OUTCOME_STARTING);
    assert_non_null(strstr(node->view.unavailable, "restart all nodes"));
    assert_int_equal(verdict_on(node, "cluster.remove", false).outcome, OUTCOME_OK);
    for (int stale = 0; stale < 2; stale++) {
        struct call backup = {.work.operation = operation_backup, .request.stale = stale};
        assert_int_equal(readiness_of_call(node, &backup).outcome, OUTCOME_OK);
    }
    level_begin(node->rows, LEVEL_FLOOR);
    assert_true(run(node, STEP_MS, true));
    assert_data_requests(node, OUTCOME_OK);
    rows_memory_free(node->rows);
}

static void an_unsteady_link_does_not_hide_the_lag(void **state)
{
    struct node *node = *state;
    run(node, PATIENCE_MS / 2, false);
    node->now_ms += PATIENCE_MS;
    readiness_check(node);
    run(node, STEP_MS, false);
    assert_true(keeps_waits(node));
    run(node, PATIENCE_MS / 2, false);
    assert_false(keeps_waits(node));
    assert_int_equal(verdict_on(node, "kv.put", false).outcome, OUTCOME_NODE_UNAVAILABLE);
    assert_int_equal(verdict_on(node, "lock.renew", false).outcome, OUTCOME_NODE_UNAVAILABLE);
    assert_int_equal(verdict_on(node, "kv.get", false).outcome, OUTCOME_NODE_UNAVAILABLE);
    assert_int_equal(verdict_on(node, "watch.keys", false).outcome, OUTCOME_NODE_UNAVAILABLE);
    assert_int_equal(verdict_on(node, "kv.get", true).outcome, OUTCOME_OK);
}

static void only_the_first_long_turn_is_excused(void **state)
{
    struct node *node = *state;
    node->now_ms += PATIENCE_MS;
    run(node, STEP_MS, false);
    assert_true(keeps_waits(node));
    node->now_ms += PATIENCE_MS;
    run(node, STEP_MS, false);
    assert_false(keeps_waits(node));
}

static void a_long_flush_counts_in_its_own_turn(void **state)
{
    struct node *node = *state;
    node->now_ms += PATIENCE_MS;
    run(node, STEP_MS, false);
    node->saved_ms = node->now_ms + PATIENCE_MS;
    readiness_check(node);
    assert_false(keeps_waits(node));
}

static void a_node_that_the_leader_does_not_hear_is_lagging(void **state)
{
    struct node *node = *state;
    node->request.session.until_ms = node->now_ms + SESSION_TTL_MS;
    assert_true(run(node, PATIENCE_MS, true));
    assert_false(run(node, PATIENCE_MS, true) || keeps_waits(node));
}

static void an_isolated_node_keeps_only_stale_reads(void **state)
{
    struct node *node = *state;
    node->leader.unknown_since_ms = node->now_ms;
    node->now_ms += SESSION_TTL_MS - 1;
    assert_true(keeps_waits(node));
    node->now_ms++;
    assert_false(keeps_waits(node));
    assert_int_equal(verdict_on(node, "watch.keys", false).outcome, OUTCOME_NO_LEADER);
    assert_int_equal(verdict_on(node, "kv.get", true).outcome, OUTCOME_OK);
}

static struct peer_link_state refused_link(const struct peers *peers, uint64_t to)
{
    (void)peers, (void)to;
    return (struct peer_link_state){.refused = true};
}

static void waits_outlast_an_outage_and_the_election_after_it(void **state)
{
    struct node *node = *state;
    fake.raft.config.member_count = 3;
    for (size_t i = 0; i < 3; i++)
        fake.raft.config.members[i] = (struct raft_member){.node = i + 1, .membership = RAFT_VOTER};
    fake.network.link_state = refused_link;
    node->status.leader = 0;
    node->leader.unknown_since_ms = node->now_ms;
    run(node, 2 * (uint64_t)SESSION_TTL_MS, false);
    fake.network.link_state = NULL;
    run(node, SESSION_TTL_MS - STEP_MS, false);
    assert_true(keeps_waits(node));
    run(node, STEP_MS, false);
    assert_false(keeps_waits(node));
}

/* Each part of a node has degrees of harm, from none to the gravest. Together they reach every row of the table. */
enum part { LINK, DISK, STATE, PROCESS, PARTS };
enum { LINK_STUCK = 1, LINK_SLOW, LINK_CUT, LINK_DEGREES };
enum { DISK_JUST_FULL = 1, DISK_FULL, DISK_LONG_FULL, DISK_DEGREES };
enum { STATE_STARTING = 1, STATE_NO_SESSION, STATE_EMPTY, STATE_DEGREES };

static unsigned withheld_at(struct node *node, const unsigned harm[PARTS])
{
    static const uint64_t full_for_ms[DISK_DEGREES] = {
        [DISK_FULL] = FAKE_ELECTION_MS, [DISK_LONG_FULL] = SESSION_TTL_MS};
    unsigned withheld = 0;
    node->readiness.stuck = harm[LINK] == LINK_STUCK;
    node->readiness.lagging = harm[LINK] == LINK_SLOW;
    node->leader.unknown_since_ms = harm[LINK] == LINK_CUT;
    node->disk.saving.blocked = harm[DISK] >= DISK_JUST_FULL;
    node->readiness.blocked_since_ms = node->now_ms - full_for_ms[harm[DISK]];
    node->request.session.id = harm[STATE] < STATE_STARTING;
    node->request.session.requested_ms = harm[STATE] >= STATE_NO_SESSION;
    node->request.session.until_ms = SESSION_TTL_MS;
    node->rows = rows_memory_begun();
    struct key session = key_numbered(KEY_SESSION, node->identity.node);
    if (harm[STATE] != STATE_EMPTY) rows_set_number(node->rows, key_slice(&session), 1);
    node->stopping = harm[PROCESS];
    for (unsigned service = 1; service <= SERVICE_OPEN_STREAMS; service <<= 1) {
        struct verdict verdict = readiness_of_service(node, service);
        if (verdict.outcome != OUTCOME_OK && !verdict.postpones) withheld |= service;
    }
    rows_memory_free(node->rows);
    node->rows = NULL;
    return withheld;
}

static void a_milder_fault_never_withholds_more_than_a_graver_one(void **state)
{
    static const unsigned degrees[PARTS] = {LINK_DEGREES, DISK_DEGREES, STATE_DEGREES, 2};
    struct node *node = *state;
    node->now_ms += 10 * (uint64_t)SESSION_TTL_MS;
    fake.raft.config.member_count = 3;
    for (size_t i = 0; i < 3; i++)
        fake.raft.config.members[i] = (struct raft_member){.node = i + 1, .membership = RAFT_VOTER};
    for (unsigned number = 0; number < LINK_DEGREES * DISK_DEGREES * STATE_DEGREES * 2; number++) {
        unsigned harm[PARTS];
        for (unsigned part = 0, rest = number; part < PARTS; rest /= degrees[part++])
            harm[part] = rest % degrees[part];
        unsigned graver = withheld_at(node, harm);
        assert_int_equal(graver != 0,
                         harm[LINK] || harm[DISK] || harm[PROCESS] || harm[STATE] > STATE_STARTING);
        for (unsigned part = 0; part < PARTS; part++) {
            if (!harm[part]) continue;
            harm[part]--;
            unsigned excess = withheld_at(node, harm) & ~graver;
            if (excess) fail_msg("case %u: less harm to part %u withholds %#x", number, part, excess);
            harm[part]++;
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_stuck_write_ends_readiness_until_it_completes, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_node_that_always_has_writes_in_flight_is_ready, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_follower_that_is_far_behind_is_not_ready, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_full_disk_ends_readiness_only_when_the_log_is_blocked, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_node_that_admits_no_request_is_not_ready, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_blocked_node_sends_its_clients_elsewhere, set_up, tear_down),
        cmocka_unit_test_setup_teardown(only_a_full_quorum_gives_a_final_error, set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_empty_node_serves_no_data, set_up, tear_down),
        cmocka_unit_test_setup_teardown(old_data_is_only_inspected_and_rescued, set_up, tear_down),
        cmocka_unit_test_setup_teardown(only_the_first_long_turn_is_excused, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_long_flush_counts_in_its_own_turn, set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_unsteady_link_does_not_hide_the_lag, set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_isolated_node_keeps_only_stale_reads, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_node_that_the_leader_does_not_hear_is_lagging, set_up, tear_down),
        cmocka_unit_test_setup_teardown(waits_outlast_an_outage_and_the_election_after_it, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_milder_fault_never_withholds_more_than_a_graver_one, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
