/* Scans of a queue's tasks, and their cursors. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_TASK_SCAN_H
#define COORDD_COORD_PRIMITIVE_QUEUE_TASK_SCAN_H

#include "coord/primitive/queue/queue.h"

/* Iterates over a queue's tasks by state, and then by when they entered that state. The caller may change
 * tasks during the scan. */
struct task_scan {
    struct apply *apply;
    struct key from;
    size_t head; /* The length of the prefix of `from` that all keys share. */
    uint64_t looked;
};

enum { TASK_CURSOR_PARTS = 3 };

/* A state of 0 scans all states. A cursor resumes after a task. Returns false if the cursor is invalid. */
bool task_scan_begin(struct task_scan *scan, struct apply *apply, struct slice queue, uint64_t state,
                     struct slice cursor);
/* The same for the tasks of a group. The scan may return other tasks too (lookup_states). */
bool task_scan_begin_group(struct task_scan *scan, struct apply *apply, struct slice queue,
                           struct slice group, uint64_t state, struct slice cursor);
bool task_scan_next(struct task_scan *scan, struct task *task);
struct slice task_cursor(struct apply *apply, const struct task *task);
/* Splits a cursor into its state, order and ID. Returns false if it is invalid. */
bool task_cursor_parse(struct slice text, uint64_t parts[TASK_CURSOR_PARTS]);

#endif
