/* Chooses the log index at which a new cluster begins.
 *
 * Fencing tokens, revisions, lease IDs and task IDs are derived from log indexes, and clients, fenced resources and
 * watchers remember them. A new cluster cannot know which of them an earlier one has issued. Its first index is
 * therefore derived from the clock: NEW_CLUSTER_PER_MS for every millisecond since the start of
 * 2026. Every cluster that started earlier is still below that index, provided that it appended entries at
 * a lower average rate. The highest rate measured is 46,000 per second, and only for seconds. The alert
 * CoorddRevisionsAheadOfClock reports a cluster that has outrun the clock.
 *
 * A lease ID is the index shifted left by 20 bits and must fit into 64 bits. At the first rate, that would last
 * only until 2042. From 2040 on, the index therefore rises by one for every millisecond, which lasts until 2114. */
#ifndef COORDD_STORAGE_FIRST_INDEX_H
#define COORDD_STORAGE_FIRST_INDEX_H

#include "storage/log/raftlog.h"

#define NEW_CLUSTER_EPOCH_MS UINT64_C(1767225600000)
#define NEW_CLUSTER_PER_MS 32
#define NEW_CLUSTER_SLOWER_MS UINT64_C(2208988800000) /* the start of 2040 */
#define NEW_CLUSTER_INDEX_MAX ((UINT64_C(1) << 44) - (UINT64_C(1) << 40))

/* Returns the index for this Unix time. It is 0 before 2026, and can exceed NEW_CLUSTER_INDEX_MAX. */
uint64_t first_index_at(uint64_t now_ms);
/* Returns false for an index that only a wrong clock can yield. */
bool first_index_is_valid(uint64_t index);

enum { FIRST_INDEX_TIME_SIZE = 40 };
/* Formats a Unix time for a message about the clock. */
void first_index_format_time(uint64_t time_ms, char text[FIRST_INDEX_TIME_SIZE]);

/* Makes the empty state in `path` continue from the base of the log that is about to be created. The change is durable
 * if the function returns true. */
bool first_index_begin_state(const char *path, const struct raftlog_creation *log, char *error,
                             size_t error_size);

#endif
