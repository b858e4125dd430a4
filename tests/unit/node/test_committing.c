// links: node_fake
/* When the node begins a commit of the state, slows down writes, and blocks. */
#include "coordd/node/disk/committing.h"

#include "base/resource.h"
#include "tests/unit/node/fake/node.h"

static int open_node(void **state)
{
    fake_node_set_up(state);
    struct node *node = *state;
    memory_set_limit(UINT64_MAX);
    fake.clock.now_ms = 1000;
    node->now_ms = 0;
    node->apply.index = fake.state.mark.applied = 1;
    committing_open(node);
    return 0;
}

static void begin(struct node *node, size_t pages)
{
    fake.state.active = pages;
    node->now_ms = committing_next_ms(node);
    committing_tick(node);
    assert_true(fake.state.committing);
}

static void commit(struct node *node, size_t pages)
{
    begin(node, pages);
    committing_poll(node);
}

/* Fills the buffer during a commit, and returns its size when the node blocks. */
static size_t limit_of(struct node *node)
{
    size_t unhindered = 0;
    for (begin(node, 1); fake.state.committing; committing_wait(node)) {
        fake.state.active++;
        if (!committing_is_behind(node)) unhindered = fake.state.active;
    }
    assert_int_equal(unhindered + 1, fake.state.active / 2);
    return fake.state.active;
}

static void the_limit_follows_the_speed_of_the_disk(void **state)
{
    struct node *node = *state;
    assert_int_equal(limit_of(node), 1024);
    fake.state.page_us = 10;
    commit(node, 256);
    assert_int_equal(limit_of(node), 16384);
    fake.state.page_us = 500;
    commit(node, 2048);
    assert_in_range(limit_of(node), 1490, 1500);
    fake.state.page_us = 5000;
    commit(node, 512);
    assert_int_equal(limit_of(node), 1024);
}

static void a_save_is_held_for_a_heartbeat_interval_while_the_commit_is_behind(void **state)
{
    struct node *node = *state;
    node->settings.heartbeat_ms = 100;
    node->disk.saving = (struct saving){.flushing = true, .bytes = 1, .since_ms = fake.clock.now_ms};
    begin(node, 1);
    assert_false(saving_is_pending(node));
    fake.state.active = 512;
    fake.clock.now_ms += 99;
    assert_true(saving_is_pending(node));
    fake.clock.now_ms++;
    assert_false(saving_is_pending(node));
}

static void the_latency_of_a_small_commit_does_not_lower_the_limit(void **state)
{
    struct node *node = *state;
    commit(node, 256);
    fake.state.latency_us = 100000;
    commit(node, 100);
    fake.state.latency_us = 2000000;
    commit(node, 3);
    assert_int_equal(limit_of(node), 16384);
}

static void a_state_that_replaces_one_whose_commit_failed_is_not_blocked(void **state)
{
    struct node *node = *state;
    fake.state.full = true;
    commit(node, 1);
    commit(node, 1);
    committing_tick(node);
    assert_true(node->disk.committing.blocked);
    memset(&fake.state, 0, sizeof fake.state);
    committing_tick(node);
    assert_false(node->disk.committing.blocked);
}

static void the_limit_is_at_most_a_share_of_the_memory(void **state)
{
    struct node *node = *state;
    memory_set_limit(384 << 20);
    commit(node, 256);
    assert_int_equal(limit_of(node), (24 << 20) / 4096);
}

static void a_blocked_node_stops_applying_at_half_of_its_memory(void **state)
{
    struct node *node = *state;
    memory_set_limit(384 << 20);
    fake.state.full = fake.state.long_history = true;
    commit(node, 1);
    commit(node, (192 << 20) / 4096 - 2);
    assert_false(committing_pauses_applying(node));
    fake.state.active++;
    assert_true(committing_pauses_applying(node));
    fake.state.full = false;
    commit(node, 1);
    assert_false(committing_pauses_applying(node));
}

