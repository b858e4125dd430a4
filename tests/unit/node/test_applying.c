// links: node_fake
/* How much one call applies. Each entry is empty and adds a given number of pages to the write buffer. */
#include "coordd/node/applying.c" // NOLINT(bugprone-suspicious-include): the test needs its limits

#include "base/memory.h"
#include "base/resource.h"
#include "tests/unit/node/fake/node.h"

/* Applies a backlog without ever committing the state, and returns the most entries that one turn applied. */
static uint64_t most_per_turn(uint64_t entries, size_t pages)
{
    struct node *node = memory_new(sizeof *node);
    uint64_t most = 0;
    fake_reset();
    fake_node_open(node, 1);
    fake.raft.entry.kind = RAFT_NOOP;
    fake.raft.status.commit = entries;
    fake.state.entry_pages = pages;
    while (node->apply.index < entries) {
        uint64_t before = node->apply.index;
        applying_begin_turn(node);
        applying_committed(node);
        assert_true(node->apply.index > before);
        assert_int_equal(node->apply.behind_since_ms != 0, node->apply.index < entries);
        if (node->apply.index - before > most) most = node->apply.index - before;
    }
    fake_node_close(node);
    free(node);
    return most;
}

static void a_turn_adds_a_bounded_amount_to_the_write_buffer(void **state)
{
    enum { LARGEST_VALUE_PAGES = 384, TOO_LARGE_BACKLOG = 16384 };
    (void)state;
    assert_int_equal(most_per_turn(1000, 1), 1000);
    assert_int_equal(most_per_turn(1000, LARGEST_VALUE_PAGES), 6);
    assert_int_equal(most_per_turn(TOO_LARGE_BACKLOG, LARGEST_VALUE_PAGES), 6);
    assert_int_equal(most_per_turn(3, 100000), 1);
}

static void the_entries_in_memory_are_bounded_in_bytes(void **state)
{
    struct node *node = memory_new(sizeof *node);
    (void)state;
    memory_set_limit(384 << 20);
    fake_reset();
    fake_node_open(node, 1);
    fake.raft.entry.kind = RAFT_NOOP;
    fake.raft.status.commit = 100;
    fake.state.entry_pages = APPLY_PAGES;
    fake.raft.entry.payload.size = 1 << 20;
    applying_committed(node);
    assert_true(node->apply.overfull);
    while (node->apply.index < fake.raft.status.commit) applying_committed(node);
    assert_false(node->apply.overfull);
    assert_int_equal(node->apply.kept_count,
                     resource_maximum(RESOURCE_RAFT_ENTRIES) / 4 / fake.raft.entry.payload.size);
    fake.raft.status.commit = 3000;
    fake.raft.entry.payload.size = 100;
    while (node->apply.index < fake.raft.status.commit) applying_committed(node);
    assert_int_equal(node->apply.kept_count, KEPT_ENTRIES);
    assert_int_equal(node->apply.kept_bytes, KEPT_ENTRIES * fake.raft.entry.payload.size);
    fake_node_close(node);
    free(node);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_turn_adds_a_bounded_amount_to_the_write_buffer),
                                       cmocka_unit_test(the_entries_in_memory_are_bounded_in_bytes)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
