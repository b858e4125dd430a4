/* See disk_health.h. */
#include "coordd/node/disk/disk_health.h"

#include "coord/journal/journal.h"
#include "coordd/process/log.h"
#include "coordd/node/context.h"
#include "coordd/node/request/access/journal_writer.h"

enum {
    SLOW_FOR_MS = 3000,  /* How long the disk must be slow before it is reported as slow. */
    FAST_FOR_MS = 10000, /* How long it must be fast before it is reported as recovered. */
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
        node->view.disk.slow = disk->slow = !disk->slow;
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

void disk_health_report_space(struct node *node)
{
    const struct ledger *ledger = &node->disk.ledger;
    bool full = ledger->level == SPACE_FULL;
    journal_writer_add(node, JOURNAL_DISK, full ? "disk_full" : "disk_room",
                       full && !ledger->disk_full ? SLICE("the memory map of the state is full")
                                                  : arena_printf(&node->turn, "%llu bytes are free",
                                                                 (unsigned long long)ledger->free_bytes));
    if (ledger->disk_full)
        LOG(WARN, "the disk is full: writes that need space are rejected",
            {"free_bytes", log_number(ledger->free_bytes)});
    else if (!full)
        LOG(INFO, "the disk has free space again: accepting all writes",
            {"free_bytes", log_number(ledger->free_bytes)});
}
