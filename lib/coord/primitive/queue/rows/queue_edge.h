/* The rows of dependencies. Each is an edge from a parent task to a child that depends on it.
 *
 * A KEY_TASK_AFTER row is empty while it counts in the child's `needs`, and then has one byte, so that a parent
 * that dies, is redriven and finishes counts only once. The row is deleted when the child is terminal.
 * A suspended child keeps its rows, which a redrive computes again.
 *
 *     KEY_QUEUE_PASS 'd' task -> empty; the task is done, and not all of its dependents have been visited */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_EDGE_H
#define COORDD_COORD_PRIMITIVE_QUEUE_EDGE_H

#include "coord/primitive/queue/queue.h"

/* A pass over the dependents of a parent. The passes of one queue run one after the other. */
struct edge_pass {
    uint64_t parent, state;
    uint64_t after; /* The last child that was visited. */
    /* The entry in which the parent ended, the highest task ID at that time, and its queue. A pass that began below
     * RULE_DEPENDENTS_SETTLED has none of these. */
    uint64_t index, newest;
    struct slice queue;
};

struct key edge_key(uint64_t parent, uint64_t child);
struct key edge_pass_key(uint64_t parent);
/* These convert a pass to the tag of WORK_DEPENDANTS, and the rest of such a tag back. */
struct slice edge_pass_tag(struct apply *apply, const struct edge_pass *pass);
struct edge_pass edge_pass_parse(struct slice rest);

#endif
