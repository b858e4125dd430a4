// links: daemon
/* When a disk counts as slow, and who leads then. */
#include "coord/journal/journal.h"
#include "coordd/node/cluster/peer_info.h"
#include "coordd/node/context.h"
#include "coordd/node/disk/disk_health.h"
#include "coordd/node/leader/succession.h"
#include "coordd/node/request/journal_writer.h"

#include "base/memory.h"
#include "coordd/process/log.h"
#include "tests/unit/cmocka_all.h"

#include <stdio.h>

enum { MEMBERS = 3, TURN_MS = 250, MOST = FLUSHES_KEPT / 2 + 1 /* so many turn the median */ };

/* --- what the node sees of the world --- */

static struct raft_config members;
static struct peer_info told[MEMBERS + 1];
static struct raft_peer_status peers[2];
static uint64_t handed_to, handed, left_bytes, inside_bytes;
static bool full, map_full, map_can_grow;
static char said[4][200];
static size_t lines;

void log_pairs(enum log_level level, const char *fact, const struct log_pair *pairs, unsigned count)
{
    (void)pairs, (void)count;
    snprintf(said[lines++ % 4], sizeof said[0], "%s %s", level == LOG_WARN ? "WARN" : "INFO", fact);
}

const char *log_number(uint64_t number)
{
    (void)number;
    return "";
}

static char noted[4][20]; /* for the journal */
static size_t notes;

void journal_writer_add(struct node *node, enum journal_kind kind, const char *reason, struct slice detail)
{
    (void)node, (void)detail;
    assert_int_equal(kind, JOURNAL_DISK);
    snprintf(noted[notes++ % 4], sizeof noted[0], "%s", reason);
}

const struct raft_config *raft_config_in_force(const struct raft *raft)
{
    (void)raft;
    return &members;
}

bool raft_transferring(const struct raft *raft)
{
    (void)raft;
    return false;
}

enum raft_refusal raft_transfer(struct raft *raft, uint64_t to)
{
    (void)raft;
    handed++;
    handed_to = to;
    return RAFT_ACCEPTED;
}

size_t raft_peers(const struct raft *raft, struct raft_peer_status *out)
{
    (void)raft;
    memcpy(out, peers, sizeof peers);
    return 2;
}

struct peer_info peer_info_of(const struct node *node, uint64_t id)
{
    (void)node;
    return told[id];
}

const char *node_member_name(const struct node *node, uint64_t id)
{
    (void)node;
    return id == 2 ? "n2" : "n3";
}

bool peer_info_is_full(const struct node *node, uint64_t id)
{
    return peer_info_of(node, id).full;
}

bool space_is_exhausted(const struct node *node)
{
    (void)node;
    return false;
}

bool raftlog_full(struct raftlog *log, uint64_t now_ms)
{
    (void)log, (void)now_ms;
    return full;
}

void raftlog_state_free(struct raftlog *log, uint64_t bytes)
{
    (void)log;
    inside_bytes = bytes;
}

uint64_t raftlog_disk_free(const struct raftlog *log)
{
    (void)log;
    return left_bytes;
}

const struct operation_item *operation_part(const struct operation *operation, const void *args, size_t index)
{
    (void)operation, (void)args, (void)index;
    return NULL;
}

void disk_time_add(struct disk_times *times, uint64_t took_us)
{
    times->sum_us += took_us;
}

struct state_space state_space(const struct state *state)
{
    (void)state;
    return (struct state_space){.file_bytes = 1000, .free_bytes = 700, .map_full = map_full};
}

size_t state_dirty(const struct state *state)
{
    (void)state;
    return 0;
}

int state_commit(struct state *state)
{
    (void)state;
    map_full &= !map_can_grow;
    return 0;
}

/* --- the leader of three --- */

static int open_node(void **state)
{
    struct node *node = memory_new(sizeof *node);
    node->settings.election_ms = 1000;
    node->now_ms = 100000;
    members.member_count = MEMBERS;
    handed = handed_to = lines = notes = 0;
    full = map_full = map_can_grow = false;
    memset(said, 0, sizeof said);
    for (uint64_t id = 2; id <= MEMBERS; id++) {
        told[id] = (struct peer_info){.node = id, .level = 2, .flush_ms = 2};
        peers[id - 2] = (struct raft_peer_status){.node = id, .match = id, .membership = RAFT_VOTER};
    }
    *state = node;
    return 0;
}

static int close_node(void **state)
{
    arena_free(&((struct node *)*state)->turn);
    free(*state);
    return 0;
}

/* So many turns, each of which flushes. */
static void flush(struct node *node, unsigned count, uint64_t took_ms)
{
    for (unsigned i = 0; i < count; i++) {
        node->now_ms += TURN_MS;
        for (size_t p = 0; p < 2; p++) peers[p].heard_ms = node->now_ms;
        disk_health_flushed(node, took_ms * 1000);
        disk_health_refresh(node);
        succession_check_disk(node);
    }
}

static void a_spike_is_not_a_slow_disk(void **state)
{
    struct node *node = *state;
    flush(node, 20, 1);
    for (int i = 0; i < 20; i++) {
        flush(node, 1, 5000);
        flush(node, 1, 1);
        flush(node, 1, 1);
    }
    assert_false(node->disk.health.slow || handed || lines);
    flush(node, FLUSHES_KEPT, 1);
    flush(node, MOST + 2, 200); /* for a second only */
    flush(node, 20, 1);
    assert_false(node->disk.health.slow || handed || lines);
}

