#include "coord/primitive/queue/transitions/task_attempt.h"

#include "coord/level.h"
#include "coord/primitive/queue/rows/queue_error.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/queue_timers.h"
#include "coord/primitive/queue/rows/queue_worker.h"
#include "coord/primitive/queue/rows/task_body.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/rows/task_usage.h"
#include "coord/primitive/queue/transitions/queue_lease.h"
#include "coord/primitive/queue/transitions/queue_event.h"
#include "coord/primitive/queue/transitions/queue_lane.h"
#include "coord/primitive/queue/transitions/queue_state.h"
#include "coord/primitive/queue/transitions/task_former.h"
#include "coord/primitive/queue/transitions/queue_dependencies.h"

/* Notes in the original that its copy has been completed. The note outlives the copy. */
static void dead_letter_completed(struct apply *apply, const struct task *copy)
{
    struct task original;
    if (!task_get(apply, copy->original, &original) || original.copy != copy->id) return;
    original.copy_completed = true;
    task_put(apply, &original);
    if (rule_holds(apply, RULE_DEAD_SUSPENDED)) dependants_emit(apply, &original);
}

bool claim_of(struct queue *queue, struct slice id, uint64_t token, struct task *task, enum outcome *refused)
{
    *refused = OUTCOME_TASK_NOT_FOUND;
    if (!task_get(queue->apply, task_id_of(id), task) || !slice_equal(task->queue, queue->name)) return false;
    if (task_is_overdue(queue->apply, task)) {
        *refused = OUTCOME_CLAIM_LOST;
        return false;
    }
    bool its = task->token == token;
    *refused = its && task->state == TASK_DONE ? OUTCOME_OK : OUTCOME_CLAIM_LOST;
    if (its && task->state == TASK_CLAIMED && !lease_belongs(queue->apply, task->lease)) {
        *refused = OUTCOME_FORBIDDEN;
        return false;
    }
    return its && task->state == TASK_CLAIMED;
}

static void remember(struct queue *queue, struct task *task, enum attempt_end end, bool has_error)
{
    size_t kept = task->history.count < QUEUE_ATTEMPTS_KEPT ? task->history.count : QUEUE_ATTEMPTS_KEPT - 1;
    struct attempt *history = arena_alloc(queue->apply->arena, (kept + 1) * sizeof *history);
    if (kept) memcpy(history + 1, task->history.items, kept * sizeof *history);
    history[0] = (struct attempt){.attempt = task->attempts,
                                  .token = task->token,
                                  .since_ms = task->claimed_ms,
                                  .ended_ms = queue->apply->time_ms,
                                  .end = end,
                                  .worker = task->worker,
                                  .error = has_error ? task->error : (struct slice){0},
                                  .long_error = has_error ? task->long_error : 0};
    task->history = (struct list){history, kept + 1};
}

/* Returns whether the worker has shown that it is healthy, by reporting a result or a failure. */
static bool is_finish(const struct queue *queue, enum attempt_end end)
{
    return (end == ATTEMPT_DONE || end == ATTEMPT_FAILED) && rule_holds(queue->apply, RULE_LOSSES_PROVED);
}

static void count_for_worker(struct queue *queue, const struct task *task, enum attempt_end end)
{
    struct worker_row worker;
    if (!task->worker.size) return;
    queue_worker_get(queue, task->worker, &worker);
    CHECK(worker.claimed);
    worker.claimed--;
    worker.done += end == ATTEMPT_DONE;
    worker.failed += end == ATTEMPT_FAILED;
    worker.lost += end == ATTEMPT_LOST || end == ATTEMPT_TIMEOUT;
    worker.released += end == ATTEMPT_RELEASED;
    worker.run_ms += queue->apply->time_ms - task->claimed_ms;
    if (is_finish(queue, end)) worker.lately = (struct recent_outcomes){.finished_ms = queue->apply->time_ms};
    worker.last_ms = queue->apply->time_ms;
    queue_worker_put(queue, task->worker, &worker);
}