static void a_large_buffer_gets_one_attempt_when_the_history_is_short(void **state)
{
    struct node *node = *state;
    fake.state.full = fake.state.long_history = true;
    commit(node, 1);
    commit(node, 20000);
    assert_false(committing_pauses_applying(node));
    fake.state.long_history = false;
    assert_true(committing_pauses_applying(node));
    committing_tick(node);
    assert_true(fake.state.committing && committing_pauses_applying(node));
    committing_poll(node);
    assert_true(node->disk.committing.blocked && !committing_pauses_applying(node));
}

static void a_node_stays_blocked_until_the_changes_behind_a_failure_are_committed(void **state)
{
    struct node *node = *state;
    fake.state.full = true;
    commit(node, 1);
    fake.state.full = false;
    begin(node, 0);
    fake.state.active = 5000;
    committing_poll(node);
    assert_true(node->disk.committing.blocked);
    commit(node, 5000);
    assert_false(node->disk.committing.blocked);
}

static void a_log_that_cannot_grow_is_trimmed_up_to_the_last_commit(void **state)
{
    struct node *node = *state;
    node->settings.log_keep_bytes = 0;
    fake.state.committed = 7;
    committing_tick(node);
    assert_int_equal(fake.log.trimmed, 0);
    node->disk.saving.blocked = true;
    committing_tick(node);
    assert_int_equal(fake.log.trimmed, 7);
}

static void a_failed_commit_frees_the_log_that_was_kept_for_other_members(void **state)
{
    struct node *node = *state;
    fake.raft.config.member_count = 3;
    node->settings.log_keep_bytes = 256 << 20;
    fake.state.synced = fake.state.committed = 7;
    commit(node, 1);
    assert_int_equal(fake.log.trimmed, 0);
    fake.state.committed = 9;
    fake.state.full = true;
    commit(node, 1);
    assert_int_equal(fake.log.trimmed, 7);
}

/* A request can trigger the next check of the disk before the turn reports the free pages. */
static void the_log_learns_how_many_free_pages_a_retry_has_left(void **state)
{
    struct node *node = *state;
    fake.state.full = true;
    commit(node, 1);
    fake.state.full = false;
    fake.state.space.free_bytes = 700;
    commit(node, 1);
    assert_int_equal(fake.log.state_free_bytes, 700);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_limit_follows_the_speed_of_the_disk, open_node,
                                        fake_node_tear_down),
        cmocka_unit_test_setup_teardown(a_save_is_held_for_a_heartbeat_interval_while_the_commit_is_behind,
                                        open_node, fake_node_tear_down),
        cmocka_unit_test_setup_teardown(the_latency_of_a_small_commit_does_not_lower_the_limit, open_node,
                                        fake_node_tear_down),
        cmocka_unit_test_setup_teardown(a_state_that_replaces_one_whose_commit_failed_is_not_blocked,
                                        open_node, fake_node_tear_down),
        cmocka_unit_test_setup_teardown(the_limit_is_at_most_a_share_of_the_memory, open_node,
                                        fake_node_tear_down),
        cmocka_unit_test_setup_teardown(a_blocked_node_stops_applying_at_half_of_its_memory, open_node,
                                        fake_node_tear_down),
        cmocka_unit_test_setup_teardown(a_large_buffer_gets_one_attempt_when_the_history_is_short, open_node,
                                        fake_node_tear_down),
        cmocka_unit_test_setup_teardown(a_node_stays_blocked_until_the_changes_behind_a_failure_are_committed,
                                        open_node, fake_node_tear_down),
        cmocka_unit_test_setup_teardown(a_log_that_cannot_grow_is_trimmed_up_to_the_last_commit, open_node,
                                        fake_node_tear_down),
        cmocka_unit_test_setup_teardown(a_failed_commit_frees_the_log_that_was_kept_for_other_members,
                                        open_node, fake_node_tear_down),
        cmocka_unit_test_setup_teardown(the_log_learns_how_many_free_pages_a_retry_has_left, open_node,
                                        fake_node_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
