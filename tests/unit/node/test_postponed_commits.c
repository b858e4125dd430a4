// links: node_fake
/* Which commits of the state are postponed. */
#include "coordd/node/disk/committing.h"

#include "tests/unit/node/fake/node.h"

enum { PROMPT_MS = 200, POSTPONED_MS = 5200 };

/* Commits one page when that is due, and returns the time since the previous commit. */
static uint64_t pause_ms(struct node *node)
{
    uint64_t began_ms = node->now_ms;
    fake.state.active++;
    fake.clock.now_ms = node->now_ms = committing_next_ms(node) - 1;
    committing_tick(node);
    assert_false(fake.state.committing);
    fake.clock.now_ms = ++node->now_ms;
    committing_tick(node);
    assert_true(fake.state.committing);
    committing_poll(node);
    return node->now_ms - began_ms;
}

static int open_node(void **state)
{
    fake_node_set_up(state);
    committing_open(*state);
    fake.state.active = 100; /* A fast commit raises the limit of the buffer. */
    pause_ms(*state);
    return 0;
}

static void assert_two_prompt_commits(struct node *node)
{
    assert_int_equal(pause_ms(node), PROMPT_MS);
    assert_int_equal(pause_ms(node), PROMPT_MS);
    assert_int_equal(pause_ms(node), POSTPONED_MS);
}

static void pages_log_bytes_and_replay_time_are_bounded(void **state)
{
    struct node *node = *state;
    fake.state.active = 510;
    assert_int_equal(pause_ms(node), POSTPONED_MS);
    fake.state.active = 511;
    assert_two_prompt_commits(node);
    node->apply.bytes += 256 << 10;
    assert_two_prompt_commits(node);
    node->apply.spent_ms = 10;
    for (size_t turn = 0; turn < 20; turn++) committing_tick(node);
    node->apply.spent_ms = 0;
    assert_two_prompt_commits(node);
}

static void a_commit_for_which_something_waits_is_prompt(void **state)
{
    struct node *node = *state;
    struct call backup = {0};
    node->disk.backups.calls.first = &backup;
    assert_int_equal(pause_ms(node), PROMPT_MS);
    node->disk.backups.calls.first = NULL;
    node->disk.scrubbing.damage[0] = 'x';
    assert_int_equal(pause_ms(node), PROMPT_MS);
    node->disk.scrubbing.damage[0] = 0;
    node->disk.ledger.level = SPACE_LOW;
    assert_int_equal(pause_ms(node), PROMPT_MS);
    node->disk.ledger.level = SPACE_AMPLE;
    node->disk.ledger.quorum_level = SPACE_LOW;
    assert_int_equal(pause_ms(node), PROMPT_MS);
    node->disk.ledger.quorum_level = SPACE_AMPLE;
    assert_int_equal(pause_ms(node), POSTPONED_MS);
}

static void a_change_of_the_level_or_the_members_is_prompt(void **state)
{
    struct node *node = *state;
    node->cluster.levels.cluster++;
    assert_int_equal(pause_ms(node), PROMPT_MS);
    node->status.change_index = 7;
    assert_int_equal(pause_ms(node), PROMPT_MS);
    fake.state.committed = 7;
    assert_int_equal(pause_ms(node), POSTPONED_MS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(pages_log_bytes_and_replay_time_are_bounded, open_node,
                                        fake_node_tear_down),
        cmocka_unit_test_setup_teardown(a_commit_for_which_something_waits_is_prompt, open_node,
                                        fake_node_tear_down),
        cmocka_unit_test_setup_teardown(a_change_of_the_level_or_the_members_is_prompt, open_node,
                                        fake_node_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
