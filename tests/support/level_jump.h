/* Sets the level of a state without an entry, so that the indexes of later entries stay the same. */
#ifndef COORDD_TESTS_SUPPORT_LEVEL_JUMP_H
#define COORDD_TESTS_SUPPORT_LEVEL_JUMP_H

#include "coord/level.h"
#include "coord/primitive/queue/operations/task_indexing.h"
#include "coord/primitive/queue/rows/task_lookup.h"
#include "coord/thresholds.h"

/* Unlike level_begin, it also indexes the existing tasks, which later entries rely on. */
static inline void level_jump(struct rows *rows, uint64_t level, uint64_t index)
{
    struct arena arena = {0};
    struct apply apply;
    bool was_indexed = level_of(rows) >= QUEUE_GROUPS_LEVEL;
    level_begin(rows, level);
    if (was_indexed || level < QUEUE_GROUPS_LEVEL) return;
    const uint32_t step = thresholds.measured_tasks;
    thresholds.measured_tasks = UINT32_MAX;
    apply_begin(&apply, rows, &arena, index, 1, 0);
    lookup_set_pending(rows, (struct id_range){1, UINT64_MAX});
    task_indexing_continue(&apply);
    thresholds.measured_tasks = step;
    arena_free(&arena);
}

#endif
