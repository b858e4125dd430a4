// links: daemon
/* How much one call applies. Each entry is empty and adds a given number of pages to the write buffer. */
#define boottime_ms fake_boottime_ms
#define cluster_admin_applied fake_cluster_admin_applied
#define digests_take fake_digests_take
#define journal_writer_members fake_journal_writer_members
#define raft_committed fake_raft_committed
#define raft_entry_at fake_raft_entry_at
#define state_mark fake_state_mark
#define state_pages fake_state_pages
#define state_set_mark fake_state_set_mark
#include "coordd/node/applying.c" // NOLINT(bugprone-suspicious-include): it calls the fakes below

#include "base/memory.h"
#include "tests/unit/cmocka_all.h"

static uint64_t backlog;
static size_t buffered_pages, entry_pages, entry_bytes;

uint64_t boottime_ms(void)
{
    return 1000;
}

void cluster_admin_applied(struct node *node, const struct raft_entry *entry)
{
    (void)node, (void)entry;
}

void digests_take(struct node *node, uint64_t index)
{
    (void)node, (void)index;
}

void journal_writer_members(struct node *node, const struct raft_entry *entry)
{
    (void)node, (void)entry;
}

uint64_t raft_committed(const struct raft *raft)
{
    (void)raft;
    return backlog;
}

const struct raft_entry *raft_entry_at(const struct raft *raft, uint64_t index)
{
    static struct raft_entry entry = {.kind = RAFT_NOOP};
    (void)raft;
    entry.index = index;
    entry.payload.size = entry_bytes;
    return &entry;
}

struct state_mark state_mark(const struct state *state)
{
    (void)state;
    return (struct state_mark){0};
}

size_t state_pages(const struct state *state)
{
    (void)state;
    return buffered_pages;
}

void state_set_mark(struct state *state, uint64_t applied, uint64_t term, uint64_t time_ms)
{
    (void)state, (void)applied, (void)term, (void)time_ms;
    buffered_pages += entry_pages;
}

/* Applies a backlog without ever committing the state, and returns the most entries that one turn applied. */
static uint64_t most_per_turn(uint64_t entries, size_t pages)
{
    struct node *node = memory_new(sizeof *node);
    uint64_t most = 0;
    node->now_ms = node->settings.election_ms = 1000;
    backlog = entries, entry_pages = pages, buffered_pages = 0;
    while (node->apply.index < entries) {
        uint64_t before = node->apply.index;
        applying_begin_turn(node);
        applying_committed(node);
        assert_true(node->apply.index > before);
        assert_int_equal(node->apply.behind_since_ms != 0, node->apply.index < entries);
        if (node->apply.index - before > most) most = node->apply.index - before;
    }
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
    node->now_ms = node->settings.election_ms = 1000;
    backlog = 100, entry_pages = APPLY_PAGES, buffered_pages = 0, entry_bytes = 1 << 20;
    applying_committed(node);
    assert_true(node->apply.overfull);
    while (node->apply.index < backlog) applying_committed(node);
    assert_false(node->apply.overfull);
    assert_int_equal(node->apply.kept_count, memory_share(MEMORY_RAFT_ENTRIES) / 4 / entry_bytes);
    backlog = 3000, entry_bytes = 100;
    while (node->apply.index < backlog) applying_committed(node);
    assert_int_equal(node->apply.kept_count, KEPT_ENTRIES);
    assert_int_equal(node->apply.kept_bytes, KEPT_ENTRIES * entry_bytes);
    free(node);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_turn_adds_a_bounded_amount_to_the_write_buffer),
                                       cmocka_unit_test(the_entries_in_memory_are_bounded_in_bytes)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
