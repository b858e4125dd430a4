/* The declarations that the files of this folder share. */
#ifndef COORDD_COORD_PRIMITIVE_USAGE_USAGE_H
#define COORDD_COORD_PRIMITIVE_USAGE_USAGE_H

#include "coord/object/quota_rows.h"
#include "coord/primitive/kv/kv_count.h"
#include "coord/object/storage_space.h"

/* --- measure.c --- */
struct path_range {
    struct slice from, to; /* `to` is exclusive. */
};
static inline bool range_is_empty(struct path_range range)
{
    return slice_compare(range.from, range.to) >= 0;
}
struct path_range range_of_path(struct arena *arena, struct slice path);
/* The prefix must begin with a slash. */
struct path_range range_of_prefix(struct arena *arena, struct slice prefix);
struct path_range range_intersection(struct path_range a, struct path_range b);
/* Stores the ranges that the path of a policy's rule covers, and returns their number. */
size_t ranges_of_rule(struct arena *arena, struct slice rule, struct path_range ranges[2]);
void ranges_sort(struct path_range *ranges, size_t count);
/* Returns false at the end of the storage spaces that the current level has. */
bool usage_has_space(const struct apply *apply, const struct storage_space *space);
/* Returns whether an object can have a path in the range. */
bool range_has_storage(struct apply *apply, struct path_range range);
/* Returns the first path of an object in the range, or an empty string. */
struct slice usage_first_path(struct apply *apply, struct path_range range);
/* Adds a range to the tally, until that has inspected thresholds.usage_rows rows. Returns the end of the part that it has
 * added, which is `range.to` if nothing remains. */
struct slice usage_measure(struct apply *apply, struct path_range range, struct tally *tally);

/* --- usage_view.c --- */
extern const struct record usage_args_record, usage_record;
void usage_get(struct apply *apply, const void *arguments);

/* --- quota_store.c --- */
struct quota_row {
    struct list paths; /* struct slice */
    uint64_t revision;
    bool counting; /* Some of its ranges are not counted yet. */
};
bool quota_row_get(struct apply *apply, struct slice name, struct quota_row *row);
/* Returns the sorted ranges (struct path_range) of a list of paths. */
struct list quota_ranges(struct arena *arena, struct list paths);
/* Returns the name of a quota other than `name` that overlaps the range, or an empty string. */
struct slice quota_overlapping(struct apply *apply, struct path_range range, struct slice name);
void quota_store(struct apply *apply, struct slice name, struct list paths, uint64_t max_bytes);
/* Returns false if the quota did not exist. */
bool quota_remove(struct apply *apply, struct slice name);
void quota_continue_counting(struct apply *apply, struct slice name);
/* These count the quotas of level 6 again, one after another, by the rules of level 7. */
void quota_begin_recount(struct apply *apply);
void quota_recount(struct apply *apply, struct slice after);
/* Checks that the counter of each quota is the total of its counted ranges. */
void quota_check(struct apply *apply);

/* --- quota_eviction.c --- */
void quota_evict(struct apply *apply, struct slice name);

/* --- quota_operations.c --- */
extern const struct record quota_put_record, quota_name_record, quota_record, quota_deleted_record,
    quota_list_args_record, quota_list_record;
void quota_put(struct apply *apply, const void *arguments);
void quota_get(struct apply *apply, const void *arguments);
void quota_list(struct apply *apply, const void *arguments);
void quota_delete(struct apply *apply, const void *arguments);

extern const struct primitive usage_primitive;

#endif
