/* The key revision, which the etcd API reports: the index of the last log entry that changed a key.
 *
 * Below level 6, clients saw the index of every entry, and after a restore they may have seen indexes that were
 * lost. Both events therefore set `base` in struct kv_space, and the key revision is never lower than that.
 *
 * The events of other objects can push the key revision out of the history. It stays readable nevertheless, because
 * the keys are the same there as at the start of the history. */
#ifndef COORDD_COORD_PRIMITIVE_KV_REVISION_H
#define COORDD_COORD_PRIMITIVE_KV_REVISION_H

#include "coord/apply.h"

/* Returns the key revision, but at most `index`. Below level 6 it returns `index`. */
uint64_t kv_revision(struct rows *rows, uint64_t index);
/* Returns the oldest revision at which keys can be read, regardless of the compaction mark. */
uint64_t kv_oldest_revision(struct rows *rows);
/* Returns the floor of the history, or `at` if that is lower and keys can still be read there. */
uint64_t kv_floor_for(struct rows *rows, uint64_t at);

struct kv_version;
/* Loads the first version that an entry after `floor` wrote, or the last remaining one up to `floor`. */
bool kv_version_near(struct apply *reading, uint64_t floor, bool after, struct kv_version *version);

/* Records that a deletion has left the history, because no version remains to show it. */
void kv_revision_forgotten(struct apply *apply, uint64_t revision);

/* The callbacks of the primitive. */
void kv_level_raised(struct apply *apply, uint64_t old_level);
void kv_new_cluster(struct apply *apply, uint64_t gap);

#endif
