/* How this node's disk is, and who leads when it is not well.
 *
 * The median of the newest flushes of the log says how quick it is: one that took long says nothing. All tell
 * each other theirs once a second (levels.c). A leader whose disk is slow for a while hands over to a voter
 * whose disk is at least twice as quick; one whose disk is full, to a voter that has room. Where all disks
 * are alike nobody is better, and leadership stays. Whoever was handed it keeps it for a minute, however slow
 * its disk is, so that it does not wander from node to node. */
#include "coordd/node/node_internal.h"

#include "coordd/log.h"
#include "coordd/node/disk/space.h"

enum {
    SLOW_MS = 100,
    SLOW_FOR_MS = 3000,  /* before that is said */
    WELL_FOR_MS = 10000, /* the same of being quick again */
    FULL_FOR_MS = 2000,  /* before it hands over: the others have said by then whether theirs is full, too */
    HAND_OVER_AGAIN_MS = 60000
};
#define ANY_MS UINT64_MAX /* also of those that have not said it */

static uint64_t median(const uint64_t took_us[FLUSHES_KEPT])
{
    uint64_t sorted[FLUSHES_KEPT];
    for (size_t i = 0; i < FLUSHES_KEPT; i++) {
        size_t at = i;
        for (; at > 0 && sorted[at - 1] > took_us[i]; at--) sorted[at] = sorted[at - 1];
        sorted[at] = took_us[i];
    }
    return sorted[FLUSHES_KEPT / 2];
}

void disk_health_flushed(struct node *node, uint64_t took_us)
{
    struct disk_health *disk = &node->disk;
    disk_time_add(&node->view.disk.flushes, took_us);
    disk->took_us[disk->flushes++ % FLUSHES_KEPT] = took_us;
    if (disk->flushes < FLUSHES_KEPT) return;
    disk->median_ms = median(disk->took_us) / 1000;
    if ((disk->median_ms >= SLOW_MS) == disk->slow) {
        disk->turned_ms = 0;
    } else if (!disk->turned_ms) {
        disk->turned_ms = node->now_ms;
    } else if (node->now_ms >= disk->turned_ms + (disk->slow ? WELL_FOR_MS : SLOW_FOR_MS)) {
        disk->slow = !disk->slow;
        disk->turned_ms = 0;
        journal_writer_add(node, JOURNAL_DISK, disk->slow ? "disk_slow" : "disk_quick",
                           arena_printf(&node->turn, "a write takes %llu ms to be safe",
                                        (unsigned long long)disk->median_ms));
        if (disk->slow)
            LOG(WARN, "the disk is slow: each write waits for it", {"flush_ms", log_number(disk->median_ms)});
        else
            LOG(INFO, "the disk is quick again", {"flush_ms", log_number(disk->median_ms)});
    }
}

uint64_t disk_health_flush_ms(const struct node *node)
{
    return node->disk.flushes < FLUSHES_KEPT ? 0 : node->disk.median_ms + 1;
}

/* A full map rejects the writes whose commits would grow it, so an idle node tries by itself. */
static struct state_space look_at_map(struct node *node)
{
    struct state *state = node->contents.state;
    if (node->disk.map_full && !state_dirty(state)) state_commit(state);
    struct state_space space = state_space(state);
    if (space.map_full && !node->disk.map_full)
        LOG(WARN, "the memory map of the state is full and cannot grow: writes that need space are rejected",
            {"state_bytes", log_number(space.file_bytes - space.free_bytes)},
            {"map_bytes", log_number(space.map_bytes)},
            {"do", "delete data, or raise the limit on address space (ulimit -v, LimitAS); the map also does "
                   "not grow while a backup or a snapshot is being written"});
    node->disk.map_full = space.map_full;
    node->disk.map_critical = space.map_critical;
    return space;
}

void disk_health_refresh(struct node *node)
{
    struct disk_health *disk = &node->disk;
    struct node_disk *view = &node->view.disk;
    struct state_space space = look_at_map(node);
    raftlog_state_free(node->contents.log, space.free_bytes);
    bool disk_full = node->save_blocked || space_of(node) == SPACE_DISK_FULL;
    bool full = disk_full || space.map_full;
    view->state_map_bytes = space.map_bytes;
    view->state_bytes = space.file_bytes;
    view->state_free_bytes = space.free_bytes;
    view->free_bytes = raftlog_disk_free(node->contents.log);
    view->slow = disk->slow;
    if (full == disk->full) return;
    disk->full = full;
    disk->full_ms = node->now_ms;
    journal_writer_add(node, JOURNAL_DISK, full ? "disk_full" : "disk_room",
                       full && !disk_full ? SLICE("the memory map of the state is full")
                                          : arena_printf(&node->turn, "%llu bytes are free",
                                                         (unsigned long long)view->free_bytes));
    if (disk_full)
        LOG(WARN, "the disk is full: only what frees something is taken",
            {"free_bytes", log_number(view->free_bytes)});
    else if (!full)
        LOG(INFO, "the disk has room: all is taken again", {"free_bytes", log_number(view->free_bytes)});
}

/* --- who leads --- */

/* Of the voters that have room and a right clock, and whose flushes take at most so long, the one with most
 * of the log; 0: there is none. */
static uint64_t furthest(const struct node *node, uint64_t flush_ms)
{
    struct raft_peer_status peers[RAFT_MEMBERS_MAX];
    size_t count = raft_peers(node->raft, peers);
    uint64_t heir = 0, match = 0;
    for (size_t i = 0; i < count; i++) {
        struct peer_info ability = peer_info_of(node, peers[i].node);
        bool hears = peers[i].heard_ms && node->now_ms - peers[i].heard_ms < node->settings.election_ms;
        bool well = !ability.full && !ability.clock.wrong && ability.flush_ms <= flush_ms &&
                    (ability.flush_ms || flush_ms == ANY_MS);
        if (peers[i].membership != RAFT_VOTER || !hears || !well || (heir && peers[i].match <= match))
            continue;
        heir = peers[i].node;
        match = peers[i].match;
    }
    return heir;
}

uint64_t succession_pick(const struct node *node)
{
    uint64_t heir = furthest(node, SLOW_MS);
    return heir ? heir : furthest(node, ANY_MS);
}

static bool lately(const struct node *node, uint64_t at_ms)
{
    return at_ms && node->now_ms < at_ms + HAND_OVER_AGAIN_MS;
}

/* 0: it keeps leadership. */
static uint64_t better(const struct node *node)
{
    const struct disk_health *disk = &node->disk;
    if (lately(node, disk->handed_ms)) return 0;
    if (!disk->full)
        return disk->slow && !lately(node, disk->given_ms) ? furthest(node, disk->median_ms / 2) : 0;
    if (node->now_ms < disk->full_ms + FULL_FOR_MS) return 0;
    uint64_t heir = furthest(node, SLOW_MS);
    return heir ? heir : furthest(node, ANY_MS);
}

void succession_check_disk(struct node *node)
{
    struct disk_health *disk = &node->disk;
    uint64_t heir = (disk->full || disk->slow) && !raft_transferring(node->raft) ? better(node) : 0;
    if (!heir) return;
    disk->handed_ms = node->now_ms;
    if (raft_transfer(node->raft, heir) != RAFT_ACCEPTED) return;
    node->hands_over = disk->full ? "disk_full" : "disk_slow";
    LOG(WARN,
        disk->full ? "the disk is full: handing leadership to another node"
                   : "the disk is slow: handing leadership to a node with a quicker one",
        {"to", node_member_name(node, heir)}, {"flush_ms", log_number(disk->median_ms)});
}
