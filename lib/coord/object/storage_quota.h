/* Storage quotas: the counters, and the decision about which write is admitted.
 *
 * - Evictable bytes, which are those of finished tasks, never cause a rejection. When a write needs their
 *   space, deferred work deletes them.
 * - Finished tasks with an explicit retention are retained instead. They count against new writes, but not
 *   against the reserve, so that a backlog still drains.
 * - A new write must fit within max_bytes.
 * - Work in progress may use a reserve of the same size again. This applies to a transaction that finishes work,
 *   to schedules, and to the spaces with `uses_reserve`.
 * - In a quota on all paths, the objects other than keys and tasks also have an allowance of their own.
 * - What no client can repeat is always admitted: results, dead letters, grants after a wait, and on_expire.
 *
 * `before` and `after` are sizes in bytes. */
#ifndef COORDD_COORD_OBJECT_STORAGE_QUOTA_H
#define COORDD_COORD_OBJECT_STORAGE_QUOTA_H

#include "coord/apply.h"

struct storage_quota_use {
    struct slice name;
    uint64_t bytes, max_bytes;
    uint64_t evictable, retained; /* separate parts of `bytes` */
    uint64_t objects; /* With `on_root`, the part of `bytes` that is neither in keys nor in queues. */
    bool on_root;     /* The quota is on all paths. It is false below level 8. */
    bool evicting;    /* Deferred work is deleting finished tasks. */
    bool level_6;     /* The count covers only keys and tasks, and none of them is evictable. */
};
static inline uint64_t storage_quota_live(const struct storage_quota_use *use)
{
    return use->bytes - use->evictable;
}
/* Advances to the next quota in name order. Begin with a zeroed struct. */
bool storage_quota_next(struct apply *apply, struct storage_quota_use *use);

/* The quota of one object, as it was when it was found. */
struct storage_quota {
    struct storage_quota_use use; /* Its name is empty if the object has no quota. */
    bool counts_object;           /* The quota's first count has passed the object. */
};
/* `parent` is a path such as "/kv/". */
struct storage_quota storage_quota_of(struct apply *apply, const char *parent, struct slice name);

/* --- counting --- */
/* Differences of the counters, modulo 2^64. */
struct storage_change {
    uint64_t bytes, evictable, retained, objects;
};
void storage_quota_count(struct apply *apply, const struct storage_quota *quota,
                         struct storage_change change);
/* Counts a row that is about to be written, or to be deleted if `value` is NULL (storage_space.h). */
void storage_quota_count_row(struct apply *apply, struct slice key, const struct slice *value);

/* --- admission --- */
/* Returns the detail of OUTCOME_STORAGE_QUOTA if the object may not grow that much, or an empty string. */
struct slice storage_quota_excess(struct apply *apply, const struct storage_quota *quota, uint64_t before,
                                  uint64_t after);
bool storage_quota_has_reserve(const struct storage_quota_use *use);
/* Checks an operation before it runs, unless its `outcomes` show that it calls storage_quota_excess itself.
 * Responds with an error if it returns false. */
bool storage_quota_admits(struct apply *apply, const struct operation *operation, const void *args);

/* While apply->quota.trial points to this, every write is admitted. The caller must roll them back unless
 * storage_quota_trial_passes accepts their combined effect. */
struct quota_trial {
    struct arena arena; /* The caller frees it. Operations may rewind the arena of the entry. */
    struct tried_quota *quotas;
    bool finishes_work;
};
bool storage_quota_trial_passes(struct apply *apply, const struct quota_trial *trial);
static inline void storage_quota_note_finished_work(struct apply *apply)
{
    if (apply->quota.trial) apply->quota.trial->finishes_work = true;
}

#endif
