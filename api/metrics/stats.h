/* GET /v1/stats: of each operation how often it was asked for, how that ended and how long it took, over the
 * last minute and the last hour, as this node answered.
 *
 * The counters of the api threads only rise. So a window is what they are now, less what they were when it
 * began: snapshots of them are kept, each of the counters that are not 0. */
#ifndef COORDD_API_STATS_H
#define COORDD_API_STATS_H

#include "api/metrics/metrics.h"

struct stats;

struct stats *stats_new(struct metrics *const *all, size_t count, const struct routes *routes,
                        uint64_t now_ms);
void stats_free(struct stats *stats);
/* Every api thread, at least that often: takes a snapshot when it is time for one. */
enum { STATS_TICK_MS = 10000 };
void stats_tick(struct stats *stats, uint64_t now_ms);
void stats_json(struct stats *stats, const char *node, uint64_t now_ms, struct buffer *out);

#endif
