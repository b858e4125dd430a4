#include "coord/primitive/queue/transitions/queue_dependencies.h"

#include "coord/background/work_turns.h"
#include "coord/budget.h"
#include "coord/coord.h"
#include "coord/primitive/queue/rows/queue_edge.h"
#include "coord/primitive/queue/rows/queue_index.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/task_body.h"
#include "coord/primitive/queue/rows/task_heirs.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/rows/task_usage.h"
#include "coord/primitive/queue/transitions/task_preview.h"
#include "coord/thresholds.h"

static struct slice numbers(struct apply *apply, uint64_t first, uint64_t second)
{
    struct key rest;
    rest.size = 0;
    key_number(&rest, first);
    key_number(&rest, second);
    return arena_copy(apply->arena, key_slice(&rest));
}

/* --- a task gets parents --- */

/* Returns whether a blocked dependent of the parent is in the child's group. It assumes so if there are many. */
static bool may_block_group(struct apply *apply, const struct task *parent, const struct task *child)
{
    enum { INSPECTED_MAX = 64 };
    struct key from = key_numbered(KEY_TASK_AFTER, parent->id);
    const size_t head = from.size;
    bool found = parent->dependants > INSPECTED_MAX || budget_moved_over(apply, MOVED_DEFER);
    for (uint64_t id; !found && queue_next_id(apply, &from, head, &id);) {
        struct task other;
        budget_move(apply, MOVED_INSPECTED);
        found = task_get(apply, id, &other) && other.state == TASK_BLOCKED &&
                slice_equal(other.group, child->group) && slice_equal(other.queue, child->queue);
    }
    return found;
}

/* A new task must not overtake older dependents in its group, so it waits for the pass that visits them. */
static bool follows_older_dependants(struct apply *apply, const struct task *child, const struct task *parent)
{
    struct key key = edge_pass_key(parent->id);
    return !child->state && child->group.size && rows_has(apply->rows, key_slice(&key)) &&
           may_block_group(apply, parent, child);
}

bool task_delays_dependants(const struct apply *apply, const struct task *task)
{
    return task->former_wait || (task->needs && !task->suspended && rule_holds(apply, RULE_FORMER_HOLDERS));
}

bool after_is_met_by_copy(const struct apply *apply, const struct task *child, const struct task *parent)
{
    return child->on_dep_fail == DEP_FAIL_HOLD && parent->copy_completed &&
           rule_holds(apply, RULE_DEAD_SUSPENDED);
}

void after_add(struct apply *apply, struct task *child, uint64_t parent, uint64_t *state)
{
    struct key key = edge_key(parent, child->id);
    struct task task;
    CHECK(task_get(apply, parent, &task));
    bool fulfilled = task.state == TASK_DONE && !follows_older_dependants(apply, child, &task);
    if (task_has_failed(task.state))
        fulfilled = (child->on_dep_fail == DEP_FAIL_RUN || after_is_met_by_copy(apply, child, &task)) &&
                    !task_delays_dependants(apply, &task);
    rows_put(apply->rows, key_slice(&key), fulfilled ? SLICE("+") : slice_of(NULL, 0));
    task.dependants++;
    task_put(apply, &task);
    child->parents++;
    child->needs += !fulfilled;
    *state = task.state;
}

void after_await(struct apply *apply, struct task *child, uint64_t ancestor)
{
    struct key key = edge_key(ancestor, child->id);
    uint64_t state;
    if (rows_has(apply->rows, key_slice(&key))) {
        rows_put(apply->rows, key_slice(&key), slice_of(NULL, 0));
        child->needs++;
    } else {
        child->awaited = ancestor;
        after_add(apply, child, ancestor, &state);
    }
    CHECK(child->needs == 1);
}

bool after_known(struct apply *apply, const struct task *child, struct list *parents)
{
    struct task_body body;
    task_body_peek(apply, child, &body);
    const uint64_t *ids = body.after.items;
    uint64_t *known = arena_alloc(apply->arena, body.after.count * sizeof *known);
    *parents = (struct list){known, 0};
    for (size_t i = 0; i < body.after.count; i++) {
        uint64_t state = queue_task_state(apply, ids[i]);
        if (task_has_failed(state) && after_failed(apply, child, state) == DEP_FAIL_CANCEL) return false;
        if (state) known[parents->count++] = ids[i];
    }
    return true;
}

bool task_is_doomed(struct apply *apply, const struct task *task)
{
    struct list parents;
    if (task->state != TASK_BLOCKED || !rule_holds(apply, RULE_DEPENDENTS_SETTLED) ||
        !coord_has_deferred(apply->rows) || budget_moved_over(apply, MOVED_DEFER))
        return false;
    budget_move(apply, task->parents * MOVED_INSPECTED);
    return !after_known(apply, task, &parents);
}

void dependants_emit(struct apply *apply, const struct task *task)
{
    struct edge_pass pass = {.parent = task->id, .state = task->state, .queue = task->queue};
    if (!task->dependants) return;
    if (rule_holds(apply, RULE_DEPENDENTS_SETTLED)) {
        struct key key = edge_pass_key(task->id);
        if (task->state == TASK_DONE) rows_put(apply->rows, key_slice(&key), (struct slice){0});
        pass.index = apply->index;
        pass.newest = task_last_id(apply);
    }
    work_defer_for(apply, QUEUE_CODE, task->queue, edge_pass_tag(apply, &pass));
}

