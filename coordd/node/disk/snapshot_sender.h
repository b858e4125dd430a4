/* The leader brings lagging members up to date. It streams a snapshot of its last committed state to each member that
 * needs entries which the log no longer has, and it keeps the log for each member that makes progress. */
#ifndef COORDD_NODE_DISK_SNAPSHOT_SENDER_H
#define COORDD_NODE_DISK_SNAPSHOT_SENDER_H

#include "coordd/node/disk/snapshot_transfer.h"
#include "coordd/node/wire.h"
#include "raft/raft.h"
#include "storage/snapshot/snapshot.h"

struct node;

struct catch_up {
    uint64_t node;        /* 0 if the slot is free. */
    uint64_t match;       /* The last entry that the member is known to have. */
    uint64_t progress_ms; /* When it last took entries or a chunk; 0 if it is not catching up. */
    uint64_t resume_ms;   /* No stream begins before this time. */

    struct snapshot_stream *stream; /* If this is NULL, the remaining fields are unused. */
    uint64_t index, log_term;       /* The last entry that the snapshot covers. */
    uint64_t file_bytes;            /* The size of the state file when it began. */
    bool spools;                    /* It has a spool. */
    struct transfer transfer;
};

struct snapshot_sender {
    uint64_t term; /* The term to which `members` belongs. */
    struct catch_up members[RAFT_MEMBERS_MAX];
};

/* Describes the position of a snapshot at `mark`. Returns false if no snapshot can begin in this turn. */
bool snapshot_sender_place(const struct node *node, struct state_mark mark, struct snapshot_place *place);
/* Starts a snapshot of the last committed state, for a backup. Returns NULL with the cause in
 * `error`, or with `error` untouched if the caller should try again in a later turn. */
struct snapshot *snapshot_sender_begin(struct node *node, char *error, size_t error_size);
/* Starts a snapshot if a member needs one, and sends the next chunks.
 * Call it before the Raft output is taken. */
void snapshot_sender_send(struct node *node);
/* Ends all transfers, and releases the state and the log. The sender remains usable. */
void snapshot_sender_cancel(struct node *node);
/* Whether a stream reads the state, which cannot be closed and cannot reuse its pages meanwhile. */
bool snapshot_sender_reads_state(const struct node *node);
void snapshot_sender_acknowledged(struct node *node, uint64_t from, const struct wire_chunk_taken *ack);
/* Lowers `index`, up to which the log is to be trimmed, so that the entries which members are about to need remain.
 * Returns `index` unchanged once those entries take too much disk space. */
uint64_t snapshot_sender_keep(const struct node *node, uint64_t index);

#endif
