// links: daemon -Wl,--allow-multiple-definition
/* When the node begins a commit of the state, slows down writes, and blocks. */
#include "coordd/node/context.h"
#include "coordd/node/disk/committing.h"
#include "coordd/node/disk/compacting.h"
#include "coordd/node/disk/snapshot_sender.h"

#include "base/memory.h"
#include "base/memory_share.h"
#include "coordd/process/clock.h"
#include "coordd/process/log.h"
#include "tests/unit/cmocka_all.h"

#include <errno.h>

/* --- a state whose commits take a given time for each page --- */

static struct {
    size_t active, frozen; /* in pages */
    bool committing, full, staged, long_history;
    uint64_t committed, synced, trimmed; /* log indexes */
    uint64_t page_us, latency_us;
} disk;

size_t state_pages(const struct state *state)
{
    (void)state;
    return disk.active;
}

size_t state_dirty(const struct state *state)
{
    (void)state;
    return disk.active + disk.frozen;
}

void state_commit_begin(struct state *state, void (*ended)(void *context), void *context)
{
    (void)state, (void)ended, (void)context;
    disk.frozen += disk.active;
    disk.active = 0;
    disk.committing = true;
}

bool state_committing(const struct state *state)
{
    (void)state;
    return disk.committing;
}

bool state_commit_is_done(const struct state *state)
{
    return state_committing(state);
}

int state_commit_end(struct state *state, uint64_t *took_us)
{
    (void)state;
    *took_us = disk.latency_us + disk.frozen * disk.page_us;
    disk.committing = false;
    if (disk.full) return -ENOSPC;
    disk.frozen = 0;
    return 0;
}

size_t state_buffer_bytes(const struct state *state)
{
    return state_dirty(state) * 4096;
}

bool state_is_staged(const struct state *state)
{
    (void)state;
    return disk.staged;
}

struct state_mark state_frozen(const struct state *state)
{
    (void)state;
    return (struct state_mark){.applied = 1};
}

struct state_mark state_committed(const struct state *state)
{
    (void)state;
    return (struct state_mark){.applied = disk.committed};
}

void state_sync(struct state *state)
{
    (void)state;
    disk.synced = disk.committed;
}

struct state_space state_space(const struct state *state)
{
    (void)state;
    return (struct state_space){.map_bytes = UINT64_MAX / 2};
}

/* --- the rest of the node --- */

uint64_t boottime_ms(void)
{
    return 1000;
}

uint64_t raftlog_disk_free(const struct raftlog *log)
{
    (void)log;
    return UINT64_MAX / 2;
}

struct state_mark state_synced(const struct state *state)
{
    (void)state;
    return (struct state_mark){.applied = disk.synced};
}

const struct raft_config *raft_config_in_force(const struct raft *raft)
{
    static const struct raft_config none;
    (void)raft;
    return &none;
}

uint64_t raftlog_before_last(const struct raftlog *log, size_t segments)
{
    (void)log, (void)segments;
    return UINT64_MAX;
}

bool raftlog_short(const struct raftlog *log)
{
    (void)log;
    return false;
}

uint64_t raftlog_trim(struct raftlog *log, uint64_t index)
{
    (void)log;
    return disk.trimmed = index;
}

bool space_history_is_short(const struct node *node)
{
    (void)node;
    return !disk.long_history;
}

uint64_t state_copy_from(const struct state_copy *copy)
{
    (void)copy;
    return UINT64_MAX;
}

uint64_t snapshot_sender_keep(const struct node *node, uint64_t index)
{
    (void)node;
    return index;
}

void raft_trimmed(struct raft *raft, uint64_t index)
{
    (void)raft, (void)index;
}

void node_set_first_index(struct node *node, uint64_t index)
{
    (void)node, (void)index;
}

void disk_time_add(struct disk_times *times, uint64_t took_us)
{
    times->sum_us += took_us;
}

void mailbox_wake(struct mailbox *mailbox)
{
    (void)mailbox;
}

void log_pairs(enum log_level level, const char *fact, const struct log_pair *pairs, unsigned count)
{
    (void)level, (void)fact, (void)pairs, (void)count;
}

/* --- the tests --- */

static int open_node(void **state)
{
    struct node *node = memory_new(sizeof *node);
    memset(&disk, 0, sizeof disk);
    memory_set_limit(UINT64_MAX);
    node->apply.index = 1;
    committing_open(node);
    *state = node;
    return 0;
}

