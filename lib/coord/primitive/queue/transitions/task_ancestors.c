#include "coord/primitive/queue/transitions/task_ancestors.h"

#include "base/buffer.h"
#include "base/map.h"
#include "coord/budget.h"
#include "coord/primitive/queue/rows/queue_edge.h"
#include "coord/primitive/queue/rows/task_body.h"
#include "coord/primitive/queue/rows/task_row.h"

enum { INSPECTED_MAX = 5 * QUEUE_AFTER_MAX };

struct search {
    struct apply *apply;
    struct map seen;
    struct buffer ids; /* uint64_t: the ancestors in the order in which they were found. */
    size_t visited;
    uint64_t bytes_before;
    bool cut_short;
};

static void add_ids(struct search *search, struct list ids)
{
    for (size_t i = 0; i < ids.count; i++) {
        uint64_t id = ((const uint64_t *)ids.items)[i];
        if (map_get(&search->seen, id)) continue;
        map_put(&search->seen, id, search);
        buffer_add(&search->ids, &id, sizeof id);
    }
}

static void add_parents_of(struct search *search, const struct task *task)
{
    struct task_body body;
    task_body_peek(search->apply, task, &body);
    add_ids(search, body.after);
}

static bool next_ancestor(struct search *search, struct task *task)
{
    struct apply *apply = search->apply;
    while (search->visited < search->ids.size / sizeof(uint64_t)) {
        search->cut_short =
            search->visited == INSPECTED_MAX || apply->bytes_moved - search->bytes_before > MOVED_STOP;
        if (search->cut_short) return false;
        uint64_t id;
        memcpy(&id, search->ids.data + search->visited++ * sizeof id, sizeof id);
        budget_move(apply, MOVED_INSPECTED);
        if (!task_get(apply, id, task) || task->state == TASK_DONE) continue;
        if (task->parents || task_is_terminal(task->state)) add_parents_of(search, task);
        return true;
    }
    return false;
}

static void end_search(struct search *search)
{
    map_free(&search->seen);
    buffer_free(&search->ids);
}

/* Dependencies have no cycles, so the ancestor's own parents do not lead to it. A repeated request has only such parents. */
static void add_unless_parent_of(struct search *search, uint64_t id, const struct task *ancestor)
{
    struct key edge = edge_key(id, ancestor->id);
    if (!rows_has(search->apply->rows, key_slice(&edge))) add_ids(search, (struct list){&id, 1});
}

bool ancestors_include(struct apply *apply, struct list parents, const struct task *ancestor)
{
    struct search search = {.apply = apply, .bytes_before = apply->bytes_moved};
    struct task task;
    for (size_t i = 0; i < parents.count; i++)
        add_unless_parent_of(&search, ((const uint64_t *)parents.items)[i], ancestor);
    while (!map_get(&search.seen, ancestor->id) && next_ancestor(&search, &task)) continue;
    bool found = map_get(&search.seen, ancestor->id) || (search.cut_short && ancestor->dependants);
    end_search(&search);
    return found;
}

/* An indirect dependency that has not begun may never do so, like an approval that a deadline has overtaken. */
static bool is_running(const struct task *task, bool is_parent)
{
    if (task->former_wait) return true;
    return !task_is_terminal(task->state) && (is_parent || (task->attempts && task->state != TASK_BLOCKED));
}

uint64_t ancestors_find_running(struct apply *apply, const struct task *task)
{
    struct search search = {.apply = apply, .bytes_before = apply->bytes_moved};
    struct task ancestor;
    uint64_t found = 0;
    add_parents_of(&search, task);
    const size_t parents = search.seen.count;
    while (!found && next_ancestor(&search, &ancestor))
        if (ancestor.id != task->id && is_running(&ancestor, search.visited <= parents)) found = ancestor.id;
    end_search(&search);
    return found;
}
