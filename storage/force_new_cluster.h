/* Creates a new single-node cluster that continues with the state of another cluster. The state comes from
 * a backup, or from a member that has permanently lost its peers.
 * first_index.h explains the index at which it continues. */
#ifndef COORDD_STORAGE_FORCE_NEW_CLUSTER_H
#define COORDD_STORAGE_FORCE_NEW_CLUSTER_H

#include "storage/first_index.h"
#include "storage/state/next_state.h"

/* The state's index is advanced by this much if the index derived from the clock is not above it. That
 * happens if the clock is wrong or the old cluster appended very many entries. */
#define NEW_CLUSTER_GAP (UINT64_C(1) << 34)
#define NEW_CLUSTER_BEHIND_MS UINT64_C(86400000) /* how far the clock may be behind the state's time */

/* Converts `next`, which holds the rows and the mark of the old cluster, and makes it the directory's
 * state. `cluster` is the ID with which `next` was created, `self` becomes the only member, and now_ms is
 * Unix time. The change is durable if the function returns true. Otherwise `error` is set, and the log and
 * the state in use are unchanged. */
bool force_new_cluster(struct next_state *next, struct datadir_contents *contents, uint64_t cluster,
                       const struct raft_member *self, uint64_t now_ms, char *error, size_t error_size);

/* The same for rows that were imported from etcd into a new directory. Their history is kept, so that etcd's
 * watchers can resume. `fingerprint` identifies the snapshot, and is not 0. */
bool force_imported_cluster(struct next_state *next, struct datadir_contents *contents, uint64_t fingerprint,
                            uint64_t now_ms, char *error, size_t error_size);

/* Identifies a restored copy of a backup. */
struct restore_origin {
    uint64_t first_index; /* first index of the new cluster; it differs between restores */
    uint64_t index, term,
        time_ms; /* the last entry in the backup; an import has its fingerprint as the time */
};
/* True if `contents`, just opened, were created by a restore and have no log entry yet. */
bool is_unused_restore(const struct datadir_contents *contents, struct restore_origin *origin);

#endif
