/* See committing.h. */
#include "coordd/node/disk/committing.h"

#include "base/resource.h"
#include "coordd/process/log.h"
#include "coordd/node/context.h"
#include "coordd/node/disk/snapshot_sender.h"
#include "coordd/node/disk/space.h"
#include "coordd/node/disk/space_recovery.h"
#include "storage/state/state_copy.h"

#ifndef POSTPONES_COMMITS /* The simulator decides this for each run. */
#define POSTPONES_COMMITS true
#endif

enum {
    COMMIT_MS = 200,
    PAUSE_MAX_MS = 1000, /* The longest pause between commits, for a disk that is slow or full. */
    /* The minimum of committing.limit_pages, and the time that a commit of that size should take. */
    LIMIT_PAGES_MIN = 1024,
    LIMIT_US = 750000,
    COMMIT_PAGES_MAX = 2048, /* A commit begins early at this size, or at a quarter of the limit. */
    /* Even the smallest commit rewrites about ten pages, so one below these sizes is postponed. */
    SMALL_PAGES = 512,
    SMALL_LOG_BYTES = RAFTLOG_SEGMENT_BYTES / 32,
    POSTPONED_MS = 5000,
};

static size_t pages_max(void)
{
    return resource_limit(RESOURCE_WRITE_BUFFERS) / 2 / STATE_PAGE_BYTES;
}

/* The node learns that the disk or the memory map is full only from commits. The buffered changes must fit
 * into what remains by then, so each limit is at most a small share of the space. */
static bool buffer_exceeds(const struct node *node, size_t pages)
{
    enum { SHARE = 32, LEAST_PAGES = 64 };
    size_t buffered = state_pages(node->contents.state);
    if (buffered >= pages) return true;
    if (buffered < LEAST_PAGES) return false;
    struct state_space space = state_space(node->contents.state);
    uint64_t disk_bytes = ledger_available_bytes(node);
    return buffered >=
           (disk_bytes < space.map_bytes ? disk_bytes : space.map_bytes) / SHARE / STATE_PAGE_BYTES;
}

static size_t early_pages(const struct node *node)
{
    size_t pages = node->disk.committing.limit_pages / 4;
    return pages < COMMIT_PAGES_MAX ? pages : COMMIT_PAGES_MAX;
}

/* The log keeps some entries that the state already contains, for members that were offline, unless disk
 * space is low. */
static void trim_log(struct node *node)
{
    struct raftlog *log = node->contents.log;
    bool keep_history = !node_is_alone(node) && !space_is_short(node);
    size_t kept = keep_history ? (size_t)(node->settings.log_keep_bytes / RAFTLOG_SEGMENT_BYTES) : 0;
    uint64_t index = raftlog_before_last(log, kept + 1);
    uint64_t synced = state_synced(node->contents.state).applied;
    if (synced < index) index = synced;
    index = snapshot_sender_keep(node, index);
    const struct state_copy *copy = node->disk.compacting.copy; /* It catches up from the log. */
    if (copy && state_copy_from(copy) < index) index = state_copy_from(copy);
    uint64_t base = raftlog_trim(log, index);
    raft_trimmed(node->raft, base);
    node->view.first_index = base + 1;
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
    if (pages > pages_max()) pages = pages_max();
    if (took_us > LIMIT_US || pages > committing->limit_pages) committing->limit_pages = (size_t)pages;
}

/* The cause is the library that the process has loaded, so one warning is enough. */
static void report_missed_writes(const struct node *node)
{
    static bool reported;
    if (reported || !state_space(node->contents.state).missed_writes) return;
    reported = true;
    LOG_FACT(WARN, "LMDB's writes cannot be observed: commits may delay requests, and lost writes may go "
                   "undetected; use a release build of coordd");
}