void task_end_attempt(struct queue *queue, struct task *task, enum attempt_end end, struct slice error)
{
    queue_suspect_ends(queue, task);
    /* A copy keeps the error that it inherited. */
    if (error.size || !task->original) task_set_error(queue, task, error);
    remember(queue, task, end, error.size > 0);
    count_for_worker(queue, task, end);
    if (is_finish(queue, end))
        queue->row.lately = (struct recent_outcomes){.finished_ms = queue->apply->time_ms};
    if (end == ATTEMPT_FAILED) {
        task->failures++;
        queue->row.failed++;
        queue_now(queue)->failed++;
    } else if (end == ATTEMPT_LOST || end == ATTEMPT_TIMEOUT) {
        task->losses++;
        queue->row.lost++;
        queue_now(queue)->lost++;
    } else if (end == ATTEMPT_RELEASED) {
        task->releases++;
        queue->row.released++;
    }
}

void task_cancel(struct queue *queue, struct task *task, struct slice reason)
{
    if (task->state == TASK_CLAIMED) {
        task_take_away(queue, task);
        task_end_attempt(queue, task, ATTEMPT_CANCELLED, slice_of(NULL, 0));
    }
    if (reason.size) task->cancel_reason = reason;
    task_enter(queue, task, TASK_CANCELLED);
}

void task_complete(struct queue *queue, struct task *task, struct slice result, bool truncated)
{
    storage_quota_note_finished_work(queue->apply);
    if ((truncated || !result_is_null(result)) && rule_holds(queue->apply, RULE_PROMISES_RETAINED))
        task->result_kind = truncated ? RESULT_TRUNCATED : RESULT_WHOLE;
    if (result.size) {
        task_usage_add_result(queue, task, result);
        task_put_result(queue->apply, task->id, result);
    }
    task_end_attempt(queue, task, ATTEMPT_DONE, slice_of(NULL, 0));
    task_enter(queue, task, TASK_DONE);
    if (task->original) dead_letter_completed(queue->apply, task);
}

void task_retry_after(struct queue *queue, struct task *task, uint64_t delay_ms)
{
    uint64_t rate_ms = task_blocks_group(queue, task) ? lane_rate_wait_ms(queue, task, LANE_GROUP) : 0;
    if (rate_ms > delay_ms) delay_ms = rate_ms;
    task->not_before_ms = queue->apply->time_ms + delay_ms;
    task->by_wall_time = false;
    task_enter(queue, task, delay_ms ? TASK_SCHEDULED : TASK_READY);
}

void task_release(struct queue *queue, struct task *task, uint64_t delay_ms)
{
    task_end_attempt(queue, task, ATTEMPT_RELEASED, slice_of(NULL, 0));
    if (task->cancel_ms)
        task_enter(queue, task, TASK_CANCELLED);
    else
        task_retry_after(queue, task, delay_ms);
}

void task_leave(struct queue *queue, struct task *task)
{
    bool waits = lane_rate_wait_ms(queue, task, LANE_GROUP) || lane_rate_wait_ms(queue, task, LANE_KEY);
    if (task->cancel_ms || waits || !rule_holds(queue->apply, RULE_LEFT_TASKS)) {
        task_release(queue, task, 0);
        return;
    }
    task_end_attempt(queue, task, ATTEMPT_RELEASED, slice_of(NULL, 0));
    task_return(queue, task);
}

void task_put_back(struct queue *queue, struct task *task)
{
    task_end_attempt(queue, task, ATTEMPT_RELEASED, slice_of(NULL, 0));
    task->attempts--;
    task->releases--;
    if (task->cancel_ms)
        task_enter(queue, task, TASK_CANCELLED);
    else
        task_return(queue, task);
}

void task_ask_to_cancel(struct queue *queue, struct task *task, struct slice reason, uint64_t grace_ms)
{
    if (task->state != TASK_CLAIMED || !grace_ms) {
        task_cancel(queue, task, reason);
        return;
    }
    if (reason.size) task->cancel_reason = reason;
    uint64_t until_ms = queue->apply->time_ms + grace_ms;
    bool sooner = !task->cancel_ms || until_ms < task->cancel_ms;
    if (!task->cancel_ms) task->cancel_asked_ms = queue->apply->time_ms;
    if (sooner || !rule_holds(queue->apply, RULE_CANCELLED_TASKS)) task->cancel_ms = until_ms;
    task_store(queue, task);
    task_emit(queue, task, QUEUE_TASK_CANCEL_REQUESTED);
}
