/* The metrics of the port. Each API thread writes its own, and any thread may read them. */
#ifndef COORDD_API_ZOOKEEPER_COUNTS_H
#define COORDD_API_ZOOKEEPER_COUNTS_H

#include "api/metrics/metrics.h"

enum zk_ending {
    ZK_END_CLIENT,
    ZK_END_TIMEOUT,
    ZK_END_SESSION,
    ZK_END_NODE,
    ZK_END_LIMIT,
    ZK_END_AUTHENTICATION,
    ZK_END_PROTOCOL,
    ZK_ENDINGS
};

enum { ZK_REQUEST_TYPES = 28 };

enum zk_count {
    ZK_COUNT_CONNECTIONS,
    ZK_COUNT_WATCHES,
    ZK_COUNT_WATCHED_PATHS,
    ZK_COUNT_EVENTS,
    ZK_COUNT_FRAMES,
    ZK_COUNT_REPLIES,
    ZK_COUNT_OUTSTANDING,
    ZK_COUNT_RUNS,
    ZK_COUNT_RUN_US,
    ZK_COUNT_FASTEST_US,
    ZK_COUNT_SLOWEST_US,
    ZK_COUNT_ENDINGS,                                  /* by enum zk_ending */
    ZK_COUNT_REQUESTS = ZK_COUNT_ENDINGS + ZK_ENDINGS, /* the successes and the errors of each type */
    ZK_COUNTS = ZK_COUNT_REQUESTS + 2 * ZK_REQUEST_TYPES
};

struct zk_counts {
    metric of[ZK_COUNTS];
};

const char *zk_request_type_name(int32_t opcode);
void zk_count_reply(struct zk_counts *counts, int32_t opcode, bool failed);
void zk_count_run(struct zk_counts *counts, uint64_t duration_us);
/* Combines the counts of all threads. */
uint64_t zk_counts_total(const struct zk_counts *all, size_t threads, size_t count);
void zk_counts_text(const struct zk_counts *all, size_t threads, struct buffer *out);

#endif
