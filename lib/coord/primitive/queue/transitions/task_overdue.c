#include "coord/primitive/queue/transitions/task_overdue.h"

#include "coord/level.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_timers.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/transitions/queue_dispatch.h"
#include "coord/primitive/queue/transitions/queue_state.h"
#include "coord/primitive/queue/transitions/task_attempt.h"
#include "coord/primitive/queue/transitions/task_failure.h"
#include "coord/primitive/queue/transitions/task_former.h"

void task_run_timer(struct queue *queue, struct task *task)
{
    enum timer_effect effect = task_timer_effect(queue->apply, task);
    if (effect == TIMER_KILLS)
        task_die(queue, task, DEAD_DEADLINE);
    else if (effect == TIMER_CANCELS)
        task_cancel(queue, task, task->cancel_reason);
    else if (effect == TIMER_TIMES_OUT)
        task_lose(queue, task, ATTEMPT_TIMEOUT);
    else
        task_enter(queue, task, effect == TIMER_STARTS ? TASK_READY : TASK_EXPIRED);
}

bool task_end_if_overdue(struct queue *queue, struct task *task)
{
    bool ended = false;
    for (; task_is_overdue(queue->apply, task); ended = true) task_run_timer(queue, task);
    return ended;
}

bool task_worker_stopped(struct queue *queue, uint64_t id, uint64_t token)
{
    struct apply *apply = queue->apply;
    struct task task;
    if (!rule_holds(apply, RULE_FORMER_HOLDERS)) return false;
    bool ended = task_get(apply, id, &task) && slice_equal(task.queue, queue->name) &&
                 task.state == TASK_CLAIMED && task.token == token && task_end_if_overdue(queue, &task);
    return task_former_finishes(queue, id, token) || ended;
}

void task_catch_up(struct apply *apply, struct slice queue_name, uint64_t id)
{
    struct queue queue;
    struct task task;
    if (!rule_holds(apply, RULE_DUE_SETTLED) || !task_get(apply, id, &task) ||
        !slice_equal(task.queue, queue_name) || !task_is_overdue(apply, &task))
        return;
    queue_load(&queue, apply, queue_name);
    task_end_if_overdue(&queue, &task);
    queue_hand_out(&queue);
    queue_save(&queue);
}

void queue_cancel_task(struct apply *apply, uint64_t id, struct slice reason)
{
    struct queue queue;
    struct task task;
    if (!task_get(apply, id, &task) || task_is_terminal(task.state)) return;
    queue_load(&queue, apply, task.queue);
    task_end_if_overdue(&queue, &task);
    if (!task_is_terminal(task.state)) task_ask_to_cancel(&queue, &task, reason, QUEUE_GRACE_MS);
    queue_hand_out(&queue);
    queue_save(&queue);
}
