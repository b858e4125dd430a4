#include "coord/primitive/queue/transitions/task_preview.h"

#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_timers.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/transitions/task_retry.h"

/* Previews a claim that has timed out. */
static void task_preview_timeout(struct apply *apply, struct task *task)
{
    struct queue queue;
    queue_load(&queue, apply, task->queue);
    bool unheard = task_claim_is_provisional(apply, task);
    task->attempts -= unheard;
    task->losses += !unheard;
    if (task->cancel_ms) {
        task->state = TASK_CANCELLED;
    } else if (!unheard && (task_used_all_losses(&queue, task) || task_used_all_attempts(&queue, task))) {
        task->state = TASK_DEAD;
        task->dead_reason = DEAD_LOSSES;
    } else {
        uint64_t delay_ms = unheard ? 0 : task_backoff_ms(&queue, task);
        task->not_before_ms = task->since_ms + delay_ms;
        task->by_wall_time = false;
        task->state = delay_ms ? TASK_SCHEDULED : TASK_READY;
    }
}

void task_preview(struct apply *apply, struct task *task)
{
    while (task_is_overdue(apply, task)) {
        enum timer_effect effect = task_timer_effect(apply, task);
        task->since_ms = effect == TIMER_KILLS ? task->deadline_ms : task->timer_ms;
        if (effect == TIMER_KILLS) {
            task->state = TASK_DEAD;
            task->dead_reason = DEAD_DEADLINE;
        } else if (effect == TIMER_TIMES_OUT) {
            task_preview_timeout(apply, task);
        } else {
            task->state = effect == TIMER_CANCELS ? TASK_CANCELLED : TASK_EXPIRED;
        }
        task->lease = 0;
        task->timer_ms = task_next_timer_ms(task);
    }
}

enum task_state queue_task_state(struct apply *apply, uint64_t id)
{
    struct task task;
    if (!task_get(apply, id, &task)) return (enum task_state)0;
    task_preview(apply, &task);
    return (enum task_state)task.state;
}
