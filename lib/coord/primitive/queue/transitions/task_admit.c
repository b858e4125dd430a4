#include "coord/primitive/queue/transitions/task_admit.h"

#include "coord/level.h"
#include "coord/primitive/queue/rows/key_history.h"
#include "coord/primitive/queue/rows/queue_timers.h"
#include "coord/primitive/queue/rows/schedule_slot.h"
#include "coord/primitive/queue/transitions/queue_dependencies.h"
#include "coord/primitive/queue/transitions/task_ancestors.h"

/* Only a task that runs after failures can have a running ancestor. The slot orders the runs of a schedule. */
static bool awaits_ancestor(struct apply *apply, struct task *task)
{
    if (task->on_dep_fail != DEP_FAIL_RUN || !task->parents || task->schedule.size ||
        !rule_holds(apply, RULE_DEAD_SUSPENDED))
        return false;
    after_stop_awaiting(apply, task);
    uint64_t running = ancestors_find_running(apply, task);
    if (running) after_await(apply, task, running);
    return running;
}

/* The start of a ready task has come, even if the wall clock has been set back since. */
static bool starts_later(const struct apply *apply, const struct task *task)
{
    return task->not_before_ms && task->state != TASK_READY && rule_holds(apply, RULE_DEAD_SUSPENDED) &&
           task_is_to_come(apply, task);
}

enum task_state task_admit(struct apply *apply, struct task *task)
{
    if (task->key_order && !task->original && task_is_outdated(apply, task)) {
        task->cancel_reason = SLICE("a newer task with its key has started");
        return TASK_CANCELLED;
    }
    if (task->needs || awaits_ancestor(apply, task)) return TASK_BLOCKED;
    if (starts_later(apply, task)) return TASK_SCHEDULED;
    return !task->schedule.size || slot_take(apply, task) ? TASK_READY : TASK_BLOCKED;
}
