/* A backup request is first processed like a read. Then a thread writes a snapshot of a committed state
 * that includes everything which that read would see, and the file is passed to the API thread. Backups
 * are written one at a time. The node keeps a descriptor of each file that is being sent, so that it can
 * reclaim the space when the disk fills up. If there is no space for the file, the backup is streamed from the state. */
#include "coordd/node/disk/backups.h"

#include "base/memory.h"
#include "coord/primitive/backup.h"
#include "coord/journal/journal.h"
#include "coordd/process/log.h"
#include "coordd/node/context.h"
#include "coordd/node/disk/snapshot_sender.h"
#include "coordd/node/request/access/authorize.h"
#include "coordd/node/request/access/journal_writer.h"
#include "coordd/node/request/pending.h"
#include "storage/disk.h"
#include "storage/snapshot/snapshot.h"

#include <stdlib.h>

enum {
    POLL_MS = 10, /* How often to check whether the backup is written or the next one can begin. */
};

bool backups_take(struct node *node, struct call *call)
{
    if (call->work.operation != operation_backup || call->request.min_revision > node->apply.index)
        return false;
    if (call->work.wait_expired) { /* The client has disconnected. */
        pending_refuse(node->pending, call, OUTCOME_WAIT_BROKEN_OFF, "");
        return true;
    }
    journal_writer_action(node, call);
    call->response.revision = node->apply.index;
    call->work.wait = CALL_AWAITS_BACKUP;
    CHAIN_APPEND(&node->disk.backups.calls, call, link);
    node_run_again(node);
    return true;
}

static void discard_snapshot(struct node *node)
{
    if (node->disk.backups.snapshot) snapshot_end(node->disk.backups.snapshot);
    node->disk.backups.snapshot = NULL;
    if (node->disk.backups.stream) backup_stream_end(node->disk.backups.stream);
    node->disk.backups.stream = NULL;
    node->disk.backups.unwanted = false;
}

/* Does not wait for the snapshot's thread. poll_snapshot frees the snapshot when that thread has stopped. */
static void cancel_snapshot(struct node *node)
{
    if (!node->disk.backups.snapshot) return;
    snapshot_stop(node->disk.backups.snapshot);
    node->disk.backups.unwanted = true;
}

static struct call *take_first(struct node *node)
{
    struct call *call = node->disk.backups.calls.first;
    CHAIN_REMOVE(&node->disk.backups.calls, call, link);
    cancel_snapshot(node);
    return call;
}

static void record_failure(struct node *node, const char *why)
{
    LOG(ERROR, "backup failed", {"why", why});
    journal_writer_add(node, JOURNAL_BACKUP, "failed", slice_text(why));
}

static void log_written(uint64_t index, uint64_t size)
{
    LOG(INFO, "wrote a backup", {"index", log_number(index)}, {"bytes", log_number(size)});
}

static void add_download(struct node *node, const struct call *call, int file, uint64_t index)
{
    struct backup_download *download = memory_new(sizeof *download);
    const struct backup_args *args = call->work.args;
    *download = (struct backup_download){node->disk.backups.downloads, call->number, file, index,
                                         args && args->confirm};
    node->disk.backups.downloads = download;
}

/* Returns false if the download has already ended. */
static bool drop_download(struct node *node, uint64_t number, struct backup_download *dropped)
{
    struct backup_download **link = &node->disk.backups.downloads;
    while (*link && (*link)->number != number) link = &(*link)->next;
    struct backup_download *download = *link;
    if (!download) return false;
    *link = download->next;
    *dropped = *download;
    if (download->file >= 0) disk_drop(download->file);
    free(download);
    return true;
}

static void fail_download(struct node *node, uint64_t number, const char *why)
{
    struct backup_download download;
    if (drop_download(node, number, &download)) record_failure(node, why);
}

static void reject(struct node *node, const char *why, enum outcome outcome, const char *detail)
{
    record_failure(node, why);
    struct call *call = take_first(node);
    if (outcome == OUTCOME_OVERLOADED) call->response.resource = RESOURCE_SYSTEM;
    pending_refuse(node->pending, call, outcome, detail);
}

