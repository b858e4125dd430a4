/* See scrubbing.h. */
#include "coordd/node/disk/scrubbing.h"

#include "base/json.h"
#include "coordd/node/context.h"
#include "coordd/node/request/access/journal_writer.h"
#include "coordd/process/clock.h"
#include "coordd/process/log.h"
#include "storage/log/raftlog_damage.h"
#include "storage/scrub.h"

#include <stdio.h>

/* The pause grows with the data, so that scrubs read about 250 kB per second on average. */
enum { BYTES_PER_MS = 250, INTERVAL_MS_MIN = 10000, INTERVAL_MS_MAX = 24 * 3600 * 1000 };

static void finish(struct node *node)
{
    uint64_t log_bytes = raftlog_bytes(node->contents.log);
    uint64_t unwritten = (uint64_t)2 * RAFTLOG_SEGMENT_BYTES; /* at most the spare and the last segment */
    uint64_t bytes =
        state_space(node->contents.state).file_bytes + (log_bytes > unwritten ? log_bytes - unwritten : 0);
    uint64_t pause_ms = INTERVAL_MS_MIN + bytes / BYTES_PER_MS;
    node->disk.scrubbing.next_ms = node->now_ms + (pause_ms < INTERVAL_MS_MAX ? pause_ms : INTERVAL_MS_MAX);
    node->disk.scrubbing.finished_ms = node->now_ms;
    node->view.scrubbed_ms = wallclock_ms();
}

/* A member that lacks the dropped entries gets a snapshot. A compaction would read them, so it must stop. */
static void drop_damaged_entries(struct node *node, const char *damage)
{
    struct scrubbing *scrubbing = &node->disk.scrubbing;
    struct state *state = node->contents.state;
    if (!scrubbing->damage[0])
        LOG(WARN, "the log is damaged: dropping records that the node does not need", {"why", damage},
            {"do", "check the disk"});
    snprintf(scrubbing->damage, sizeof scrubbing->damage, "%s", damage);
    if (!compacting_stop(node) || node->disk.saving.blocked || node->disk.saving.in_background) return;
    if (!state_committing(state) && state_synced(state).applied < state_committed(state).applied)
        state_sync(state);
    struct state_mark synced = state_synced(state);
    uint64_t base =
        raftlog_drop_damaged(node->contents.log, (struct raftlog_covered){synced.applied, synced.term});
    raft_trimmed(node->raft, base);
    node->view.first_index = base + 1;
}

void scrubbing_repair_log(struct node *node)
{
    struct scrubbing *scrubbing = &node->disk.scrubbing;
    const char *damage = raftlog_damage(node->contents.log);
    if (damage) {
        drop_damaged_entries(node, damage);
    } else if (scrubbing->damage[0] && node->view.ready) {
        struct slice text = slice_text(scrubbing->damage);
        journal_writer_add(node, JOURNAL_DISK, "repaired", slice_of(text.data, utf8_size(text)));
        scrubbing->damage[0] = 0;
    }
}

void scrubbing_tick(struct node *node)
{
    struct scrubbing *scrubbing = &node->disk.scrubbing;
    state_release_pages(node->contents.state);
    if (!scrubbing->next_ms) finish(node); /* Opening the log and the state has verified all of them. */
    scrubbing->age_ms = node->now_ms - scrubbing->finished_ms + 1;
    if (node->now_ms < scrubbing->next_ms) return;
    if (!scrubbing->scrub) scrubbing->scrub = scrub_begin(node->contents.log);
    enum scrub_result result = scrub_poll(scrubbing->scrub, node->contents.log, node->contents.state);
    if (result == SCRUB_RUNNING) return;
    scrubbing_close(node);
    scrubbing->next_ms = node->now_ms + INTERVAL_MS_MIN;
    if (result == SCRUB_CLEAN) finish(node);
}

void scrubbing_close(struct node *node)
{
    if (node->disk.scrubbing.scrub) scrub_free(node->disk.scrubbing.scrub);
    node->disk.scrubbing.scrub = NULL;
}
