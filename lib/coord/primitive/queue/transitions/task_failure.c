#include "coord/primitive/queue/transitions/task_failure.h"

#include "coord/level.h"
#include "coord/primitive/queue/contract/queue_claim_fields.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_worker.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/transitions/queue_dead_letter.h"
#include "coord/primitive/queue/transitions/queue_state.h"
#include "coord/primitive/queue/transitions/task_attempt.h"
#include "coord/primitive/queue/transitions/task_former.h"
#include "coord/primitive/queue/transitions/task_retry.h"

void task_die(struct queue *queue, struct task *task, enum dead_reason reason)
{
    enum attempt_end end = reason == DEAD_DEADLINE ? ATTEMPT_DEADLINE : ATTEMPT_CANCELLED;
    if (task->state == TASK_CLAIMED) {
        task_take_away(queue, task);
        task_end_attempt(queue, task, end, slice_of(NULL, 0));
    }
    task_bury(queue, task, reason);
}

static void count_task(struct apply *apply, uint8_t primitive, struct slice what, void *context)
{
    (void)apply;
    *(uint64_t *)context += primitive == QUEUE_CODE && what.size == sizeof(uint64_t);
}

/* A task that is lost together with others may not have crashed the worker, so it does not die from reaching
 * max_attempts. It is retried until it has one loss left and becomes a suspect. */
static bool is_lost_with_others(const struct queue *queue, const struct task *task)
{
    uint64_t others = 0;
    struct lease_row lease;
    if (task_attempts_max(queue, task) == 1 || !rule_holds(queue->apply, RULE_LOSSES_PROVED)) return false;
    if (queue->apply->queue.lost_lease == task->lease) return true; /* The others were lost in this entry. */
    if (lease_get_stored(queue->apply, task->lease, &lease) && lease.divided == QUEUE_CODE)
        return true; /* They were lost in an earlier entry. */
    lease_each_attachment(queue->apply, task->lease, QUEUE_LEASE_TASKS_MAX, count_task, &others);
    return others;
}

static void add_loss(struct recent_outcomes *lately, uint64_t lost)
{
    lately->lost = !lately->lost || lately->lost == lost ? lost : LOST_SEVERAL;
}

static void note_loss(struct queue *queue, const struct task *task, uint64_t lost)
{
    struct worker_row worker;
    if (!rule_holds(queue->apply, RULE_LOSSES_PROVED)) return;
    add_loss(&queue->row.lately, lost);
    queue_worker_get(queue, task->worker, &worker);
    add_loss(&worker.lately, lost);
    queue_worker_put(queue, task->worker, &worker);
}

/* Returns whether this loss shows that the suspect is a poison task, and not a victim of one faulty worker or
 * of an outage of all workers. README.md lists the cases. */
static bool is_to_blame(struct queue *queue, const struct task *task, uint64_t lost)
{
    const struct recent_outcomes *all = &queue->row.lately, *own = all;
    struct worker_row worker;
    queue_worker_get(queue, task->worker, &worker);
    if (worker.attempts > 1) own = &worker.lately;
    bool is_first = all->lost == lost && own->lost == lost, alone = lost == task->id;
    if (is_first && alone && all->finished_ms <= task->lost_ms) return true;
    if (own->finished_ms <= task->lost_ms) return false;
    if (is_first && alone && worker.attempts != 1) return true;
    return task->doubts >= task_losses_max(queue, task) && (is_first || queue_live(&queue->row) <= QUEUE_FEW);
}

/* The loss does not count against the retry budget, but the backoff grows. Such losses are limited, because
 * poison tasks look like faulty workers while no other task finishes. */
static void lose_in_doubt(struct queue *queue, struct task *task)
{
    task_end_attempt(queue, task, ATTEMPT_LOST, slice_of(NULL, 0));
    uint64_t counted = --task->losses;
    task->releases++;
    if (++task->doubts == QUEUE_DOUBTS_MAX) {
        task_bury(queue, task, DEAD_LOSSES);
        return;
    }
    task->losses += task->doubts;
    uint64_t wait_ms = task_backoff_ms(queue, task);
    task->losses = counted;
    task_retry_after(queue, task, wait_ms);
}

void task_fail(struct queue *queue, struct task *task, const struct failing *failing)
{
    bool sets_delay = failing->retry_after_ms || failing->explicit_retry_after;
    task_end_attempt(queue, task, ATTEMPT_FAILED, failing->error);
    if (task->cancel_ms)
        task_enter(queue, task, TASK_CANCELLED);
    else if (failing->permanent)
        task_bury(queue, task, DEAD_PERMANENT);
    else if (task_used_all_attempts(queue, task))
        task_bury(queue, task, DEAD_FAILURES);
    else
        task_retry_after(queue, task, sets_delay ? failing->retry_after_ms : task_backoff_ms(queue, task));
}

void task_lose(struct queue *queue, struct task *task, enum attempt_end how)
{
    if (task_claim_is_provisional(queue->apply, task)) {
        task_put_back(queue, task);
        return;
    }
    bool together = how == ATTEMPT_LOST && is_lost_with_others(queue, task);
    if (how == ATTEMPT_LOST) {
        uint64_t lost = together ? task->lease | LOST_TOGETHER : task->id;
        note_loss(queue, task, lost);
        queue->apply->queue.lost_lease = task->lease;
        if (!task->cancel_ms && task_is_suspect(queue, task) && !is_to_blame(queue, task, lost)) {
            lose_in_doubt(queue, task);
            return;
        }
    }
    task_end_attempt(queue, task, how, slice_of(NULL, 0));
    if (rule_holds(queue->apply, RULE_LOSSES_PROVED)) task->lost_ms = queue->apply->time_ms;
    if (task->cancel_ms)
        task_enter(queue, task, TASK_CANCELLED);
    else if (task_used_all_losses(queue, task) || (task_used_all_attempts(queue, task) && !together))
        task_bury(queue, task, DEAD_LOSSES);
    else
        task_retry_after(queue, task, task_backoff_ms(queue, task));
}
