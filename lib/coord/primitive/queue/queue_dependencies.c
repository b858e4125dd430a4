/* Dependencies: a task that others need tells them when it is over, and is kept until they are.
 *
 * A row of KEY_TASK_AFTER is empty as long as it counts in the child's `needs`; then it has one byte, so that
 * the end of a task that is dead, redriven and done counts once. It goes when the child is over. */
#include "base/check.h"
#include "coord/budget.h"
#include "coord/level.h"
#include "coord/primitive/queue/queue.h"
#include "coord/primitive/queue/task_usage.h"
#include "coord/thresholds.h"
#include "coord/primitive/queue/queue_backlog.h"
#include "coord/coord.h"
#include "coord/background/work_turns.h"

static struct key edge_key(uint64_t parent, uint64_t child)
{
    struct key key = key_numbered(KEY_TASK_AFTER, parent);
    key_number(&key, child);
    return key;
}

static struct slice numbers(struct apply *apply, uint64_t first, uint64_t second)
{
    struct key rest;
    rest.size = 0;
    key_number(&rest, first);
    key_number(&rest, second);
    return arena_copy(apply->arena, key_slice(&rest));
}

static struct key pass_key(uint64_t parent)
{
    struct key key = key_of(KEY_QUEUE_PASS);
    key_byte(&key, WORK_DEPENDANTS);
    key_number(&key, parent);
    return key;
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
    struct key key = pass_key(parent->id);
    return !child->state && child->group.size && rows_has(apply->rows, key_slice(&key)) &&
           may_block_group(apply, parent, child);
}

