/* The argument `at_time` of the operations that read keys. */
#ifndef COORDD_COORD_PRIMITIVE_KV_TIME_H
#define COORDD_COORD_PRIMITIVE_KV_TIME_H

#include "coord/apply.h"

#define KV_AT_TIME_FIELD(number, type)                                                                       \
    FIELD(number, TIME, type, at_time_ms, "at_time", .flags = FIELD_WALL_TIME, .min = 1, .level = 6,         \
          .about = "Like `at`, but with a time. The state includes the changes of that millisecond. "        \
                   "Times refer to the cluster's clock, like the `time` of events, so past times shift if "  \
                   "that clock is corrected. The request waits for a time up to a second in the future, "    \
                   "and a later one fails with `revision_ahead`.")

/* Sets `*at` to the revision of `time_ms`, unless that is 0. Returns false after responding with an error. */
bool kv_resolve_time(struct apply *apply, uint64_t time_ms, uint64_t *at);
/* Returns the latest `at_time` of an operation or transaction, or 0 if it has none. */
uint64_t kv_latest_time_ms(const struct operation *operation, const void *args);

#endif
