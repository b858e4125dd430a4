/* A node's data directory. This module locks it for one process, initializes it at the first start, and
 * opens the log and the state after checking that they match. The directory contains:
 *
 *   LOCK         locked with flock; holds the process ID for operators
 *   node-id      the node's permanent random ID, as long as there is no log to hold it
 *   first-start  exists only during initialization; if it is found, the log and the state are recreated
 *   restoring    exists only while a backup is being restored; if it is found, the node refuses to start
 *   runs         the node's incarnations (incarnation_file.h)
 *   members, damaged, repairing, repairs
 *                the progress of a repair, and what it needs (coordd/node/cluster/repair.c)
 *   rejoin, claimed
 *                written by version 0.10 when it emptied a member, or found it in the wrong cluster
 *   quarantine/  the files that the last repair has set aside (quarantine.h)
 *   oversized-*  names a log entry that the next start applies to a copy of the state
 *   ballast      space reserved for recovering from a full disk (ballast.h)
 *   log/         the Raft log (raftlog.h)
 *   state-N/     the applied state (state.h); the log records which N is current
 *   snap/        backups that are being written (snapshot.h); emptied at every start */
#ifndef COORDD_STORAGE_DATADIR_H
#define COORDD_STORAGE_DATADIR_H

#include "storage/log/raftlog.h"
#include "storage/state/state.h"

struct datadir;

enum { DATADIR_PATH_MAX = 399 };
#define DATADIR_REJOIN "rejoin"
#define DATADIR_CLAIMED "claimed"

/* Locks the directory, and creates it (mode 0700, without its parents) if it does not exist. Returns NULL
 * if it is in use, is on a network file system, or does not belong to coordd. `error` then holds one line
 * that gives the operator the problem and the remedy. */
struct datadir *datadir_take(const char *path, char *error, size_t error_size);
/* Like datadir_take, for a directory into which a backup will be restored. It must be empty or hold the
 * remains of an interrupted restore. No node can start from it until datadir_restored has been called. */
struct datadir *datadir_take_to_restore(const char *path, char *error, size_t error_size);
bool datadir_restored(struct datadir *directory, char *error, size_t error_size);
/* Empties the directory after a failed restore. The log and the state must be closed. */
void datadir_not_restored(struct datadir *directory);
/* Deletes the log and the state, which must be closed. The directory is fresh afterwards and keeps its node
 * id. A crash leaves it unchanged or fresh. */
bool datadir_discard(struct datadir *directory, char *error, size_t error_size);
/* Returns the name of the file system if it is a pass-through one (FILE_SYSTEM_PASS_THROUGH), otherwise "". */
const char *datadir_passed_on_by(const struct datadir *directory);
/* Returns true if the directory has no completely created log, so the node belongs to no cluster yet. */
bool datadir_fresh(const struct datadir *directory);
/* Returns this node's ID, which comes from the log. A fresh directory gets a random ID that is durable
 * when this function returns. Returns 0 and sets `error` if the ID cannot be read or written. */
uint64_t datadir_node(struct datadir *directory, char *error, size_t error_size);

struct datadir_settings {
    const char *name;       /* NULL selects the stored name, or "n1" in a fresh directory */
    uint64_t segment_bytes; /* for a new log; 0 selects RAFTLOG_SEGMENT_BYTES */
    /* The rest is used only for a fresh directory. Its node waits to be added to the cluster with the ID `joined`. If
     * that is 0, it becomes a cluster of one with a random ID. */
    uint64_t joined;
    const struct raft_config *members; /* of that cluster, if its log will not bring them; otherwise NULL */
    uint64_t ancestor;    /* the cluster whose lineage that random ID continues (coord/lineage.h), or 0 */
    uint64_t first_index; /* the index after which the log of that new cluster begins (first_index.h) */
};

struct datadir_contents {
    bool fresh;      /* the log and the state were created by this call */
    bool wrong_name; /* opening failed because the data belongs to a node with a different name */
    struct raftlog *log;
    struct raftlog_found found;
    struct state *state;
};

/* Opens the log and the state, and creates them first if the directory is fresh. The entries of
 * contents->found are allocated in the arena. Returns false, with a message for the operator in `error`,
 * if the data is damaged or belongs to a different node or version. Nothing is open then, but the
 * directory stays locked. */
bool datadir_open(struct datadir *directory, const struct datadir_settings *settings, struct arena *arena,
                  struct datadir_contents *contents, char *error, size_t error_size);
/* Unlocks and frees the directory. The caller must have closed the log and the state. */
void datadir_close(struct datadir *directory);

#endif