static void reject_unwritable(struct node *node, const char *why)
{
    reject(node, why, OUTCOME_STORAGE_FULL,
           "the node could not write the backup into its data directory, usually for lack of free space; its "
           "log gives the cause");
}

static void start_writing(struct node *node)
{
    if (snapshot_write(node->disk.backups.snapshot)) return;
    discard_snapshot(node);
    reject(node, "cannot create a thread", OUTCOME_OVERLOADED,
           "the node cannot create a thread to write the backup");
}

static enum backup_shortage shortage(const struct node *node)
{
    if (node->disk.saving.blocked) return SHORTAGE_BLOCKS_LOG;
    return ledger_is_overdrawn(node) ? SHORTAGE_OF_RESERVE : SHORTAGE_NONE;
}

static void begin_stream(struct node *node)
{
    struct backups *backups = &node->disk.backups;
    struct snapshot_place place;
    const char *error = NULL;
    if (!snapshot_sender_place(node, state_mark(node->contents.state), &place)) return;
    backups->stream = backup_stream_begin(node->directory, node->contents.state, &place, &error);
    backups->stream_call = backups->calls.first->number;
    backups->stream_shortage = shortage(node);
    backups->stream_file_bytes = state_space(node->contents.state).file_bytes;
    backups->stream_spools = false;
    if (!backups->stream) reject_unwritable(node, error);
}

static void stop_stream_of(struct node *node, uint64_t number)
{
    if (node->disk.backups.stream && node->disk.backups.stream_call == number)
        backup_stream_stop(node->disk.backups.stream, "the request ended before the backup was sent");
}

static void spool_if_slow(struct node *node, uint64_t unread_bytes)
{
    struct backups *backups = &node->disk.backups;
    if (backups->stream_spools || !unread_bytes) return;
    struct spool *spool = ledger_grant_spool(node, backups->stream_file_bytes, unread_bytes);
    if (!spool) return;
    backup_stream_spool(backups->stream, spool);
    backups->stream_spools = true;
    backups->stream_shortage = SHORTAGE_NONE;
}

/* The state file grows while a stream reads it, so the stream must end before it harms other clients. */
static void poll_stream(struct node *node)
{
    struct backups *backups = &node->disk.backups;
    if (shortage(node) > backups->stream_shortage)
        backup_stream_stop(backups->stream, "the disk became full while the backup was being sent");
    struct backup_progress progress = backup_stream_progress(backups->stream);
    spool_if_slow(node, progress.unread_bytes);
    struct call *call = backups->calls.first;
    bool is_waiting = call && call->number == backups->stream_call;
    if (is_waiting && progress.size && !progress.error) {
        call->response.file = disk_again(progress.pipe);
        if (call->response.file >= 0) {
            call->response.file_size = progress.size;
            add_download(node, call, -1, progress.index);
            pending_reply(node->pending, take_first(node), &(struct answer){.outcome = OUTCOME_OK},
                          progress.index);
            return;
        }
        progress.error = "too many files are open";
    }
    if (!progress.has_ended && !progress.error) return;
    discard_snapshot(node);
    if (!progress.error)
        log_written(progress.index, progress.size);
    else if (is_waiting)
        reject_unwritable(node, progress.error);
    else
        fail_download(node, backups->stream_call, progress.error);
}

/* The backup contains the current state, which may be newer than the one that admitted the call. */
static bool reject_if_denied(struct node *node)
{
    const struct answer *denial = authorize_denial(node, node->disk.backups.calls.first);
    if (denial) pending_reply(node->pending, take_first(node), denial, node->apply.index);
    arena_reset(&node->arena);
    return denial != NULL;
}

static void begin_backup(struct node *node)
{
    char error[256] = "";
    if (reject_if_denied(node)) return;
    struct state_space space = state_space(node->contents.state);
    uint64_t bytes = space.file_bytes - space.free_bytes + space.saved_bytes;
    if (node->disk.ledger.disk_full || !ledger_reserve(node, SPACE_FOR_BACKUP, bytes + bytes / 8))
        begin_stream(node);
    else if (state_committed(node->contents.state).applied <
             node->disk.backups.calls.first->response.revision)
        return; /* Wait for the next commit of the state, which comes soon. */
    else if ((node->disk.backups.snapshot = snapshot_sender_begin(node, error, sizeof error)))
        start_writing(node);
    else if (*error)
        reject_unwritable(node, error);
}

