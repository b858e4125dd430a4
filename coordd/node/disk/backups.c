/* Backups: a client asks for all that there is. Its call is answered like a read; then a thread writes a
 * snapshot of a committed state that has as much as that read saw, and its file is handed to the api thread.
 * One after the other. The node keeps a descriptor of each file that is being sent: the room is the node's,
 * and it takes it back when the disk runs full. */
#include "coordd/node/disk/backups.h"

#include "base/memory.h"
#include "coord/primitive/backup.h"
#include "coord/primitive/journal.h"
#include "coordd/log.h"
#include "coordd/node/context.h"
#include "coordd/node/disk/snapshot_sender.h"
#include "coordd/node/request/journal_writer.h"
#include "coordd/node/request/pending.h"
#include "storage/disk.h"
#include "storage/snapshot.h"

#include <stdlib.h>

enum {
    LOOK_MS = 10, /* whether it is written, or the next one may begin */
    /* Of the disk, left to the log and the state: with less than two segments it counts as full, and some
     * megabytes may be written between two looks. */
    SPARE_BYTES = 5 * RAFTLOG_SEGMENT_BYTES / 2,
};

bool backups_take(struct node *node, struct call *call)
{
    struct call **end = &node->disk.backups.first;
    if (call->operation != operation_backup || call->min_revision > node->apply.index) return false;
    if (call->last_look) { /* its client is gone */
        pending_refuse(node->pending, call, OUTCOME_WAIT_BROKEN_OFF, "");
        return true;
    }
    journal_writer_action(node, call);
    while (*end) end = &(*end)->next;
    call->next = NULL;
    call->revision = node->apply.index;
    *end = call;
    node_run_again(node);
    return true;
}

static void end(struct node *node)
{
    if (node->disk.backups.snapshot) snapshot_end(node->disk.backups.snapshot);
    node->disk.backups.snapshot = NULL;
    node->disk.backups.unwanted = false;
}

/* Without waiting for its thread: follow() ends it. */
static void let_go(struct node *node)
{
    if (!node->disk.backups.snapshot) return;
    snapshot_stop(node->disk.backups.snapshot);
    node->disk.backups.unwanted = true;
}

static struct call *take_first(struct node *node)
{
    struct call *call = node->disk.backups.first;
    node->disk.backups.first = call->next;
    let_go(node);
    return call;
}

static void refuse(struct node *node, const char *why, enum outcome outcome, const char *detail)
{
    LOG(ERROR, "a backup cannot be written", {"why", why});
    journal_writer_add(node, JOURNAL_BACKUP, "failed", slice_text(why));
    pending_refuse(node->pending, take_first(node), outcome, detail);
}

static void refuse_full(struct node *node, const char *why)
{
    refuse(node, why, OUTCOME_STORAGE_FULL,
           "a backup is written to the disk of the data directory first; make room there");
}

/* Also as long as its client takes it, the node must be able to write. */
static bool has_room(const struct node *node, uint64_t bytes)
{
    int64_t left = disk_free_bytes(node->settings.data_dir);
    return left >= (int64_t)(bytes + bytes / 8 + SPARE_BYTES);
}

static void write_on(struct node *node)
{
    if (snapshot_write(node->disk.backups.snapshot)) return;
    end(node);
    refuse(node, "the system gives no thread", OUTCOME_OVERLOADED, "the node gets no thread to write it");
}

static void begin(struct node *node)
{
    char error[256] = "";
    struct state_space space = state_space(node->contents.state);
    if (node->disk.saving.blocked || node->disk.committing.blocked ||
        !has_room(node, space.file_bytes - space.free_bytes))
        refuse_full(node, "the disk has no room for it beside the log and the state");
    else if (state_committed(node->contents.state).applied < node->disk.backups.first->revision)
        return; /* the next commit comes soon */
    else if ((node->disk.backups.snapshot = snapshot_sender_begin(node, error, sizeof error)))
        write_on(node);
    else if (*error)
        refuse_full(node, error);
}

static void drop_given(struct backup_download **place)
{
    struct backup_download *given = *place;
    *place = given->next;
    disk_drop(given->file);
    free(given);
}

static void break_off_given(struct node *node)
{
    if (!node->disk.backups.downloads || has_room(node, 0)) return;
    LOG_FACT(WARN, "the disk runs full: backups that clients are still taking are broken off");
    while (node->disk.backups.downloads) drop_given(&node->disk.backups.downloads);
}

static bool keep_given(struct node *node, const struct call *call)
{
    int file = disk_again(call->file);
    if (file < 0) return false;
    struct backup_download *given = memory_new(sizeof *given);
    *given = (struct backup_download){node->disk.backups.downloads, call->number, file};
    node->disk.backups.downloads = given;
    return true;
}

static void hand_over(struct node *node)
{
    struct snapshot *snapshot = node->disk.backups.snapshot;
    uint64_t index = snapshot_place(snapshot)->index;
    node->disk.backups.snapshot = NULL;
    struct call *call = node->disk.backups.first;
    call->file = snapshot_give(snapshot, &call->file_size);
    if (!keep_given(node, call)) {
        disk_drop(call->file);
        call->file_size = 0;
        refuse(node, "too many files are open", OUTCOME_OVERLOADED, "the node has too many files open");
        return;
    }
    take_first(node);
    LOG(INFO, "wrote a backup", {"index", log_number(index)}, {"bytes", log_number(call->file_size)});
    journal_writer_add(node, JOURNAL_BACKUP, "taken",
                       arena_printf(&node->turn, "%llu bytes, up to revision %llu",
                                    (unsigned long long)call->file_size, (unsigned long long)index));
    pending_reply(node->pending, call, &(struct answer){.outcome = OUTCOME_OK}, index);
}

static void follow(struct node *node)
{
    const struct snapshot *snapshot = node->disk.backups.snapshot;
    bool complete = snapshot_complete(snapshot), failed = snapshot_failed(snapshot);
    if (node->disk.backups.unwanted) {
        if (complete || failed) end(node);
    } else if (failed || !has_room(node, 0)) {
        refuse_full(node, "the disk was filled meanwhile");
    } else if (complete) {
        hand_over(node);
    }
}

/* Between two there is a turn in which none reads the state: compacting.c waits for one. */
void backups_write(struct node *node)
{
    break_off_given(node);
    if (node->disk.backups.snapshot)
        follow(node);
    else if (node->disk.backups.first)
        begin(node);
}

void backups_restart(struct node *node)
{
    end(node);
}

void backups_client_gone(struct node *node, uint64_t number)
{
    struct backup_download **given = &node->disk.backups.downloads;
    while (*given && (*given)->number != number) given = &(*given)->next;
    if (*given) drop_given(given);
    struct call **place = &node->disk.backups.first;
    while (*place && (*place)->number != number) place = &(*place)->next;
    if (!*place) return;
    struct call *call = *place;
    if (place == &node->disk.backups.first) let_go(node);
    *place = call->next;
    pending_refuse(node->pending, call, OUTCOME_WAIT_BROKEN_OFF, "");
}

void backups_refuse(struct node *node, enum outcome outcome)
{
    while (node->disk.backups.first) pending_refuse(node->pending, take_first(node), outcome, "");
}

uint64_t backups_next_ms(const struct node *node)
{
    return node->disk.backups.snapshot || node->disk.backups.first ? node->now_ms + LOOK_MS : UINT64_MAX;
}

void backups_close(struct node *node)
{
    end(node);
    for (struct backup_download *given = node->disk.backups.downloads, *next; given; given = next) {
        next = given->next;
        disk_close(given->file);
        free(given);
    }
}
