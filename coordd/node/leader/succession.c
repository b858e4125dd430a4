/* See succession.h. */
#include "coordd/node/leader/succession.h"

#include "coordd/process/log.h"
#include "coordd/node/cluster/peer_info.h"
#include "coordd/node/context.h"
#include "coordd/node/disk/disk_health.h"
#include "coordd/node/time/wall_clocks.h"

enum {
    /* The delay before a transfer, in which the others report whether their disks are full too. */
    FULL_DELAY_MS = 2000,
    DISK_RETRY_MS = 60000,
    CLOCK_DELAY_MS = 3000, /* How long a node leads with a wrong clock before it transfers. */
    CLOCK_RETRY_MS = 10000 /* The pause before the next such attempt. */
};
#define ANY_MS UINT64_MAX /* Matches any flush time, including an unreported one. */

/* Considers the voters that have no problem, a correct clock and a flush time of at most
 * `flush_ms`. Returns the one with the most of the log, or 0 if there is none. */
static uint64_t best_voter(const struct node *node, uint64_t flush_ms)
{
    struct raft_peer_status peers[RAFT_MEMBERS_MAX];
    size_t count = raft_peers(node->raft, peers);
    uint64_t successor = 0, match = 0;
    for (size_t i = 0; i < count; i++) {
        struct peer_info peer = peer_info_of(node, peers[i].node);
        bool eligible = quorum_problem_now(node, peers[i].node) == PROBLEM_NONE && !peer.clock.wrong &&
                        peer.flush_ms <= flush_ms && (peer.flush_ms || flush_ms == ANY_MS);
        if (peers[i].membership != RAFT_VOTER || !eligible || (successor && peers[i].match <= match))
            continue;
        successor = peers[i].node;
        match = peers[i].match;
    }
    return successor;
}

/* Prefers a voter with a fast disk. */
static uint64_t pick_successor(const struct node *node)
{
    uint64_t successor = best_voter(node, DISK_SLOW_MS);
    return successor ? successor : best_voter(node, ANY_MS);
}

static bool is_recent(const struct node *node, uint64_t at_ms)
{
    return at_ms && node->now_ms < at_ms + DISK_RETRY_MS;
}

/* Returns the voter that should take over because of this node's disk, or 0 if this node keeps the
 * leadership. */
static uint64_t successor_for_disk(const struct node *node)
{
    const struct disk_health *disk = &node->disk.health;
    if (is_recent(node, node->leader.succession.disk_attempt_ms)) return 0;
    if (!disk->full)
        return disk->slow && !is_recent(node, node->leader.succession.received_ms)
                   ? best_voter(node, disk->median_ms / 2)
                   : 0;
    return node->now_ms < disk->full_ms + FULL_DELAY_MS ? 0 : pick_successor(node);
}

void succession_check_disk(struct node *node)
{
    const struct disk_health *disk = &node->disk.health;
    uint64_t successor =
        (disk->full || disk->slow) && !raft_transferring(node->raft) ? successor_for_disk(node) : 0;
    if (!successor) return;
    node->leader.succession.disk_attempt_ms = node->now_ms;
    if (raft_transfer(node->raft, successor) != RAFT_ACCEPTED) return;
    node->leader.succession.reason = disk->full ? "disk_full" : "disk_slow";
    LOG(WARN,
        disk->full ? "the disk is full: transferring leadership to another node"
                   : "the disk is slow: transferring leadership to a node with a faster disk",
        {"to", node_member_name(node, successor)}, {"flush_ms", log_number(disk->median_ms)});
}

/* The transfer is delayed, so that an operator who asked for this leader, or a cluster that had no better
 * one at first, sees it lead for a moment. */
void succession_check_clock(struct node *node)
{
    const struct own_clock *clock = &node->time.clock;
    struct succession *succession = &node->leader.succession;
    if (!clock->wrong || succession->clock_term != node->leader.term) {
        succession->clock_term = node->leader.term;
        succession->clock_due_ms = node->now_ms + CLOCK_DELAY_MS;
    }
    if (!clock->wrong || node->now_ms < succession->clock_due_ms || raft_transferring(node->raft)) return;
    succession->clock_due_ms = node->now_ms + CLOCK_RETRY_MS;
    uint64_t successor = pick_successor(node);
    if (!successor || raft_transfer(node->raft, successor) != RAFT_ACCEPTED) return;
    node->leader.succession.reason = "clock_wrong";
    LOG(WARN, "the clock is wrong: transferring leadership to a node with a correct clock",
        {"to", node_member_name(node, successor)});
}

void succession_at_shutdown(struct node *node)
{
    node->leader.succession.tried_at_shutdown = true;
    if (raft_transfer(node->raft, pick_successor(node)) == RAFT_ACCEPTED)
        node->leader.succession.reason = "stopping";
}

void succession_received(struct node *node)
{
    node->leader.succession.received_ms = node->now_ms;
}

void succession_stop_leading(struct node *node)
{
    node->leader.succession.reason = NULL;
}

void succession_refresh(struct node *node)
{
    if (!raft_transferring(node->raft))
        node->leader.succession.reason = NULL;
    else if (!node->leader.succession.reason)
        node->leader.succession.reason = "asked";
}
