/* See committing.h. */
#include "coordd/node/disk/committing.h"

#include "coordd/clock.h"
#include "coordd/log.h"
#include "coordd/node/context.h"
#include "coordd/node/disk/compacting.h"
#include "coordd/node/disk/snapshot_sender.h"

enum {
    COMMIT_MS = 200,
    PAUSE_MAX_MS = 1000, /* The longest pause between commits, for a disk that is slow or full. */
    /* The range of committing.limit_pages, and the time that a commit of that size should take. */
    LIMIT_PAGES_MIN = 1024,
    LIMIT_PAGES_MAX = 16384,
    LIMIT_US = 750000,
    COMMIT_PAGES_MAX = 2048, /* A commit begins early at this size, or at a quarter of the limit. */
};

/* The node learns that the disk or the memory map is full only from commits. The buffered changes must fit
 * into what remains by then, so each limit is at most a small share of the space. */
static bool buffer_exceeds(const struct node *node, size_t pages)
{
    enum { PAGE_BYTES = 4096, SHARE = 32, LEAST_PAGES = 64 };
    size_t buffered = state_pages(node->contents.state);
    if (buffered >= pages) return true;
    if (buffered < LEAST_PAGES) return false;
    struct state_space space = state_space(node->contents.state);
    uint64_t disk_bytes = raftlog_disk_free(node->contents.log) + space.free_bytes;
    return buffered >= (disk_bytes < space.map_bytes ? disk_bytes : space.map_bytes) / SHARE / PAGE_BYTES;
}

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

void committing_open(struct node *node)
{
    node->disk.committing.due_ms = node->now_ms + COMMIT_MS;
    node->disk.committing.limit_pages = LIMIT_PAGES_MIN;
}

/* A node whose buffer is at the limit blocks for the rest of a commit, which must not take so long that the
 * node loses its leadership. The limit therefore follows the speed of the disk. A small commit says little
 * about that speed, because most of its time is the latency of one flush. */
static void adapt_limit(struct committing *committing, uint64_t took_us)
{
    enum { SAMPLE_PAGES_MIN = 64 };
    if (committing->pages < SAMPLE_PAGES_MIN) return;
    uint64_t pages = (uint64_t)committing->pages * LIMIT_US / (took_us + 1);
    if (pages < LIMIT_PAGES_MIN) pages = LIMIT_PAGES_MIN;
    if (pages > LIMIT_PAGES_MAX) pages = LIMIT_PAGES_MAX;
    if (took_us > LIMIT_US || pages > committing->limit_pages) committing->limit_pages = (size_t)pages;
}

/* A commit competes with the log for the disk, so a slow disk gets fewer and larger commits. */
static void finish_commit(struct node *node)
{
    enum { REST_FACTOR = 8 };
    struct committing *committing = &node->disk.committing;
    uint64_t took_us;
    bool full = state_commit_end(node->contents.state, &took_us) != 0;
    disk_time_add(&node->view.disk.commits, took_us);
    if (full && !committing->blocked)
        LOG_FACT(ERROR,
                 "the disk is full: changes to the state stay in memory and in the log until space is freed");
    if (!full) {
        trim_log(node);
        adapt_limit(committing, took_us);
    }
    uint64_t pause_ms = REST_FACTOR * took_us / 1000;
    if (pause_ms < COMMIT_MS) pause_ms = COMMIT_MS;
    if (pause_ms > PAUSE_MAX_MS) pause_ms = PAUSE_MAX_MS;
    /* The first failure has released the ballast, and the retry must use that space before the log does. */
    if (full) pause_ms = committing->blocked ? PAUSE_MAX_MS : 0;
    committing->due_ms = pause_ms ? boottime_ms() + pause_ms : 0;
    committing->blocked = full;
}

void committing_wait(struct node *node)
{
    if (!state_committing(node->contents.state) || !buffer_exceeds(node, node->disk.committing.limit_pages))
        return;
    finish_commit(node);
    node_run_again(node);
}

void committing_poll(struct node *node)
{
    if (state_commit_is_done(node->contents.state)) finish_commit(node);
}

void committing_wake(void *mailbox)
{
    mailbox_wake(mailbox);
}

void committing_tick(struct node *node)
{
    struct state *state = node->contents.state;
    struct committing *committing = &node->disk.committing;
    /* A snapshot or a compaction may have replaced the state whose commit failed. */
    if (!state_dirty(state)) committing->blocked = false;
    if (state_committing(state) || !state_dirty(state)) return;
    size_t early_pages = committing->limit_pages / 4;
    if (early_pages > COMMIT_PAGES_MAX) early_pages = COMMIT_PAGES_MAX;
    if (node->now_ms < committing->due_ms && (committing->blocked || !buffer_exceeds(node, early_pages)))
        return;
    /* A retry also writes the pages of the failed commits, so its duration is not a sample. */
    committing->pages = committing->blocked ? 0 : state_pages(state);
    state_commit_begin(state, committing_wake, node->settings.mailbox);
}

bool committing_is_behind(const struct node *node)
{
    return state_committing(node->contents.state) &&
           buffer_exceeds(node, node->disk.committing.limit_pages / 2);
}

uint64_t committing_next_ms(const struct node *node)
{
    const struct committing *committing = &node->disk.committing;
    if (state_committing(node->contents.state) || !state_dirty(node->contents.state)) return UINT64_MAX;
    return committing->due_ms > node->now_ms ? committing->due_ms : node->now_ms + 1;
}