void after_add(struct apply *apply, struct task *child, uint64_t parent, uint64_t *state)
{
    struct key key = edge_key(parent, child->id);
    struct task task;
    CHECK(task_get(apply, parent, &task));
    bool fulfilled = task.state == TASK_DONE && !follows_older_dependants(apply, child, &task);
    if (task_has_failed(task.state)) fulfilled = child->on_dep_fail == DEP_FAIL_RUN;
    rows_put(apply->rows, key_slice(&key), fulfilled ? SLICE("+") : slice_of(NULL, 0));
    task.dependants++;
    task_put(apply, &task);
    child->parents++;
    child->needs += !fulfilled;
    *state = task.state;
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

/* --- a parent is over --- */

/* A pass over the dependents of a parent. The passes of one queue run one after the other. */
struct pass {
    uint64_t parent, state;
    uint64_t after; /* The last child that was visited. */
    /* The entry in which the parent ended, the highest task ID at that time, and its queue. A pass that began below
 * RULE_DEPENDENTS_SETTLED has none of these. */
    uint64_t index, newest;
    struct slice queue;
};

static struct slice pass_tag(struct apply *apply, const struct pass *pass)
{
    struct key rest;
    rest.size = 0;
    key_number(&rest, pass->parent);
    key_byte(&rest, (uint8_t)pass->state);
    key_number(&rest, pass->after);
    if (pass->index) {
        key_number(&rest, pass->index);
        key_number(&rest, pass->newest);
        key_bytes(&rest, pass->queue);
    }
    return queue_work_tag(apply, WORK_DEPENDANTS, key_slice(&rest));
}

static struct pass parse_pass(struct slice rest)
{
    struct pass pass = {0};
    struct slice state;
    CHECK(take_u64be(&rest, &pass.parent) && take_bytes(&rest, 1, &state) && take_u64be(&rest, &pass.after));
    CHECK(!rest.size || (take_u64be(&rest, &pass.index) && take_u64be(&rest, &pass.newest)));
    pass.state = state.data[0];
    pass.queue = rest;
    return pass;
}

void dependants_emit(struct queue *queue, const struct task *task)
{
    struct apply *apply = queue->apply;
    struct pass pass = {.parent = task->id, .state = task->state, .queue = queue->name};
    if (!task->dependants) return;
    if (rule_holds(apply, RULE_DEPENDENTS_SETTLED)) {
        struct key key = pass_key(task->id);
        if (task->state == TASK_DONE) rows_put(apply->rows, key_slice(&key), (struct slice){0});
        pass.index = apply->index;
        pass.newest = task_last_id(apply);
    }
    work_defer_for(apply, QUEUE_CODE, queue->name, pass_tag(apply, &pass));
}

/* Only the dead can be redriven: behind others nothing is held, it would be for ever. */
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

/* One need less. */
static void fulfil(struct queue *queue, struct task *child, const struct key *edge)
{
    struct apply *apply = queue->apply;
    rows_put(apply->rows, key_slice(edge), SLICE("+"));
    CHECK(child->needs);
    if (--child->needs)
        task_store(queue, child);
    else
        task_enter(queue, child,
                   task_is_to_come(apply, child) ? TASK_SCHEDULED : task_start_in_order(queue, child));
}

static void tell_child(struct apply *apply, uint64_t parent, uint64_t state, uint64_t id)
{
    struct key edge = edge_key(parent, id);
    struct queue queue;
    struct task child;
    CHECK(task_get(apply, id, &child));
    if (child.state != TASK_BLOCKED) return; /* over, its rows are about to go */
    bool failed = task_has_failed(state);
    if (failed && after_failed(apply, &child, state) == DEP_FAIL_HOLD) return;
    queue_load(&queue, apply, child.queue);
    if (task_is_overdue(apply, &child))
        task_end_if_overdue(&queue, &child);
    else if (failed && after_failed(apply, &child, state) == DEP_FAIL_CANCEL)
        task_cancel(&queue, &child, after_reason(apply, parent, state));
    else
        fulfil(&queue, &child, &edge);
    queue_hand_out(&queue);
    queue_save(&queue);
}

/* A parent that was redriven since will tell them again. */
static bool still_so(struct apply *apply, uint64_t parent, uint64_t state)
{
    struct task task;
    return !task_get(apply, parent, &task) || task.state == state;
}

/* The death of a parent that has been redriven still holds for the children that were waiting for it. */
static bool was_waiting(struct apply *apply, const struct pass *pass, uint64_t id)
{
    struct task child;
    return id <= pass->newest && task_get(apply, id, &child) && child.order <= pass->index;
}

void dependants_deferred(struct apply *apply, struct slice rest)
{
    struct pass pass = parse_pass(rest);
    struct key from = edge_key(pass.parent, pass.after + 1), key = pass_key(pass.parent);
    const size_t head = key_numbered(KEY_TASK_AFTER, pass.parent).size;
    struct slice value;
    uint64_t id;
    bool current = still_so(apply, pass.parent, pass.state);
    if (!current && !pass.index) return;
    for (uint32_t looked = 0; queue_next_id(apply, &from, head, &id); looked++, apply->steps++) {
        if (looked == thresholds.task_step || (looked && budget_moved_over(apply, MOVED_DEFER))) {
            pass.after = id - 1;
            if (pass.index)
                work_resume_for(apply, QUEUE_CODE, pass.queue, pass_tag(apply, &pass));
            else
                work_defer(apply, QUEUE_CODE, pass_tag(apply, &pass));
            return;
        }
        struct key edge = edge_key(pass.parent, id);
        CHECK(rows_get(apply->rows, key_slice(&edge), &value));
        if (!value.size && (current || was_waiting(apply, &pass, id)))
            tell_child(apply, pass.parent, pass.state, id);
    }
    if (pass.state == TASK_DONE) rows_delete(apply->rows, key_slice(&key));
}

/* --- a child is over --- */

static void let_go(struct apply *apply, struct task *child, uint64_t parent)
{
    struct key key = edge_key(parent, child->id);
    struct slice value;
    struct task task;
    if (!rows_get(apply->rows, key_slice(&key), &value)) return;
    CHECK(child->parents && child->needs >= !value.size);
    child->parents--;
    child->needs -= !value.size;
    rows_delete(apply->rows, key_slice(&key));
    CHECK(task_get(apply, parent, &task) && task.dependants);
    task.dependants--;
    if (!task.dependants) task_usage_unpin(apply, &task);
    task_put(apply, &task);
}

/* Of those from position `from` on, at most `max`. True: that was all of them. */
static bool let_some_go(struct apply *apply, struct task *child, uint64_t from, uint64_t max)
{
    struct task_body body;
    task_body_peek(apply, child, &body);
    const uint64_t *parents = body.after.items;
    uint64_t end = from + max < body.after.count ? from + max : body.after.count;
    for (uint64_t i = from; i < end; i++) let_go(apply, child, parents[i]);
    task_put(apply, child);
    return end == body.after.count;
}

void parents_let_all_go(struct apply *apply, struct task *task)
{
    CHECK(let_some_go(apply, task, 0, UINT32_MAX));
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

/* One that was redriven and is over again is done twice: the second time there is nothing left to do. */
void parents_deferred(struct apply *apply, struct slice rest)
{
    uint64_t id, from;
    struct task child;
    CHECK(take_u64be(&rest, &id) && take_u64be(&rest, &from));
    if (!task_get(apply, id, &child) || !child.parents) return;
    apply->steps += child.parents;
    if (!let_some_go(apply, &child, from, thresholds.task_step))
        want_parents(apply, &child, from + thresholds.task_step);
}
