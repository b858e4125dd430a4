/* See disk_health.h. */
#include "coordd/node/disk/disk_health.h"

#include "coord/journal/journal.h"
#include "coordd/process/log.h"
#include "coordd/node/context.h"
#include "coordd/node/disk/space.h"
#include "coordd/node/request/journal_writer.h"
#include "storage/state/state_copy.h"

enum {
    SLOW_FOR_MS = 3000,  /* How long the disk must be slow before it is reported as slow. */
    FAST_FOR_MS = 10000, /* How long it must be fast before it is reported as recovered. */
    LOW_BYTES = 1024 * 1024 * 1024,
};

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
    struct disk_health *disk = &node->disk.health;
    disk_time_add(&node->view.disk.flushes, took_us);
    disk->took_us[disk->flushes++ % FLUSHES_KEPT] = took_us;
    if (disk->flushes < FLUSHES_KEPT) return;
    disk->median_ms = median(disk->took_us) / 1000;
    if ((disk->median_ms >= DISK_SLOW_MS) == disk->slow) {
        disk->changing_since_ms = 0;
    } else if (!disk->changing_since_ms) {
        disk->changing_since_ms = node->now_ms;
    } else if (node->now_ms >= disk->changing_since_ms + (disk->slow ? FAST_FOR_MS : SLOW_FOR_MS)) {
        disk->slow = !disk->slow;
        disk->changing_since_ms = 0;
        journal_writer_add(
            node, JOURNAL_DISK, disk->slow ? "disk_slow" : "disk_quick",
            arena_printf(&node->turn, "a flush takes %llu ms", (unsigned long long)disk->median_ms));
        if (disk->slow)
            LOG(WARN, "the disk is slow: writes are delayed", {"flush_ms", log_number(disk->median_ms)});
        else
            LOG(INFO, "the disk is no longer slow", {"flush_ms", log_number(disk->median_ms)});
    }
}

uint64_t disk_health_flush_ms(const struct node *node)
{
    return node->disk.health.flushes < FLUSHES_KEPT ? 0 : node->disk.health.median_ms + 1;
}

/* While the map is full, the node rejects the writes whose commits would grow it. An idle node therefore
 * commits by itself, to try to grow the map. */
static struct state_space check_map(struct node *node)
{
    struct state *state = node->contents.state;
    if (node->disk.health.map_full && !state_dirty(state)) state_commit(state);
    struct state_space space = state_space(state);
    if (space.map_full && !node->disk.health.map_full)
        LOG(WARN, "the memory map of the state is full and cannot grow: writes that need space are rejected",
            {"state_bytes", log_number(space.file_bytes - space.free_bytes)},
            {"map_bytes", log_number(space.map_bytes)},
            {"do", "delete data, or raise the limit on address space (ulimit -v, LimitAS); the map also does "
                   "not grow while a backup or a snapshot is being written"});
    node->disk.health.map_full = space.map_full;
    node->disk.health.map_critical = space.map_critical;
    return space;
}

void disk_health_refresh(struct node *node)
{
    struct disk_health *disk = &node->disk.health;
    struct node_disk *view = &node->view.disk;
    struct state_space space = check_map(node);
    raftlog_state_free(node->contents.log, space.free_bytes);
    bool disk_full = node->disk.saving.blocked || space_of(node) == SPACE_DISK_FULL;
    bool full = disk_full || space.map_full;
    view->state_map_bytes = space.map_bytes;
    view->state_bytes = space.file_bytes;
    view->state_free_bytes = space.free_bytes;
    view->free_bytes = raftlog_disk_free(node->contents.log);
    uint64_t copy_bytes = state_copy_needed_bytes(space);
    view->compaction_due = copy_bytes > 0;
    view->compaction_lacks_space = !node->disk.compacting.copy && view->free_bytes < copy_bytes;
    view->slow = disk->slow;
    disk->low = view->free_bytes + space.free_bytes < LOW_BYTES;
    if (full == disk->full) return;
    disk->full = full;
    disk->full_ms = node->now_ms;
    journal_writer_add(node, JOURNAL_DISK, full ? "disk_full" : "disk_room",
                       full && !disk_full ? SLICE("the memory map of the state is full")
                                          : arena_printf(&node->turn, "%llu bytes are free",
                                                         (unsigned long long)view->free_bytes));
    if (disk_full)
        LOG(WARN, "the disk is full: writes that need space are rejected",
            {"free_bytes", log_number(view->free_bytes)});
    else if (!full)
        LOG(INFO, "the disk has free space again: accepting all writes",
            {"free_bytes", log_number(view->free_bytes)});
}
