/* Each turn saves its Raft output with one write and one flush of the log, regardless of its size.
 *
 * A fast disk is flushed on the node thread, because waking another thread would take just as long. If the
 * last flush took a millisecond or more, a background thread does the next one, and turns continue
 * meanwhile. They respond to reads and renewals, and they collect and send the entries for the next write.
 * The Raft core holds back every message that claims durability (raft_flushing). If a flush takes very
 * long, the node thread blocks on it, because a node whose disk hangs must stop responding.
 *
 * While the commits of the state are behind, a save is held: Raft learns of it only after a delay, as if its
 * flush were slow. The node applies only saved entries, so this slows down the growth of the write buffer on
 * leaders and followers alike, and the turns continue as they do during a flush. */
#include "coordd/node/disk/saving.h"

#include "coordd/process/clock.h"
#include "coordd/process/log.h"
#include "coordd/node/context.h"
#include "coordd/node/disk/committing.h"
#include "coordd/node/disk/disk_health.h"

#include <errno.h>

enum { IN_PLACE_US = 1000 };

static uint64_t flush_timeout_ms(const struct node *node)
{
    return node->settings.election_ms / 4;
}

static size_t bytes_of(const struct raft_output *output)
{
    size_t bytes = 0;
    for (size_t i = 0; i < output->entry_count; i++) bytes += output->entries[i].payload.size;
    return bytes;
}

static void record_flush(struct node *node, uint64_t took_us)
{
    enum { BYTES_PER_US = 200 };
    uint64_t writing_us = node->disk.saving.bytes / BYTES_PER_US;
    disk_health_flushed(node, took_us);
    node->disk.saving.flush_us = took_us > writing_us ? took_us - writing_us : 0;
}

/* Returns false if the disk is full. */
static bool write_log(struct node *node)
{
    const struct raft_output *output = &node->disk.saving.output;
    struct saving *saving = &node->disk.saving;
    struct raftlog *log = node->contents.log;
    struct raftlog_write write = {output->save_hard ? &output->hard : NULL, output->entries,
                                  output->entry_count};
    uint64_t began_us = steady_us();
    bool slow = node->disk.saving.flush_us >= IN_PLACE_US;
    int error = slow ? raftlog_append_beside(log, &write, &saving->in_background, committing_wake,
                                             node->settings.mailbox)
                     : raftlog_append(log, &write);
    if (error == -ENOSPC) return false;
    saving->bytes = bytes_of(output);
    saving->proposed_bytes_seen = node->request.proposals.proposed_bytes;
    saving->write_us = steady_us() - began_us;
    node->view.syncs++;
    node->view.entries_saved += output->entry_count;
    return true;
}

static uint64_t hold_end_ms(const struct node *node)
{
    return node->disk.saving.since_ms + node->settings.heartbeat_ms;
}

/* A save without commands, such as a vote, is never held. */
static bool is_held(const struct node *node)
{
    return node->disk.saving.bytes && committing_is_behind(node) && boottime_ms() < hold_end_ms(node);
}

/* While the disk is full, each call retries the same write. */
bool saving_turn(struct node *node)
{
    struct saving *saving = &node->disk.saving;
    bool writes = node->disk.saving.output.save_hard || node->disk.saving.output.entry_count;
    if (writes && !write_log(node)) {
        if (!node->disk.saving.blocked)
            LOG_FACT(ERROR, "the disk is full: this node cannot append to its log until space is freed");
        node->disk.saving.blocked = true;
        return false;
    }
    if (node->disk.saving.blocked)
        LOG_FACT(INFO, "the disk has free space again: resuming writes to the log");
    node->disk.saving.blocked = false;
    if (writes) {
        saving->since_ms = boottime_ms();
        if (!saving->in_background) record_flush(node, saving->write_us);
        saving->flushing = saving->in_background || is_held(node);
    }
    if (saving->flushing) {
        /* The Raft core holds these messages until the flush ends. */
        node->disk.saving.output.after_count = 0;
        raft_flushing(node->raft);
    } else {
        raft_saved(node->raft);
    }
    return true;
}

bool saving_is_pending(const struct node *node)
{
    const struct saving *saving = &node->disk.saving;
    return saving->flushing &&
           (is_held(node) || (saving->in_background && !raftlog_flush_is_over(node->contents.log)));
}

static void finish_flush(struct node *node)
{
    record_flush(node, node->disk.saving.write_us + raftlog_flushed(node->contents.log));
    node->disk.saving.in_background = false;
}

void saving_wait(struct node *node)
{
    if (!node->disk.saving.in_background || boottime_ms() < saving_next_ms(node)) return;
    finish_flush(node);
    node_run_again(node);
}

void saving_poll(struct node *node)
{
    struct saving *saving = &node->disk.saving;
    if (saving->in_background && raftlog_flush_is_over(node->contents.log)) finish_flush(node);
    if (!saving->flushing || saving->in_background || is_held(node)) return;
    saving->flushing = false;
    raft_saved(node->raft);
    node_run_again(node); /* Send the messages that waited for the flush, and accept large commands again. */
}

uint64_t saving_next_ms(const struct node *node)
{
    if (node->disk.saving.in_background) return node->disk.saving.since_ms + flush_timeout_ms(node);
    return node->disk.saving.flushing ? hold_end_ms(node) : UINT64_MAX;
}

void saving_start_at(struct node *node, struct raft_hard hard)
{
    node->disk.saving.output.hard = hard;
}

void saving_take_output(struct node *node)
{
    raft_output(node->raft, &node->disk.saving.output);
}