static void a_slow_one_is_said_and_hands_over_once_a_minute(void **state)
{
    struct node *node = *state;
    flush(node, 20, 1);
    assert_int_equal(disk_health_flush_ms(node), 2);
    flush(node, MOST + 3000 / TURN_MS - 1, 200);
    assert_false(node->disk.health.slow);
    flush(node, 2, 200);
    assert_true(node->disk.health.slow && node->view.disk.slow);
    assert_string_equal(said[0], "WARN the disk is slow: writes are delayed");
    assert_non_null(strstr(said[1], "WARN the disk is slow: transferring leadership"));
    assert_int_equal(handed, 1);
    assert_int_equal(handed_to, 3); /* it has more of the log */
    flush(node, 50000 / TURN_MS, 200);
    assert_int_equal(handed, 1);
    flush(node, 15000 / TURN_MS, 200); /* it leads again, or still */
    assert_int_equal(handed, 2);
    lines = 0;
    flush(node, MOST + 10000 / TURN_MS + 1, 1);
    assert_false(node->disk.health.slow);
    assert_string_equal(said[0], "INFO the disk is no longer slow");
    assert_int_equal(notes, 2);
    assert_string_equal(noted[0], "disk_slow");
    assert_string_equal(noted[1], "disk_quick");
}

static void who_was_handed_leadership_keeps_it_for_a_minute(void **state)
{
    struct node *node = *state;
    flush(node, 20, 1);
    node->leader.succession.received_ms = node->now_ms;
    flush(node, 59000 / TURN_MS, 200);
    assert_true(node->disk.health.slow);
    assert_int_equal(handed, 0);
    flush(node, 2000 / TURN_MS, 200);
    assert_int_equal(handed, 1);
    node->leader.succession.received_ms = node->now_ms + 61000;
    full = true;
    flush(node, 70000 / TURN_MS, 200); /* that does not hold for a full disk */
    assert_int_equal(handed, 2);
}

static void only_one_that_is_twice_as_quick_is_better(void **state)
{
    struct node *node = *state;
    told[2].flush_ms = 190;
    told[3].flush_ms = 110;
    flush(node, 100, 200);
    assert_true(node->disk.health.slow);
    assert_int_equal(handed, 0);
    told[3].flush_ms = 0; /* it has not said */
    told[2] = (struct peer_info){.flush_ms = 2, .full = true};
    flush(node, 100, 200);
    assert_int_equal(handed, 0);
    told[2].full = false;
    peers[0].membership = RAFT_OBSERVER;
    flush(node, 100, 200);
    assert_int_equal(handed, 0);
    peers[0].membership = RAFT_VOTER;
    told[2].flush_ms = 110; /* slow, too */
    flush(node, 100, 320);
    assert_int_equal(handed, 1);
    assert_int_equal(handed_to, 2);
}

static void a_full_one_hands_over_to_who_has_room(void **state)
{
    struct node *node = *state;
    told[3].full = true;
    full = true;
    flush(node, 2000 / TURN_MS, 1);
    assert_int_equal(handed, 0); /* the others may not have said yet that theirs are full */
    flush(node, 1, 1);
    assert_int_equal(handed_to, 2);
    assert_int_equal(inside_bytes, 700);
    assert_non_null(strstr(said[0], "WARN the disk is full: "));
    full = false;
    flush(node, 1, 1);
    assert_non_null(strstr(said[2], "INFO the disk has free space again"));
    assert_string_equal(noted[0], "disk_full");
    assert_string_equal(noted[1], "disk_room");
    full = true;
    told[2].flush_ms = 0; /* version 0.1.0 does not say how its disk is */
    flush(node, 61000 / TURN_MS, 1);
    assert_int_equal(handed, 2);
    assert_int_equal(handed_to, 2);
}

/* The leader takes nothing while it waits for another one to stand. */
static void a_full_map_counts_as_a_full_disk_until_it_grows(void **state)
{
    struct node *node = *state;
    map_full = true;
    flush(node, 20, 1);
    assert_true(node->disk.health.full && node->disk.health.map_full && handed == 1);
    assert_non_null(strstr(said[0], "WARN the memory map of the state is full"));
    map_can_grow = true;
    flush(node, 1, 1);
    assert_false(node->disk.health.full || node->disk.health.map_full);
}

static void where_all_are_full_leadership_stays(void **state)
{
    struct node *node = *state;
    told[2].full = told[3].full = full = true;
    flush(node, 130000 / TURN_MS, 1);
    assert_int_equal(handed, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_spike_is_not_a_slow_disk, open_node, close_node),
        cmocka_unit_test_setup_teardown(a_slow_one_is_said_and_hands_over_once_a_minute, open_node,
                                        close_node),
        cmocka_unit_test_setup_teardown(who_was_handed_leadership_keeps_it_for_a_minute, open_node,
                                        close_node),
        cmocka_unit_test_setup_teardown(only_one_that_is_twice_as_quick_is_better, open_node, close_node),
        cmocka_unit_test_setup_teardown(a_full_one_hands_over_to_who_has_room, open_node, close_node),
        cmocka_unit_test_setup_teardown(a_full_map_counts_as_a_full_disk_until_it_grows, open_node,
                                        close_node),
        cmocka_unit_test_setup_teardown(where_all_are_full_leadership_stays, open_node, close_node),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
