/* A new cluster of one that goes on with the state of another: of a backup, or of a member that has lost the
 * others.
 *
 * Tokens, revisions and the ids of leases come from the index of an entry, and clients, resources behind
 * fences and watchers remember them. Nobody knows which were given since the state here was saved: by the
 * other cluster, or by new ones that other backups or survivors became. So the index that a new cluster
 * begins with comes from the time alone: NEW_CLUSTER_PER_MS for each ms since 2026 began. Whatever began earlier
 * is below it, as long as it took fewer entries than that on average; 46,000 a second are the most that was
 * measured, for seconds. The alert CoorddRevisionsAheadOfClock reports a cluster that has outrun the clock.
 *
 * The id of a lease is the index << 20, of 64 bits: that is enough until 2043, when there must be another
 * rule. */
#ifndef COORDD_STORAGE_FORCE_NEW_CLUSTER_H
#define COORDD_STORAGE_FORCE_NEW_CLUSTER_H

#include "storage/next_state.h"

#define NEW_CLUSTER_EPOCH_MS UINT64_C(1767225600000)
#define NEW_CLUSTER_PER_MS 32
/* Where the time says less than the state has: so much further. A clock that stands wrong, or many entries.
 */
#define NEW_CLUSTER_GAP (UINT64_C(1) << 34)
#define NEW_CLUSTER_INDEX_MAX ((UINT64_C(1) << 44) - (UINT64_C(1) << 40))
#define NEW_CLUSTER_BEHIND_MS UINT64_C(86400000) /* a clock that is further behind the state is refused */

/* `next` has the rows and the mark of the other cluster. They become those of the new one, and `next` the
 * directory's state: durable when it returns true. False, with why in error: nothing has changed. `cluster`:
 * that for which `next` was made. `self` is the only member. now_ms: since 1970. */
bool force_new_cluster(struct next_state *next, struct datadir_contents *contents, uint64_t cluster,
                       const struct raft_member *self, uint64_t now_ms, char *error, size_t error_size);

/* Identifies a restored copy of a backup. */
struct restore_origin {
    uint64_t first_index;          /* with which the new cluster begins; it differs between restores */
    uint64_t index, term, time_ms; /* of the last entry in the backup */
};
/* True if `contents`, just opened, were created by a restore and have no log entry yet. */
bool is_unused_restore(const struct datadir_contents *contents, struct restore_origin *origin);

#endif
