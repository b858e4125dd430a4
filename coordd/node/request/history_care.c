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
    COPY_LINGERS_MS = 3000,                    /* The free space is measured only once a second. */
    RESERVE_BYTES = 6 * RAFTLOG_SEGMENT_BYTES, /* Writes are rejected below two segments. */
    LIMIT_BYTES_MIN = 512 * 1024
};

static uint64_t minus(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

static uint64_t lower(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static bool holds_copy(struct node *node)
{
    const struct disk_module *disk = &node->disk;
    struct history_care *care = &node->request.history_care;
    if (disk->backups.snapshot || disk->backups.downloads || disk->snapshot_sender.snapshot ||
        disk->compacting.copy)
        care->copied_ms = node->now_ms;
    return care->copied_ms && node->now_ms < care->copied_ms + COPY_LINGERS_MS;
}

/* A backup must still fit, so the history gets a third of what the other data and their copy leave. While a
 * copy exists, it is already missing from the free space. A memory map that is more than half full has failed to
 * grow, and counts as full at three quarters. */
static uint64_t affordable_bytes(struct node *node)
{
    struct state_space state = state_space(node->contents.state);
    uint64_t history = node->view.disk.history_bytes, used = state.file_bytes - state.free_bytes;
    uint64_t space = minus(history + node->view.disk.free_bytes + state.free_bytes, RESERVE_BYTES);
    uint64_t copy = minus(used + state.saved_bytes, history) / 8 * 9;
    uint64_t bytes = holds_copy(node) ? space / 3 * 2 : minus(space, copy) / 3;
    if (state.map_bytes && state.file_bytes > state.map_bytes / 16 * 9) {
        space = lower(space, minus(history + state.map_bytes / 4 * 3, used + RESERVE_BYTES));
        bytes = lower(bytes, space / 3 * 2);
    }
    if (bytes < (size_t)EVENT_BYTES_KEPT) bytes = lower(space, (size_t)EVENT_BYTES_KEPT);
    return bytes > LIMIT_BYTES_MIN ? bytes : LIMIT_BYTES_MIN;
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
    uint64_t bytes = affordable_bytes(node), for_snapshot = node->disk.snapshot_sender.history_limit;
    if (for_snapshot) bytes = lower(bytes, for_snapshot);
    if (history_care_exceeds(lower(disk->history_bytes, retention.limit_bytes), bytes))
        propose(node, HISTORY_LIMIT_CODE, &(struct history_trim_args){bytes});
    if (care->reading && retention_needs_pin(&reading, care->reading))
        propose(node, HISTORY_PIN_CODE, &(struct history_pin_args){care->reading});
    care->reading = 0;
}
