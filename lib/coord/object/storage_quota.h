/* Storage quotas, as the primitives that store data see them. `before` and `after` are sizes in bytes. */
#ifndef COORDD_COORD_OBJECT_STORAGE_QUOTA_H
#define COORDD_COORD_OBJECT_STORAGE_QUOTA_H

#include "coord/apply.h"

struct storage_quota_use {
    struct slice name;
    uint64_t bytes, max_bytes;
};
/* Advances to the next quota in name order. Begin with a zeroed struct. */
bool storage_quota_next(struct apply *apply, struct storage_quota_use *use);

/* The quota of one object, as it was when it was found. */
struct storage_quota {
    struct storage_quota_use use; /* Its name is empty if the object has no quota. */
    bool counts_object;           /* The quota's first count has passed the object. */
};
/* `parent` is a path such as "/kv/". */
struct storage_quota storage_quota_of(struct apply *apply, const char *parent, struct slice name);
/* Returns the detail of OUTCOME_STORAGE_QUOTA if the object may not grow that much, or an empty string. */
struct slice storage_quota_excess(struct apply *apply, const struct storage_quota *quota, uint64_t before,
                                  uint64_t after);
void storage_quota_count(struct apply *apply, const struct storage_quota *quota, uint64_t before,
                         uint64_t after);

#endif
