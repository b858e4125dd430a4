/* The data directory of one node: taking it for this process alone, making what is in it at the first start,
 * and opening the log and the state together, checked against each other.
 *
 *   LOCK         flock, with the process id for people
 *   node-id      of a directory that has no log yet: the random number that this node will have for ever
 *   first-start  there only while a first start is under way; what lies beside it then is made again
 *   restoring    there only while a backup is being restored: nothing starts with what lies beside it
 *   runs         runs.h
 *   ballast      space kept for a full disk (ballast.h)
 *   log/         raftlog.h
 *   state-N/     state.h; the log says which N
 *   snap/        snapshot.h; emptied at every start */
#ifndef COORDD_STORAGE_DATADIR_H
#define COORDD_STORAGE_DATADIR_H

#include "storage/raftlog.h"
#include "storage/state.h"

struct datadir;

/* Takes the directory; makes it (mode 0700, never its parents) when it is not there. NULL with one line for
 * the operator (what is wrong, what to do) in error when it is in use, on a network file system, or not
 * coordd's. */
struct datadir *datadir_take(const char *path, char *error, size_t error_size);
/* The same for a backup to be restored into: the directory must be empty, or what is left of a restore that
 * did not end. Until datadir_restored nobody else can start with what is made in it. */
struct datadir *datadir_take_to_restore(const char *path, char *error, size_t error_size);
bool datadir_restored(struct datadir *directory, char *error, size_t error_size);
void datadir_not_restored(struct datadir *directory); /* it is empty again; nothing in it is open */
/* Deletes the log and the state, which must be closed. The directory is fresh afterwards and keeps its node
 * id. A crash leaves it unchanged or fresh. */
bool datadir_discard(struct datadir *directory, char *error, size_t error_size);
/* The file system, when it passes flushes on to one that is not seen from here; else "". */
const char *datadir_passed_on_by(const struct datadir *directory);
/* It has never held a log: this node belongs to no cluster yet. */
bool datadir_fresh(const struct datadir *directory);
/* This node's id: of the log, or of a fresh directory a random one that is durable when this returns. 0 with
 * why in error: it cannot be read or written. */
uint64_t datadir_node(struct datadir *directory, char *error, size_t error_size);

/* The beginning of a fresh directory's log. */
struct datadir_bootstrap {
    uint64_t cluster;
    struct raft_config config; /* the founding members; none: the node waits to be added */
};
struct datadir_settings {
    const char *name;                          /* NULL: the stored one; "n1" when it is fresh */
    uint64_t segment_bytes;                    /* of a log made now; 0: RAFTLOG_SEGMENT_BYTES */
    const struct datadir_bootstrap *bootstrap; /* of a fresh directory; NULL: a cluster of one, with a random
                                                id. Not looked at when it is not fresh */
};

struct datadir_contents {
    bool fresh; /* made by this call */
    struct raftlog *log;
    struct raftlog_found found;
    struct state *state;
};

/* Opens what is in the directory, makes it all when it is fresh. The entries of contents->found are allocated
 * in the arena. False with one line for the operator in error when it is of another node or version, or
 * damaged; nothing is open then, and the directory is still taken. */
bool datadir_open(struct datadir *directory, const struct datadir_settings *settings, struct arena *arena,
                  struct datadir_contents *contents, char *error, size_t error_size);
/* Gives the directory free. The caller has closed the log and the state before. */
void datadir_close(struct datadir *directory);

#endif
