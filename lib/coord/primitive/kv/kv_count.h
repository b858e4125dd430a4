/* An index that counts the keys of a range without reading them all.
 *
 * Each of two tiers divides all keys into buckets. A bucket is the row KEY_COUNT, tier, first key, and its
 * value is the number of keys up to the next bucket. Buckets are split when they grow and merged when they
 * shrink. A count adds up the whole buckets of the upper tier, and counts both ends in the tier below.
 *
 * A small store has no index. Deferred work builds it in key order, once the store is large and the cluster
 * is at level 6. Meanwhile the row KEY_COUNT has the byte 1 and the key below which the index is valid. That
 * row is empty when the index is complete. */
#ifndef COORDD_COORD_PRIMITIVE_KV_KV_COUNT_H
#define COORDD_COORD_PRIMITIVE_KV_KV_COUNT_H

#include "coord/primitive/kv/kv.h"

/* Counts the keys that a scan of the current state has not passed yet. Returns false if it cannot. */
bool kv_count(struct apply *apply, const struct kv_scan *scan, uint64_t *count);

/* Call this after the row of a new key has been written. */
void kv_count_created(struct apply *apply, struct slice key);
/* The keys are best listed in their order. */
void kv_count_deleted(struct apply *apply, const struct kv_found *found);

/* Starts building the index if the store needs one, and continues that as deferred work. */
void kv_count_begin(struct apply *apply);
void kv_count_build(struct apply *apply, struct slice tag);
void kv_count_check(struct rows *rows);

#endif