static int close_node(void **state)
{
    free(*state);
    return 0;
}

static void begin(struct node *node, size_t pages)
{
    disk.active = pages;
    node->now_ms = committing_next_ms(node);
    committing_tick(node);
    assert_true(disk.committing);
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
    for (begin(node, 1); disk.committing; committing_wait(node)) {
        disk.active++;
        if (!committing_is_behind(node)) unhindered = disk.active;
    }
    assert_int_equal(unhindered + 1, disk.active / 2);
    return disk.active;
}

static void the_limit_follows_the_speed_of_the_disk(void **state)
{
    struct node *node = *state;
    assert_int_equal(limit_of(node), 1024);
    disk.page_us = 10;
    commit(node, 256);
    assert_int_equal(limit_of(node), 16384);
    disk.page_us = 500;
    commit(node, 2048);
    assert_in_range(limit_of(node), 1490, 1500);
    disk.page_us = 5000;
    commit(node, 512);
    assert_int_equal(limit_of(node), 1024);
}

static void the_latency_of_a_small_commit_does_not_lower_the_limit(void **state)
{
    struct node *node = *state;
    commit(node, 256);
    disk.latency_us = 100000;
    commit(node, 100);
    disk.latency_us = 2000000;
    commit(node, 3);
    assert_int_equal(limit_of(node), 16384);
}

static void a_state_that_replaces_one_whose_commit_failed_is_not_blocked(void **state)
{
    struct node *node = *state;
    disk.full = true;
    commit(node, 1);
    commit(node, 1);
    committing_tick(node);
    assert_true(node->disk.committing.blocked);
    memset(&disk, 0, sizeof disk);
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
    disk.full = disk.long_history = true;
    commit(node, 1);
    commit(node, (192 << 20) / 4096 - 2);
    assert_false(committing_pauses_applying(node));
    disk.active++;
    assert_true(committing_pauses_applying(node));
    disk.full = false;
    commit(node, 1);
    assert_false(committing_pauses_applying(node));
}

static void a_large_buffer_gets_one_attempt_when_the_history_is_short(void **state)
{
    struct node *node = *state;
    disk.full = disk.long_history = true;
    commit(node, 1);
    commit(node, 20000);
    assert_false(committing_pauses_applying(node));
    disk.long_history = false;
    assert_true(committing_pauses_applying(node));
    committing_tick(node);
    assert_true(disk.committing && committing_pauses_applying(node));
    committing_poll(node);
    assert_true(node->disk.committing.blocked && !committing_pauses_applying(node));
}

static void a_node_stays_blocked_until_the_changes_behind_a_failure_are_committed(void **state)
{
    struct node *node = *state;
    disk.full = true;
    commit(node, 1);
    disk.full = false;
    begin(node, 0);
    disk.active = 5000;
    committing_poll(node);
    assert_true(node->disk.committing.blocked);
    commit(node, 5000);
    assert_false(node->disk.committing.blocked);
}

static void a_log_that_cannot_grow_is_trimmed_up_to_the_last_commit(void **state)
{
    struct node *node = *state;
    disk.committed = 7;
    committing_tick(node);
    assert_int_equal(disk.trimmed, 0);
    node->disk.saving.blocked = true;
    committing_tick(node);
    assert_int_equal(disk.trimmed, 7);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_limit_follows_the_speed_of_the_disk, open_node, close_node),
        cmocka_unit_test_setup_teardown(the_latency_of_a_small_commit_does_not_lower_the_limit, open_node,
                                        close_node),
        cmocka_unit_test_setup_teardown(a_state_that_replaces_one_whose_commit_failed_is_not_blocked,
                                        open_node, close_node),
        cmocka_unit_test_setup_teardown(the_limit_is_at_most_a_share_of_the_memory, open_node, close_node),
        cmocka_unit_test_setup_teardown(a_blocked_node_stops_applying_at_half_of_its_memory, open_node,
                                        close_node),
        cmocka_unit_test_setup_teardown(a_large_buffer_gets_one_attempt_when_the_history_is_short, open_node,
                                        close_node),
        cmocka_unit_test_setup_teardown(a_node_stays_blocked_until_the_changes_behind_a_failure_are_committed,
                                        open_node, close_node),
        cmocka_unit_test_setup_teardown(a_log_that_cannot_grow_is_trimmed_up_to_the_last_commit, open_node,
                                        close_node),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