static void abort_downloads_if_full(struct node *node)
{
    if (!node->disk.backups.downloads || !ledger_is_overdrawn(node)) return;
    for (struct backup_download *download = node->disk.backups.downloads, *next; download; download = next) {
        next = download->next;
        if (download->file < 0) continue;
        LOG_FACT(WARN, "the disk is almost full: aborting the backups that are being downloaded");
        fail_download(node, download->number, "the disk became full while the backup was being sent");
    }
}

static void deliver(struct node *node)
{
    struct snapshot *snapshot = node->disk.backups.snapshot;
    uint64_t index = snapshot_place(snapshot)->index;
    node->disk.backups.snapshot = NULL;
    struct call *call = node->disk.backups.calls.first;
    call->response.file = snapshot_give(snapshot, &call->response.file_size);
    int file = disk_again(call->response.file);
    if (file < 0) {
        disk_drop(call->response.file);
        call->response.file_size = 0;
        reject(node, "too many files are open", OUTCOME_OVERLOADED, "the node has too many files open");
        return;
    }
    take_first(node);
    add_download(node, call, file, index);
    log_written(index, call->response.file_size);
    pending_reply(node->pending, call, &(struct answer){.outcome = OUTCOME_OK}, index);
}

static void poll_snapshot(struct node *node)
{
    const struct snapshot *snapshot = node->disk.backups.snapshot;
    bool complete = snapshot_complete(snapshot), failed = snapshot_failed(snapshot);
    if (node->disk.backups.unwanted) {
        if (complete || failed) discard_snapshot(node);
    } else if (failed) {
        reject_unwritable(node, snapshot_error(snapshot));
    } else if (ledger_is_overdrawn(node)) {
        reject_unwritable(node, "the disk became full while the backup was being written");
    } else if (complete) {
        deliver(node);
    }
}

/* Between two backups there is a turn in which no snapshot reads the state. compacting.c waits for such a
 * turn. */
void backups_write(struct node *node)
{
    abort_downloads_if_full(node);
    if (node->disk.backups.snapshot)
        poll_snapshot(node);
    else if (node->disk.backups.stream)
        poll_stream(node);
    else if (node->disk.backups.calls.first)
        begin_backup(node);
}

void backups_restart(struct node *node)
{
    discard_snapshot(node);
}

void backups_sent(struct node *node, uint64_t number, uint64_t size)
{
    struct backup_download download;
    if (!drop_download(node, number, &download) || !size || download.client_confirms) return;
    journal_writer_add(node, JOURNAL_BACKUP, "taken",
                       arena_printf(&node->turn, "%llu bytes, up to revision %llu", (unsigned long long)size,
                                    (unsigned long long)download.index));
}

void backups_download_ended(struct node *node, uint64_t number)
{
    fail_download(node, number,
                  "the download ended early; check the client's output and its free disk space");
    stop_stream_of(node, number);
}

void backups_client_gone(struct node *node, struct call *call)
{
    if (call == node->disk.backups.calls.first) cancel_snapshot(node);
    stop_stream_of(node, call->number);
    CHAIN_REMOVE(&node->disk.backups.calls, call, link);
    pending_refuse(node->pending, call, OUTCOME_WAIT_BROKEN_OFF, "");
}

void backups_refuse(struct node *node, enum outcome outcome)
{
    if (node->disk.backups.calls.first) stop_stream_of(node, node->disk.backups.calls.first->number);
    while (node->disk.backups.calls.first) pending_refuse(node->pending, take_first(node), outcome, "");
}

uint64_t backups_next_ms(const struct node *node)
{
    return node->disk.backups.snapshot || node->disk.backups.stream || node->disk.backups.calls.first
               ? node->now_ms + POLL_MS
               : UINT64_MAX;
}

void backups_close(struct node *node)
{
    discard_snapshot(node);
    for (struct backup_download *download = node->disk.backups.downloads, *next; download; download = next) {
        next = download->next;
        if (download->file >= 0) disk_close(download->file);
        free(download);
    }
}
