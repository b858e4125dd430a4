/* Logical snapshots of the state, for nodes that are too far behind to catch up from the log.
 *
 * A snapshot consists of a header and chunks. They hold the log position, the cluster's members at that
 * position, all rows in key order, and finally the row count and the digest. Each chunk has a CRC-32C,
 * which is verified before any of its rows is used.
 *
 * A member receives them as a stream (snapshot_stream.h). For a backup, they are written into a file, which is
 * not durable and is removed at startup.
 *
 * The receiver builds a new state directory as the chunks arrive, and then switches to it atomically
 * (next_state.h). */
#ifndef COORDD_STORAGE_SNAPSHOT_H
#define COORDD_STORAGE_SNAPSHOT_H

#include "raft/raft.h"
#include "storage/datadir.h"

enum { SNAPSHOT_CHUNK_MAX = 512 * 1024 }; /* bytes per chunk, unless one row is larger */

/* The position of a snapshot: the last entry whose effects it includes. */
struct snapshot_place {
    uint64_t index, term, time_ms, digest;
    uint32_t chain;
    struct raft_config config; /* the configuration in effect at `index` */
};

/* --- the file of a backup --- */

struct snapshot;
/* Starts a snapshot of the last committed state. `place` must describe that position (state_committed),
 * including its term, chain checksum and configuration. Returns NULL and sets `error` if the file cannot
 * be created or written, for example on a full disk. */
struct snapshot *snapshot_begin(struct datadir *directory, struct state *state,
                                const struct snapshot_place *place, char *error, size_t error_size);
/* Writes the snapshot in a worker thread (worker.h), which flushes the file at intervals to bound its dirty
 * pages. A write or flush error fails only the snapshot, because no data depends on its file. Returns
 * false if no thread can be created. */
bool snapshot_write(struct snapshot *snapshot);
/* Asks the worker thread to stop soon. An unfinished snapshot then counts as failed. */
void snapshot_stop(struct snapshot *snapshot);
bool snapshot_complete(const struct snapshot *snapshot);
bool snapshot_failed(const struct snapshot *snapshot);
/* Returns why a failed snapshot has failed, for the operator. */
const char *snapshot_error(const struct snapshot *snapshot);
const struct snapshot_place *snapshot_place(const struct snapshot *snapshot);
/* Frees the snapshot and removes its file. Waits for the worker thread to finish its current step. */
void snapshot_end(struct snapshot *snapshot);
/* Frees a complete snapshot like snapshot_end, but passes its file, which is a valid backup (backup.h), to
 * the caller. Returns a readable descriptor of the file, which is already unlinked. */
int snapshot_give(struct snapshot *snapshot, uint64_t *size);

/* --- the receiver --- */

struct snapshot_intake;
/* Starts receiving a snapshot into a new, empty state. Returns NULL and sets `error` on failure. */
struct snapshot_intake *snapshot_intake_begin(struct datadir *directory, char *error, size_t error_size);
enum intake_result {
    INTAKE_MORE,     /* the chunk was accepted, and more must follow */
    INTAKE_WHOLE,    /* the last chunk was accepted; the new state is verified and durable */
    INTAKE_BAD,      /* the chunk is out of order, damaged or inconsistent; start over */
    INTAKE_NO_SPACE, /* the disk is full */
};
enum intake_result snapshot_intake_chunk(struct snapshot_intake *intake, uint64_t number, struct slice chunk);
/* Returns the snapshot's position, which is known after the first chunk. */
const struct snapshot_place *snapshot_intake_place(const struct snapshot_intake *intake);
/* Aborts the transfer and removes everything that was received. */
void snapshot_intake_end(struct snapshot_intake *intake);
/* After INTAKE_WHOLE, returns the received state, for callers that do not use snapshot_switch. */
struct next_state *snapshot_intake_state(struct snapshot_intake *intake);

/* Installs the snapshot after INTAKE_WHOLE. The log restarts after the snapshot with the hard state
 * `hard`, whose commit index must equal the snapshot's index. The received state replaces the old one,
 * which is closed and removed.
 *
 * If it returns 0, the switch is durable, the intake is freed, and contents->state is the new state. If it
 * returns -ENOSPC, nothing has changed and the call can be retried. */
int snapshot_switch(struct snapshot_intake *intake, struct datadir_contents *contents,
                    const struct raft_hard *hard);

#endif