/* Only a dead parent can be redriven, so a child that waited for any other would wait forever. */
enum dep_fail after_failed(const struct apply *apply, const struct task *child, uint64_t state)
{
    bool for_ever = child->on_dep_fail == DEP_FAIL_HOLD && state != TASK_DEAD;
    return for_ever && rule_holds(apply, RULE_HOLD_ONLY_IF_DEAD) ? DEP_FAIL_CANCEL
                                                                 : (enum dep_fail)child->on_dep_fail;
}

struct slice after_reason(struct apply *apply, uint64_t parent, uint64_t state)
{
    return arena_printf(apply->arena, "it needs task %llu, which is %s", (unsigned long long)parent,
                        task_state_choices[state - 1]);
}

/* --- a child is terminal --- */

static void let_go(struct apply *apply, struct task *child, uint64_t parent)
{
    struct key key = edge_key(parent, child->id);
    struct slice value;
    struct task task;
    if (!rows_get(apply->rows, key_slice(&key), &value)) return;
    CHECK(child->parents && child->needs >= !value.size);
    child->parents--;
    bool was_needed = !value.size;
    child->needs -= was_needed;
    rows_delete(apply->rows, key_slice(&key));
    CHECK(task_get(apply, parent, &task) && task.dependants);
    if (was_needed) heir_add(apply, &task, child);
    task.dependants--;
    if (!task.dependants) task_usage_unpin(apply, &task);
    task_put(apply, &task);
}

void after_stop_awaiting(struct apply *apply, struct task *child)
{
    if (child->awaited) let_go(apply, child, child->awaited);
    child->awaited = 0;
}

uint64_t dependants_let_dead_go(struct apply *apply, struct task *parent)
{
    struct key from = key_numbered(KEY_TASK_AFTER, parent->id);
    const size_t head = from.size;
    struct task child;
    uint64_t count = 0;
    if (!parent->dependants || !rule_holds(apply, RULE_DEAD_SUSPENDED)) return 0;
    for (uint64_t id; count < thresholds.task_step && queue_next_id(apply, &from, head, &id); count++) {
        CHECK(task_get(apply, id, &child));
        if (!child.suspended) break;
        let_go(apply, &child, parent->id);
        task_put(apply, &child);
    }
    budget_move(apply, count * MOVED_INSPECTED);
    if (count) CHECK(task_get(apply, parent->id, parent));
    return count;
}

/* Releases at most `max` parents, beginning at position `from`. Returns true if that reached the last one. */
static bool let_some_go(struct apply *apply, struct task *child, uint64_t from, uint64_t max)
{
    struct task_body body;
    after_stop_awaiting(apply, child);
    task_body_peek(apply, child, &body);
    const uint64_t *parents = body.after.items;
    uint64_t end = from + max < body.after.count ? from + max : body.after.count;
    for (uint64_t i = from; i < end; i++) let_go(apply, child, parents[i]);
    task_put(apply, child);
    return end == body.after.count;
}

/* The same for a child that may have ended earlier, so that the pass over its own dependents has skipped them. */
static bool let_some_go_late(struct apply *apply, struct task *child, uint64_t from, uint64_t max)
{
    bool delayed = task_is_terminal(child->state) && task_delays_dependants(apply, child);
    bool is_last = let_some_go(apply, child, from, max);
    if (delayed && !task_delays_dependants(apply, child)) dependants_emit(apply, child);
    return is_last;
}

void parents_let_all_go(struct apply *apply, struct task *task)
{
    if (task->suspended) budget_move(apply, task->parents * MOVED_INSPECTED);
    CHECK(let_some_go_late(apply, task, 0, UINT32_MAX));
}

static void want_parents(struct apply *apply, const struct task *child, uint64_t from)
{
    work_defer_for(apply, QUEUE_CODE, child->queue,
                   queue_work_tag(apply, WORK_PARENTS, numbers(apply, child->id, from)));
}

void parents_let_go(struct apply *apply, struct task *task)
{
    if (task->parents > thresholds.task_parents || (task->parents && budget_moved_over(apply, MOVED_DEFER)))
        want_parents(apply, task, 0);
    else if (task->parents)
        CHECK(let_some_go(apply, task, 0, UINT32_MAX));
}

/* A child that is redriven and ends again can have this work twice. The second run finds nothing to do. */
void parents_deferred(struct apply *apply, struct slice rest)
{
    uint64_t id, from;
    struct task child;
    CHECK(take_u64be(&rest, &id) && take_u64be(&rest, &from));
    if (!task_get(apply, id, &child) || !child.parents) return;
    if (child.suspended || (!task_is_terminal(child.state) && rule_holds(apply, RULE_DEAD_SUSPENDED))) return;
    apply->steps += child.parents;
    if (!let_some_go_late(apply, &child, from, thresholds.task_step))
        want_parents(apply, &child, from + thresholds.task_step);
}
