#include "coord/primitive/queue/transitions/task_runs.h"

#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_timers.h"
#include "coord/primitive/queue/rows/schedule_slot.h"
#include "coord/primitive/queue/rows/task_body.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/transitions/queue_dispatch.h"
#include "coord/primitive/queue/transitions/queue_state.h"
#include "coord/primitive/queue/transitions/task_overdue.h"
#include "coord/thresholds.h"

/* A run that waits for anything else is admitted when that wait ends. */
static void unblock(struct apply *apply, struct task *task)
{
    struct queue queue;
    if (task->state != TASK_BLOCKED || task->needs) return;
    queue_load(&queue, apply, task->queue);
    task_enter(&queue, task, task_start_in_order(&queue, task));
    queue_hand_out(&queue);
    queue_save(&queue);
}

void runs_start_next(struct apply *apply, struct slice schedule)
{
    struct task task;
    if (task_get(apply, slot_successor(apply, schedule), &task)) unblock(apply, &task);
    apply->steps++;
}

/* A run whose former queue has a waiting worker returns to the line immediately, so each run is visited only once. */
static void catch_up(struct apply *apply, struct slice schedule, struct slice queue, enum slot_place place)
{
    struct task task;
    uint64_t after = 0;
    for (uint32_t left = thresholds.task_step;
         left && task_get(apply, slot_next(apply, schedule, place, after), &task); left--) {
        if (task_is_overdue(apply, &task)) {
            task_catch_up(apply, task.queue, task.id);
            continue;
        }
        if (task.state == TASK_CLAIMED || task.former_wait || slice_equal(task.queue, queue)) return;
        after = task.id;
        slot_move(apply, &task, SLOT_ASIDE);
        task_put(apply, &task);
        unblock(apply, &task);
    }
}

void runs_catch_up(struct apply *apply, struct slice schedule, struct slice queue)
{
    catch_up(apply, schedule, queue, SLOT_RUNNING);
    catch_up(apply, schedule, queue, SLOT_WAITING);
}

void runs_adopt(struct apply *apply, struct slice schedule, uint64_t id)
{
    struct task task;
    if (!task_get(apply, id, &task) || task.schedule.size || task_is_terminal(task.state) ||
        !slice_equal(task_schedule_of(apply, &task), schedule))
        return;
    task.schedule = schedule;
    slot_move(apply, &task, task.state == TASK_BLOCKED ? SLOT_WAITING : SLOT_RUNNING);
    task_put(apply, &task);
}
