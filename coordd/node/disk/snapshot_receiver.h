/* A member that is too far behind builds a new state from the chunks of the leader's snapshot, and installs
 * it. */
#ifndef COORDD_NODE_DISK_SNAPSHOT_RECEIVER_H
#define COORDD_NODE_DISK_SNAPSHOT_RECEIVER_H

#include "coordd/node/wire.h"
#include "storage/snapshot/snapshot.h"

struct node;

struct snapshot_receiver {
    struct snapshot_intake *incoming; /* The snapshot that is being received, or NULL. */
    uint64_t leader, term;            /* The sender and its term. */
    uint64_t index, log_term;         /* The last entry that the snapshot covers. */
    uint64_t next_chunk;
    uint64_t last_chunk_ms;
    uint64_t pause_ms, resume_ms; /* The pause after a snapshot could not be stored, or 0, and its end. */
    bool complete;                /* The snapshot waits to be installed. */
};

void snapshot_receiver_chunk(struct node *node, uint64_t from, const struct wire_chunk *chunk);
/* Replaces the state with a complete snapshot. Call it before the turn passes any input to Raft. */
void snapshot_receiver_install(struct node *node);
/* Discards an incomplete snapshot whose chunks have stopped arriving. */
void snapshot_receiver_tick(struct node *node);
void snapshot_receiver_close(struct node *node);

#endif
