/* The rows of storage quotas, for the code that creates them and counts existing data.
 *
 * Rows:
 *     KEY_QUOTA name     -> quota_row
 *     KEY_USAGE          -> the number of quotas
 *     KEY_USAGE path     -> the range of a quota that begins at this path
 *     KEY_USAGE 'e' name -> the queue at which the quota's eviction continues
 *     KEY_USAGE 'q' name -> the bytes and the limit of a quota; from level 7 also `evictable` and `evicting`;
 *                           from level 8 the further counters of storage_quota_use, where they are in use
 *     KEY_USAGE 't'      -> the highest ID that an uncounted task can have, during the migration */
#ifndef COORDD_COORD_OBJECT_QUOTA_ROWS_H
#define COORDD_COORD_OBJECT_QUOTA_ROWS_H

#include "coord/object/storage_quota.h"

enum { USAGE_CODE = 32 };
/* These also begin the tags of deferred work. */
enum {
    USAGE_EVICT = 'e',
    USAGE_OF_QUOTA = 'q',
    USAGE_RECOUNT = 'r',
    USAGE_OF_TASKS = 't',
    USAGE_UNPIN = 'u'
};

extern const uint8_t quota_count_key[1];

struct slice quota_use_key(struct long_key *key, struct slice name);
struct storage_quota_use quota_use_of(struct rows *rows, struct slice name);
void quota_use_put(struct rows *rows, const struct storage_quota_use *use);

struct quota_range {
    struct slice quota, to, counted_to;
};
extern const struct record quota_range_record;
/* Moves `key` to the previous range. The results are valid until the rows change. */
bool quota_previous_range(struct rows *rows, struct slice *key, struct quota_range *range);

#endif
