/* An index that counts the keys and bytes of a range without reading them all.
 *
 * Each of two tiers divides all keys into buckets. A bucket is the row KEY_COUNT, tier, first key, and its
 * value is the number of keys and of their bytes up to the next bucket. Buckets are split when they grow and
 * merged when they shrink.
 *
 * A count adds up the whole buckets of the upper tier, and counts both ends in the tier below.
 *
 * A small store has no index. Deferred work builds it in key order, once the store is large and the cluster
 * is at level 6. Meanwhile the row KEY_COUNT has the byte 1 and the key below which the index is valid. That
 * row is empty when the index is complete. */
#ifndef COORDD_COORD_PRIMITIVE_KV_KV_COUNT_H
#define COORDD_COORD_PRIMITIVE_KV_KV_COUNT_H

#include "coord/primitive/kv/kv.h"

struct tally {
    uint64_t count, bytes;
    uint64_t inspected;                    /* the rows that were read for it */
    uint64_t evictable, retained, objects; /* parts of `bytes` (storage_quota_use) */
    bool level_6;                          /* Only keys and tasks are counted (storage_quota_use). */
    bool without_bytes;                    /* The caller ignores `bytes`. */
};

/* Returns the size of a key and its value, or 0 if `version` is NULL or a deletion. */
static inline uint64_t kv_bytes(struct slice key, const struct kv_version *version)
{
    return version && !version->deleted ? key.size + version->size : 0;
}

/* Adds the keys in [from, to). A NULL `to` is above all keys. Returns false if there is no complete index. */
bool kv_tally(struct apply *apply, struct slice from, const struct slice *to, struct tally *tally);
/* Adds one key, given its KEY_KEY row. */
void kv_tally_row(struct slice key, struct slice row, struct tally *tally);

/* Counts the keys that a scan of the current state has not passed yet. Returns false if it cannot. */
bool kv_count(struct apply *apply, const struct kv_scan *scan, uint64_t *count);

/* Call this after the row of a key has been written, with its old and new kv_bytes. */
void kv_count_written(struct apply *apply, struct slice key, uint64_t before, uint64_t after);
/* The keys are best listed in their order. */
void kv_count_deleted(struct apply *apply, const struct kv_found *found);

/* Starts building the index if the store needs one, and continues that as deferred work. */
void kv_count_begin(struct apply *apply);
void kv_count_build(struct apply *apply, struct slice tag);
void kv_count_check(struct rows *rows);

#endif
