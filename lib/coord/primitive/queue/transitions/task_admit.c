#include "coord/primitive/queue/transitions/task_admit.h"

#include "coord/level.h"
#include "coord/primitive/queue/rows/key_history.h"
#include "coord/primitive/queue/rows/queue_edge.h"
#include "coord/primitive/queue/rows/queue_timers.h"
#include "coord/primitive/queue/rows/schedule_slot.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/transitions/queue_dependencies.h"
#include "coord/primitive/queue/transitions/task_ancestors.h"

/* Only a task that runs after failures can have a running ancestor. The slot orders the runs of a schedule. */
static bool awaits_ancestor(struct apply *apply, struct task *task)
{
    if (task->on_dep_fail != DEP_FAIL_RUN || !task->parents || task->schedule.size ||
        !rule_holds(apply, RULE_DEAD_SUSPENDED))
        return false;
    uint64_t running = ancestors_find_running(apply, task);
    if (running) after_await(apply, task, running);
    return running;
}

/* A claim of this task would cancel a retry of its predecessor, and with it that task's dependants. A task with a
 * group does not wait, because the rest of its group would overtake it. A run that was set aside could need the
 * task's slot. */
static bool awaits_predecessor(struct apply *apply, struct task *task, uint64_t id)
{
    struct task older;
    if (!id || task->group.size || !task_get(apply, id, &older) || !older.dependants) return false;
    if (task_is_terminal(older.state) || older.state == TASK_BLOCKED || older.cancel_ms) return false;
    if (older.key_order >= task->key_order || (older.slot == SLOT_ASIDE && task->slot == SLOT_RUNNING))
        return false;
    struct key edge = edge_key(id, task->id);
    if (rows_has(apply->rows, key_slice(&edge))) return false;
    after_await(apply, task, id);
    return true;
}

/* The start of a ready task has come, even if the wall clock has been set back since. */
static bool starts_later(const struct apply *apply, const struct task *task)
{
    return task->not_before_ms && task->state != TASK_READY && rule_holds(apply, RULE_DEAD_SUSPENDED) &&
           task_is_to_come(apply, task);
}

enum task_state task_admit(struct apply *apply, struct task *task)
{
    struct key_position position = {0};
    if (task->key_order && !task->original) position = key_history_position(apply, task);
    if (position.is_outdated) {
        task->cancel_reason = SLICE("a newer task with its key has started");
        return TASK_CANCELLED;
    }
    if (task->needs) return TASK_BLOCKED;
    if (task->awaited) after_stop_awaiting(apply, task);
    if (awaits_ancestor(apply, task) || awaits_predecessor(apply, task, position.predecessor))
        return TASK_BLOCKED;
    if (starts_later(apply, task)) return TASK_SCHEDULED;
    return !task->schedule.size || slot_take(apply, task) ? TASK_READY : TASK_BLOCKED;
}
