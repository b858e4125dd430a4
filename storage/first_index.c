/* See first_index.h. */
#include "storage/first_index.h"

#include "base/failure.h"
#include "base/min_max.h"
#include "coord/coord.h"
#include "storage/state/state.h"

#include <time.h>

uint64_t first_index_at(uint64_t now_ms)
{
    uint64_t time_ms = larger(now_ms, NEW_CLUSTER_EPOCH_MS), fast_ms = lesser(time_ms, NEW_CLUSTER_SLOWER_MS);
    return (fast_ms - NEW_CLUSTER_EPOCH_MS) * NEW_CLUSTER_PER_MS + (time_ms - fast_ms);
}

bool first_index_is_valid(uint64_t index)
{
    return index > COORD_EMPTY_REVISION && index <= NEW_CLUSTER_INDEX_MAX;
}

void first_index_format_time(uint64_t time_ms, char text[FIRST_INDEX_TIME_SIZE])
{
    time_t seconds = (time_t)(time_ms / 1000);
    struct tm parts;
    gmtime_r(&seconds, &parts);
    strftime(text, FIRST_INDEX_TIME_SIZE, "%Y-%m-%dT%H:%M:%SZ", &parts);
}

bool first_index_begin_state(const char *path, const struct raftlog_creation *log, char *error,
                             size_t error_size)
{
    struct state *state = state_open(path, log->identity.cluster, log->identity.node, 0, error, error_size);
    if (!state) return false;
    struct arena arena = {0};
    struct apply apply;
    struct state_mark mark = {.applied = log->base_index, .term = 1};
    apply_begin(&apply, state_rows(state), &arena, mark.applied, mark.term, mark.time_ms);
    coord_skip_revisions(&apply, mark.applied - COORD_EMPTY_REVISION);
    arena_free(&arena);
    state_adopt_mark(state, &mark);
    int full = state_commit(state);
    if (!full) state_sync(state);
    state_close(state);
    return !full ||
           FAILURE(
               error, error_size,
               "cannot create the state in %s: the disk is full; free some space, or use another --data-dir",
               path);
}
