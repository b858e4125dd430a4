/* Decides what a run does while the tasks of earlier runs have not finished. The slot that they share is in
 * ../queue/rows/schedule_slot.h. */
#include "coord/access/configuration_rights.h"
#include "coord/level.h"
#include "coord/primitive/queue/rows/schedule_slot.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/transitions/task_overdue.h"
#include "coord/primitive/queue/transitions/task_runs.h"
#include "coord/primitive/schedule/schedule.h"
#include "coord/thresholds.h"

void schedule_update_slot(struct schedule *schedule)
{
    struct list *tasks = &schedule->row.tasks;
    if (!rule_holds(schedule->apply, RULE_SCHEDULE_SLOT)) return;
    for (size_t i = 0; i < tasks->count; i++)
        runs_adopt(schedule->apply, schedule->name, ((const struct schedule_task *)tasks->items)[i].id);
    schedule->changed |= tasks->count > 0;
    *tasks = (struct list){0};
    slot_configure(schedule->apply, schedule->name, schedule->row.config->overlap == OVERLAP_ALLOW);
}

void schedule_catch_up(struct schedule *schedule)
{
    schedule_update_slot(schedule);
    runs_catch_up(schedule->apply, schedule->name, schedule->row.config->queue);
}

static uint64_t first_at(struct schedule *schedule, enum slot_place place)
{
    return slot_next(schedule->apply, schedule->name, place, 0);
}

static uint64_t any_run(struct schedule *schedule)
{
    uint64_t id = first_at(schedule, SLOT_RUNNING);
    if (!id) id = first_at(schedule, SLOT_STOPPING);
    return id ? id : first_at(schedule, SLOT_WAITING);
}

/* Returns a task that has yet to start, and so can take the place of a new one. */
static uint64_t unstarted_run(struct schedule *schedule)
{
    struct task task;
    if (task_get(schedule->apply, first_at(schedule, SLOT_RUNNING), &task) && !task.attempts) return task.id;
    return first_at(schedule, SLOT_WAITING);
}

/* Nothing piles up on a full disk. */
uint64_t schedule_blocker(struct schedule *schedule, enum overlap overlap)
{
    if (overlap == OVERLAP_ALLOW) return schedule->apply->storage_full ? any_run(schedule) : 0;
    if (overlap == OVERLAP_SKIP) return any_run(schedule);
    return overlap == OVERLAP_QUEUE_ONE ? first_at(schedule, SLOT_WAITING) : unstarted_run(schedule);
}

/* A task that this entry has dispatched is the successor. A run in a former queue may be that of a deleted schedule,
 * which a caller with other permissions had set. */
void schedule_cancel_running(struct schedule *schedule)
{
    struct apply *apply = schedule->apply;
    struct task task = {0};
    for (uint32_t left = thresholds.task_step;
         left && task_get(apply, slot_next(apply, schedule->name, SLOT_RUNNING, task.id), &task); left--)
        if (task.attempts && task.token != apply->index && !task.is_spared &&
            configuration_may_enqueue(apply, schedule->row.caller, task.queue))
            queue_cancel_task(apply, task.id, SLICE("its schedule fired again"));
}