/* A commit competes with the log for the disk, so a slow disk gets fewer and larger commits. */
static void finish_commit(struct node *node)
{
    enum { REST_FACTOR = 8 };
    struct committing *committing = &node->disk.committing;
    uint64_t took_us;
    bool full = state_commit_end(node->contents.state, &took_us) != 0;
    disk_time_add(&node->view.disk.commits, took_us);
    report_missed_writes(node);
    if (full && !committing->blocked)
        LOG_FACT(ERROR,
                 "the disk is full: changes to the state stay in memory and in the log until space is freed");
    bool is_retry = committing->failed;
    committing->failed = full;
    trim_log(node);
    /* A blocked node omits the periodic check (ledger.c), which would take the space that the retry needs. */
    if (full || committing->blocked) {
        raftlog_state_free(node->contents.log, state_space(node->contents.state).free_bytes);
        raftlog_disk_changed(node->contents.log);
    }
    bool staged = state_is_staged(node->contents.state);
    if (!full) {
        adapt_limit(committing, took_us);
        committing->failed_bytes = 0;
    } else if (committing->has_short_history) {
        committing->failed_bytes = state_buffer_bytes(node->contents.state);
    }
    uint64_t pause_ms = REST_FACTOR * took_us / 1000;
    if (pause_ms < COMMIT_MS) pause_ms = COMMIT_MS;
    if (pause_ms > PAUSE_MAX_MS) pause_ms = PAUSE_MAX_MS;
    /* The first failure has released the ballast, and the retry must use that space before the log does. */
    bool failed_again = full && (is_retry || staged);
    /* Changes that piled up behind the failure may not fit either, so the node stays blocked for them. */
    bool has_rest = !full && (staged || (committing->blocked && buffer_exceeds(node, early_pages(node))));
    if (has_rest || (full && !failed_again)) pause_ms = 0;
    committing->due_ms = pause_ms ? boottime_ms() + pause_ms : 0;
    committing->failed_index = failed_again ? state_frozen(node->contents.state).applied : 0;
    committing->blocked = full || has_rest;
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

/* Entries can be large or slow without changing much. Their limits bound the log and the replay after a crash. */
static bool is_large(const struct node *node)
{
    const struct committing *committing = &node->disk.committing;
    return node->apply.bytes - committing->applied_bytes >= SMALL_LOG_BYTES ||
           committing->applying_ms >= COMMIT_MS || buffer_exceeds(node, SMALL_PAGES);
}

/* Deletes free space, a backup begins, and damaged entries can be dropped only after a commit. The log and the memory of
 * a large commit are released by the next one. */
static bool is_awaited(const struct node *node)
{
    const struct disk_module *disk = &node->disk;
    return disk->ledger.level != SPACE_AMPLE || disk->ledger.quorum_level != SPACE_AMPLE ||
           space_is_short(node) || disk->backups.calls.first || disk->scrubbing.damage[0] ||
           disk->committing.was_large;
}

/* The log does not record that its last entries are committed. After a crash, only the state shows these changes to a
 * node without a quorum, or to an older version that must refuse the data. */
static bool changes_cluster(const struct node *node)
{
    return node->cluster.levels.cluster != node->disk.committing.level ||
           node->status.change_index > state_committed(node->contents.state).applied;
}

/* Only more disk space can help a commit that has failed and has no new changes, so it is retried less often. */
static uint64_t due_ms(const struct node *node)
{
    const struct committing *committing = &node->disk.committing;
    if (POSTPONES_COMMITS && !committing->blocked && !is_large(node) && !is_awaited(node) &&
        !changes_cluster(node))
        return committing->due_ms + POSTPONED_MS;
    bool repeats = committing->failed_index && committing->failed_index == node->apply.index;
    return committing->due_ms + (repeats ? PAUSE_MAX_MS - COMMIT_MS : 0);
}

/* A large delete adds much history, which the following entries remove again (space_recovery.h). Its changes
 * fit on a full disk only after those entries. A node that has a backlog must stop there for a commit, or it
 * could apply the next large delete first, each time, until its memory is used up. */
static bool must_commit_here(const struct node *node)
{
    const struct committing *committing = &node->disk.committing;
    const struct state *state = node->contents.state;
    if (state_is_staged(state) && !committing->failed_index) return state_pages(state) >= pages_max();
    return state_buffer_bytes(state) >= committing->failed_bytes + write_buffer_maximum() &&
           space_history_is_short(node);
}

bool committing_pauses_applying(const struct node *node)
{
    return node->disk.committing.blocked &&
           (state_buffer_bytes(node->contents.state) >= space_buffer_bytes_max() || must_commit_here(node));
}

static void report_limit(struct node *node)
{
    struct committing *committing = &node->disk.committing;
    bool at_limit =
        committing->failed_index && state_buffer_bytes(node->contents.state) >= space_buffer_bytes_max();
    if (at_limit && !committing->at_limit)
        LOG(ERROR, "the disk is full and the write buffer has reached its limit: applying no more entries",
            {"do", "enlarge the disk, or restart the node with a higher memory limit"});
    committing->at_limit = at_limit;
}

/* A log that cannot grow gets no more entries, and so no later commit would make the last one durable. */
static void free_log_segments(struct node *node)
{
    struct state *state = node->contents.state;
    if (state_synced(state).applied < state_committed(state).applied) state_sync(state);
    trim_log(node);
}

static bool is_due_early(const struct node *node)
{
    if (!node->disk.committing.blocked) return buffer_exceeds(node, early_pages(node));
    /* A retry copies the new changes into the frozen ones, which takes their memory a second time. */
    return state_pages(node->contents.state) >= pages_max() || must_commit_here(node);
}

void committing_tick(struct node *node)
{
    struct state *state = node->contents.state;
    struct committing *committing = &node->disk.committing;
    /* A snapshot or a compaction may have replaced the state whose commit failed. */
    if (!state_dirty(state)) {
        committing->blocked = committing->failed = false;
        committing->failed_index = committing->failed_bytes = 0;
    }
    if (state_is_staged(state)) committing->blocked = true; /* A restart may have found it so. */
    report_limit(node);
    committing->applying_ms += node->apply.spent_ms;
    if (state_committing(state)) return;
    if (node->disk.saving.blocked) free_log_segments(node);
    if (!state_dirty(state) || (node->now_ms < due_ms(node) && !is_due_early(node))) return;
    /* A retry also writes the pages of the failed commits, so its duration is not a sample. */
    committing->pages = committing->blocked ? 0 : state_pages(state);
    committing->was_large = is_large(node);
    committing->applied_bytes = node->apply.bytes;
    committing->applying_ms = 0;
    committing->level = node->cluster.levels.cluster;
    state_commit_begin(state, committing_wake, node->settings.mailbox);
    bool is_current = state_frozen(state).applied == node->apply.index;
    committing->has_short_history = committing->blocked && is_current && space_history_is_short(node);
}

bool committing_is_behind(const struct node *node)
{
    return state_committing(node->contents.state) &&
           buffer_exceeds(node, node->disk.committing.limit_pages / 2);
}

uint64_t committing_next_ms(const struct node *node)
{
    if (state_committing(node->contents.state) || !state_dirty(node->contents.state)) return UINT64_MAX;
    uint64_t next_ms = due_ms(node);
    return next_ms > node->now_ms ? next_ms : node->now_ms + 1;
}
