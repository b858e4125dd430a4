/* See committing.h. */
#include "coordd/node/disk/committing.h"

#include "base/check.h"
#include "coordd/clock.h"
#include "coordd/log.h"
#include "coordd/node/applying.h"
#include "coordd/node/context.h"
#include "coordd/node/disk/compacting.h"
#include "coordd/node/disk/snapshot_sender.h"

#include <errno.h>

/* The log keeps some entries that the state already contains, for members that were offline, unless disk
 * space is low. */
static void trim_log(struct node *node)
{
    struct raftlog *log = node->contents.log;
    bool keep_history = raft_config_in_force(node->raft)->member_count > 1 && !raftlog_short(log);
    size_t kept = keep_history ? (size_t)(node->settings.log_keep_bytes / RAFTLOG_SEGMENT_BYTES) : 0;
    uint64_t index = raftlog_before_last(log, kept + 1);
    uint64_t synced = state_synced(node->contents.state).applied;
    if (synced < index) index = synced;
    uint64_t base = raftlog_trim(log, compacting_keep(node, snapshot_sender_keep(node, index)));
    raft_trimmed(node->raft, base);
    node_set_first_index(node, base + 1);
}

enum {
    COMMIT_MS = 200,
    COMMIT_PAGES = 512,
    /* This many bytes of large entries trigger a commit, because they make it slow. */
    COMMIT_BYTES = 1024 * 1024,
    LARGE_MS = 5 /* A turn that spends this long on applying entries postpones a due commit. */
};

void committing_open(struct node *node)
{
    node->disk.committing.last_ms = node->now_ms;
}

/* The turn blocks while a commit is flushed, so a slow disk gets fewer and larger commits. */
uint64_t committing_due_ms(const struct node *node)
{
    uint64_t pause_ms = node->disk.committing.blocked ? 1000 : COMMIT_MS,
             rest_ms = 8 * node->disk.committing.took_ms;
    return node->disk.committing.last_ms + (rest_ms > pause_ms ? rest_ms : pause_ms);
}

/* Applies the log again, without responses, after the state has fallen back to its last commit. It commits
 * in small steps while space and time allow. Each step lets the log shrink by about as much as the state
 * grows, whereas a single large commit would need space for both. */
static void replay(struct node *node)
{
    enum { PAGES = 512, COMMITS_MS = 1000 };
    struct state *state = node->contents.state;
    struct arena arena = {0};
    struct raft_entry entry;
    uint64_t until_ms = boottime_ms() + COMMITS_MS;
    bool commits = true;
    while (state_mark(state).applied < node->apply.index) {
        uint64_t index = state_mark(state).applied + 1;
        if (raftlog_read(node->contents.log, index, &arena, &entry))
            fatal("entry %llu is missing from the log", (unsigned long long)index);
        applying_entry(node, state, &entry, false);
        arena_reset(&arena);
        if (!commits || state_pages(state) < PAGES || boottime_ms() >= until_ms) continue;
        commits = state_commit(state) == 0;
        if (commits) trim_log(node);
    }
    arena_free(&arena);
}

static void commit_state(struct node *node)
{
    uint64_t began_ms = boottime_ms(), began_us = steady_us();
    bool full = state_commit(node->contents.state) == -ENOSPC;
    disk_time_add(&node->view.disk.commits, steady_us() - began_us);
    if (full) {
        if (!node->disk.committing.blocked)
            LOG_FACT(
                ERROR,
                "the disk is full: changes to the state stay in memory and in the log until space is freed");
        replay(node);
    } else {
        trim_log(node);
    }
    node->disk.committing.blocked = full;
    node->disk.committing.large_bytes_seen = node->apply.large_bytes;
    node->disk.committing.last_ms = boottime_ms();
    node->disk.committing.took_ms = node->disk.committing.last_ms - began_ms;
}

void committing_tick(struct node *node)
{

    if (!state_dirty(node->contents.state)) return;
    uint64_t due_ms = committing_due_ms(node);
    /* Clients have already waited for this turn's entries. */
    if (node->apply.spent_ms >= LARGE_MS) due_ms += COMMIT_MS / 2;
    uint64_t large_bytes = node->apply.large_bytes - node->disk.committing.large_bytes_seen;
    bool large_change = state_pages(node->contents.state) >= COMMIT_PAGES || large_bytes >= COMMIT_BYTES;
    if (node->now_ms >= due_ms || (large_change && !node->disk.committing.blocked)) commit_state(node);
}
