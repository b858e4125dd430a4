/* See history_care.h. */
#include "coordd/node/request/history_care.h"

#include "coord/event.h"
#include "coord/history/dropped.h"
#include "coord/history/history.h"
#include "coord/level.h"
#include "coordd/node/context.h"
#include "coordd/node/time/entry_time.h"

enum {
    CHECK_MS = 50,
    RESERVE_BYTES = 6 * RAFTLOG_SEGMENT_BYTES, /* Writes are rejected below two segments. */
    LIMIT_BYTES_MIN = 512 * 1024
};

static uint64_t minus(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

/* The history may take a third of the space that other data leaves, so that a backup still fits. A memory map
 * that is more than half full has failed to grow, and counts as full at three quarters. */
static uint64_t affordable_bytes(const struct node_disk *disk)
{
    uint64_t unused = disk->free_bytes + disk->state_free_bytes, min = (size_t)EVENT_BYTES_KEPT;
    uint64_t in_map = minus(disk->state_map_bytes / 4 * 3, disk->state_bytes - disk->state_free_bytes);
    if (disk->state_map_bytes && disk->state_bytes > disk->state_map_bytes / 16 * 9 && in_map < unused)
        unused = in_map;
    uint64_t space = minus(disk->history_bytes + unused, RESERVE_BYTES);
    if (space / 3 > min) return space / 3;
    return space > min ? min : space > LIMIT_BYTES_MIN ? space : LIMIT_BYTES_MIN;
}

static void propose(struct node *node, uint16_t code, const void *args)
{
    proposals_add_own(node, operation_by_code(code), args);
    node->request.history_care.proposed_at = node->apply.index;
    node_run_again(node);
}

void history_care_reading(struct node *node, uint64_t revision)
{
    struct history_care *care = &node->request.history_care;
    if (revision && (!care->reading || revision < care->reading)) care->reading = revision;
}

static void publish(struct node_disk *disk, const struct apply *reading, uint64_t keep_ms)
{
    uint64_t oldest_ms = history_oldest_ms(reading->rows);
    disk->history_bytes = history_bytes(reading->rows);
    disk->history_ms = oldest_ms ? minus(reading->time_ms, oldest_ms) : 0;
    disk->history_short = dropped_time_ms(reading->rows) && disk->history_ms < keep_ms;
}

void history_care_tick(struct node *node)
{
    struct history_care *care = &node->request.history_care;
    struct node_disk *disk = &node->view.disk;
    struct apply reading;
    if (node->now_ms < care->checked_ms + CHECK_MS) return;
    care->checked_ms = node->now_ms;
    apply_begin(&reading, node->rows, &node->turn, node->apply.index, 0, node_read_time_ms(node));
    struct retention retention = retention_of(&reading);
    publish(disk, &reading, retention.keep_ms);
    /* Commands must not pile up while the cluster applies nothing. */
    if (reading.level < HISTORY_TRIM_LEVEL || !node->view.ready || node->stopping ||
        node->apply.index == care->proposed_at)
        return;
    uint64_t bytes = affordable_bytes(disk), tolerated = bytes + bytes / 16;
    if (disk->history_bytes > tolerated && retention.limit_bytes > tolerated)
        propose(node, HISTORY_LIMIT_CODE, &(struct history_trim_args){bytes});
    if (care->reading && retention_needs_pin(&reading, care->reading))
        propose(node, HISTORY_PIN_CODE, &(struct history_pin_args){care->reading});
    care->reading = 0;
}
