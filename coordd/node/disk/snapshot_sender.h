/* The leader sends a snapshot to members that need entries which its log no longer has.
 *
 * It writes a snapshot of its last committed state, on a separate thread, and sends each chunk once it is written. The
 * receiver acknowledges with the number of the chunk that it wants next, and after a pause without progress
 * the leader resends from there. One snapshot serves all members, as long as the log has the entries that
 * follow it. */
#ifndef COORDD_NODE_DISK_SNAPSHOT_SENDER_H
#define COORDD_NODE_DISK_SNAPSHOT_SENDER_H

#include "coordd/node/disk/snapshot_transfer.h"
#include "coordd/node/wire.h"
#include "raft/raft.h"
#include "storage/snapshot/snapshot.h"

struct node;

struct snapshot_sender {
    struct snapshot *snapshot; /* The snapshot that is being written or sent, or NULL. */
    bool writing;              /* The node has not yet seen the thread finish that snapshot. */
    bool canceled;             /* The node has asked that thread to stop. */
    uint64_t wanted_ms;        /* When a member last needed it. */
    uint64_t failed_ms;        /* When the last attempt to create one failed, or 0. */
    uint64_t history_bytes;    /* The size of the history in it. */
    /* If a member could not store it: the size to which the history must shrink (request/history_care.h), and
     * the entry by which it has. */
    uint64_t history_limit, shrunk_index;
    struct transfer transfers[RAFT_MEMBERS_MAX];
    size_t transfer_count;
};

/* Describes the position of a snapshot at `mark`. Returns false if no snapshot can begin in this turn. */
bool snapshot_sender_place(const struct node *node, struct state_mark mark, struct snapshot_place *place);
/* Starts a snapshot of the last committed state, for a member or for a backup. Returns NULL with the cause in
 * `error`, or with `error` untouched if the caller should try again in a later turn. */
struct snapshot *snapshot_sender_begin(struct node *node, char *error, size_t error_size);
/* Starts a snapshot if a member needs one, and sends the next chunks.
 * Call it before the Raft output is taken. */
void snapshot_sender_send(struct node *node);
/* Frees the snapshot and its file. If the snapshot is still being written, this only asks its thread to stop,
 * and a later call to this function or to snapshot_sender_send frees it. */
void snapshot_sender_cancel(struct node *node);
void snapshot_sender_acknowledged(struct node *node, uint64_t from, const struct wire_chunk_taken *ack);
uint64_t snapshot_sender_next_ms(const struct node *node);
/* Lowers `index`, up to which the log is to be trimmed, so that the entries after the snapshot remain.
 * Returns `index` unchanged once those entries take too much disk space. */
uint64_t snapshot_sender_keep(const struct node *node, uint64_t index);
/* Discards the snapshot. The sender remains usable. */
void snapshot_sender_close(struct node *node);

#endif
