#include "coord/primitive/queue/transitions/queue_dependants.h"

#include "coord/background/work_turns.h"
#include "coord/budget.h"
#include "coord/primitive/queue/rows/queue_edge.h"
#include "coord/primitive/queue/rows/queue_index.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_timers.h"
#include "coord/primitive/queue/rows/task_heirs.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/transitions/queue_dependencies.h"
#include "coord/primitive/queue/transitions/queue_dispatch.h"
#include "coord/primitive/queue/transitions/queue_state.h"
#include "coord/primitive/queue/transitions/task_attempt.h"
#include "coord/primitive/queue/transitions/task_former.h"
#include "coord/primitive/queue/transitions/task_overdue.h"
#include "coord/thresholds.h"

/* Counts one dependency as met, and unblocks the child if that was the last one. */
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

/* The end of that wait starts another pass. A read counts toward the entry's budget, so older levels must not do it. */
static bool must_wait_for(struct apply *apply, uint64_t parent)
{
    struct task task;
    return rule_holds(apply, RULE_FORMER_HOLDERS) && task_get(apply, parent, &task) &&
           task_delays_dependants(apply, &task);
}

static bool stays_held(struct apply *apply, const struct task *child, uint64_t parent)
{
    struct task task;
    return !rule_holds(apply, RULE_DEAD_SUSPENDED) || !task_get(apply, parent, &task) ||
           !after_is_met_by_copy(apply, child, &task);
}

/* A redrive of the parent reports these children, because it does not revive them. */
static void note_cancelled(struct apply *apply, uint64_t parent, uint64_t child)
{
    enum { NOTED_MAX = 100 };
    struct task task;
    if (!rule_holds(apply, RULE_DEAD_SUSPENDED) || !task_get(apply, parent, &task) ||
        task.state != TASK_DEAD || task.cancelled.count == NOTED_MAX)
        return;
    uint64_t *ids = arena_alloc(apply->arena, (task.cancelled.count + 1) * sizeof *ids);
    if (task.cancelled.count) memcpy(ids, task.cancelled.items, task.cancelled.count * sizeof *ids);
    ids[task.cancelled.count++] = child;
    task.cancelled.items = ids;
    task_put(apply, &task);
}

static void tell_child(struct apply *apply, uint64_t parent, uint64_t state, uint64_t id)
{
    struct key edge = edge_key(parent, id);
    struct queue queue;
    struct task child;
    CHECK(task_get(apply, id, &child));
    if (child.state != TASK_BLOCKED) return; /* It is terminal, and its edges will be deleted. */
    bool failed = task_has_failed(state);
    enum dep_fail effect = child.awaited == parent ? DEP_FAIL_RUN : after_failed(apply, &child, state);
    if (failed && effect == DEP_FAIL_HOLD && stays_held(apply, &child, parent)) return;
    queue_load(&queue, apply, child.queue);
    if (task_is_overdue(apply, &child)) {
        task_end_if_overdue(&queue, &child);
    } else if (failed && effect == DEP_FAIL_CANCEL) {
        task_cancel(&queue, &child, after_reason(apply, parent, state));
        note_cancelled(apply, parent, id);
    } else if (!failed || !must_wait_for(apply, parent)) {
        fulfil(&queue, &child, &edge);
    }
    queue_hand_out(&queue);
    queue_save(&queue);
}

/* A parent that has been redriven starts another pass when it ends again. */
static bool still_so(struct apply *apply, uint64_t parent, uint64_t state)
{
    struct task task;
    return !task_get(apply, parent, &task) || task.state == state;
}

/* The death of a parent that has been redriven still holds for the children that were waiting for it. */
static bool was_waiting(struct apply *apply, const struct edge_pass *pass, uint64_t id)
{
    struct task child;
    return id <= pass->newest && task_get(apply, id, &child) && child.order <= pass->index;
}

void dependants_deferred(struct apply *apply, struct slice rest)
{
    struct edge_pass pass = edge_pass_parse(rest);
    struct key from = edge_key(pass.parent, pass.after + 1), key = edge_pass_key(pass.parent);
    const size_t head = key_numbered(KEY_TASK_AFTER, pass.parent).size;
    struct slice value;
    uint64_t id;
    bool current = still_so(apply, pass.parent, pass.state);
    if (!current && !pass.index) return;
    for (uint32_t looked = 0; queue_next_id(apply, &from, head, &id); looked++, apply->steps++) {
        if (looked == thresholds.task_step || (looked && budget_moved_over(apply, MOVED_DEFER))) {
            pass.after = id - 1;
            if (pass.index)
                work_resume_for(apply, QUEUE_CODE, pass.queue, edge_pass_tag(apply, &pass));
            else
                work_defer(apply, QUEUE_CODE, edge_pass_tag(apply, &pass));
            return;
        }
        struct key edge = edge_key(pass.parent, id);
        CHECK(rows_get(apply->rows, key_slice(&edge), &value));
        if (!value.size && (current || was_waiting(apply, &pass, id)))
            tell_child(apply, pass.parent, pass.state, id);
    }
    if (pass.state == TASK_DONE) rows_delete(apply->rows, key_slice(&key));
}

static void release_heir(struct apply *apply, uint64_t id)
{
    struct queue queue;
    struct task heir;
    if (!task_wait_remove(apply, id) || !task_get(apply, id, &heir)) return;
    queue_load(&queue, apply, heir.queue);
    task_end_former_wait(&queue, &heir);
    queue_hand_out(&queue);
    queue_save(&queue);
}

void heirs_deferred(struct apply *apply, struct slice rest)
{
    uint64_t source, id;
    CHECK(take_u64be(&rest, &source));
    if (task_waits_for_former(apply, source)) return; /* The end of this new wait starts another pass. */
    for (uint32_t looked = 1; (id = heir_take(apply, source)); looked++, apply->steps++) {
        release_heir(apply, id);
        if (looked == thresholds.task_step || budget_moved_over(apply, MOVED_DEFER)) break;
    }
    heirs_defer(apply, source);
}
