/* The end of claims: what becomes of a task whose attempt is over, and what is attached to the lease of a
 * claim. */
#include "base/check.h"
#include "coord/level.h"
#include "coord/primitive/queue/queue_claim.h"
#include "coord/primitive/queue/queue_error.h"
#include "coord/primitive/queue/queue_redrive.h"
#include "coord/primitive/queue/task_usage.h"
#include "coord/primitive/queue/queue_backlog.h"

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

/* --- an attempt is over --- */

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

/* Its worker did what it could. */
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

/* Of a claimed task; what becomes of it is for the caller to say. */
static void end_attempt(struct queue *queue, struct task *task, enum attempt_end end, struct slice error)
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

/* --- dead --- */

void task_die(struct queue *queue, struct task *task, enum dead_reason reason)
{
    enum attempt_end end = reason == DEAD_DEADLINE ? ATTEMPT_DEADLINE : ATTEMPT_CANCELLED;
    if (task->state == TASK_CLAIMED) end_attempt(queue, task, end, slice_of(NULL, 0));
    task_bury(queue, task, reason);
}

/* --- cancelled --- */

void task_cancel(struct queue *queue, struct task *task, struct slice reason)
{
    if (task->state == TASK_CLAIMED) end_attempt(queue, task, ATTEMPT_CANCELLED, slice_of(NULL, 0));
    if (reason.size) task->cancel_reason = reason;
    task_enter(queue, task, TASK_CANCELLED);
}

/* --- done, or once more --- */

void task_complete(struct queue *queue, struct task *task, struct slice result)
{
    storage_quota_note_finished_work(queue->apply);
    task_usage_add_result(queue, task, result);
    task_put_result(queue->apply, task->id, result);
    end_attempt(queue, task, ATTEMPT_DONE, slice_of(NULL, 0));
    task_enter(queue, task, TASK_DONE);
    dead_letter_completed(queue->apply, task);
}

static void go_on_after(struct queue *queue, struct task *task, uint64_t delay_ms)
{
    uint64_t rate_ms = queue_blocks_group(queue) ? lane_rate_wait_ms(queue, task, LANE_GROUP) : 0;
    if (rate_ms > delay_ms) delay_ms = rate_ms;
    task->not_before_ms = queue->apply->time_ms + delay_ms;
    task->by_wall_time = false;
    task_enter(queue, task, delay_ms ? TASK_SCHEDULED : TASK_READY);
}

static uint64_t attempts_max(const struct queue *queue, const struct task *task)
{
    return task->max_attempts ? task->max_attempts : queue->config.max_attempts;
}

static uint64_t losses_max(const struct queue *queue, const struct task *task)
{
    return task->max_losses ? task->max_losses : queue->config.max_losses;
}

static bool all_attempts_used(const struct queue *queue, const struct task *task)
{
    return task->failures + task->losses >= attempts_max(queue, task);
}

static bool all_losses_used(const struct queue *queue, const struct task *task)
{
    return task->losses >= losses_max(queue, task);
}

/* --- lost: which task, or which workers, are to blame --- */

bool task_is_suspect(const struct queue *queue, const struct task *task)
{
    uint64_t losses = losses_max(queue, task);
    if (attempts_max(queue, task) == 1 || losses == 1)
        return false; /* it is not to be tried again, whoever is to blame */
    return task->losses + 1 >= losses && rule_holds(queue->apply, RULE_LOSSES_PROVED);
}

static void count_task(struct apply *apply, uint8_t primitive, struct slice what, void *context)
{
    (void)apply;
    *(uint64_t *)context += primitive == QUEUE_CODE && what.size == sizeof(uint64_t);
}

/* Failures have used up most of its attempts: that is no reason to take it for what killed a worker that had
 * others, too. It goes on until it has a loss left, and is a suspect. */
static bool is_lost_with_others(const struct queue *queue, const struct task *task)
{
    uint64_t others = 0;
    struct lease_row lease;
    if (attempts_max(queue, task) == 1 || !rule_holds(queue->apply, RULE_LOSSES_PROVED)) return false;
    if (queue->apply->queue.lost_lease == task->lease) return true; /* others before it */
    if (lease_get_stored(queue->apply, task->lease, &lease) && lease.divided == QUEUE_CODE)
        return true; /* in an earlier entry */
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

/* The loss of a suspect proves something when it is the first since its worker has finished others, and since
 * anybody has; or when nothing else was finished or lost since the task became one. So neither a worker that
 * loses whatever it gets kills tasks, nor a time in which all workers do. Beside others that are lost with
 * it, when a new worker is lost with its first task, and when the few that are left are lost in turn, it
 * takes some more. */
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
    return task->doubts >= losses_max(queue, task) && (is_first || queue_live(&queue->row) <= QUEUE_FEW);
}

/* It costs the task nothing, but it waits the longer the more often that happens, and not for ever: where
 * nothing else is finished, tasks that kill their workers look the same as workers that are broken. */
static void lose_in_doubt(struct queue *queue, struct task *task)
{
    end_attempt(queue, task, ATTEMPT_LOST, slice_of(NULL, 0));
    uint64_t counted = --task->losses;
    task->releases++;
    if (++task->doubts == QUEUE_DOUBTS_MAX) {
        task_bury(queue, task, DEAD_LOSSES);
        return;
    }
    task->losses += task->doubts;
    uint64_t wait_ms = task_backoff_ms(queue, task);
    task->losses = counted;
    go_on_after(queue, task, wait_ms);
}

void task_fail(struct queue *queue, struct task *task, const struct failing *failing)
{
    end_attempt(queue, task, ATTEMPT_FAILED, failing->error);
    if (task->cancel_ms)
        task_enter(queue, task, TASK_CANCELLED);
    else if (failing->permanent)
        task_bury(queue, task, DEAD_PERMANENT);
    else if (all_attempts_used(queue, task))
        task_bury(queue, task, DEAD_FAILURES);
    else
        go_on_after(queue, task,
                    failing->retry_after_ms ? failing->retry_after_ms : task_backoff_ms(queue, task));
}

/* Offered to a claim that waited, and not taken yet by the node that has its client. */
static bool is_unheard(struct apply *apply, const struct task *task)
{
    struct key key = key_numbered(KEY_OFFER, task->request);
    return task->request && rows_has(apply->rows, key_slice(&key));
}

void task_lose(struct queue *queue, struct task *task, enum attempt_end how)
{
    if (is_unheard(queue->apply, task)) {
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
    end_attempt(queue, task, how, slice_of(NULL, 0));
    if (rule_holds(queue->apply, RULE_LOSSES_PROVED)) task->lost_ms = queue->apply->time_ms;
    if (task->cancel_ms)
        task_enter(queue, task, TASK_CANCELLED);
    else if (all_losses_used(queue, task) || (all_attempts_used(queue, task) && !together))
        task_bury(queue, task, DEAD_LOSSES);
    else
        go_on_after(queue, task, task_backoff_ms(queue, task));
}

void task_preview_timeout(struct apply *apply, struct task *task)
{
    struct queue queue;
    queue_load(&queue, apply, task->queue);
    bool unheard = is_unheard(apply, task);
    task->attempts -= unheard;
    task->losses += !unheard;
    if (task->cancel_ms) {
        task->state = TASK_CANCELLED;
    } else if (!unheard && (all_losses_used(&queue, task) || all_attempts_used(&queue, task))) {
        task->state = TASK_DEAD;
        task->dead_reason = DEAD_LOSSES;
    } else {
        uint64_t delay_ms = unheard ? 0 : task_backoff_ms(&queue, task);
        task->not_before_ms = task->since_ms + delay_ms;
        task->by_wall_time = false;
        task->state = delay_ms ? TASK_SCHEDULED : TASK_READY;
    }
}

void task_release(struct queue *queue, struct task *task, uint64_t delay_ms)
{
    end_attempt(queue, task, ATTEMPT_RELEASED, slice_of(NULL, 0));
    if (task->cancel_ms)
        task_enter(queue, task, TASK_CANCELLED);
    else
        go_on_after(queue, task, delay_ms);
}

/* Its worker has stopped by itself. It counts for the rates: what these hold up does not keep its place. */
static void task_leave(struct queue *queue, struct task *task)
{
    bool waits = lane_rate_wait_ms(queue, task, LANE_GROUP) || lane_rate_wait_ms(queue, task, LANE_KEY);
    if (task->cancel_ms || waits || !rule_holds(queue->apply, RULE_LEFT_TASKS)) {
        task_release(queue, task, 0);
        return;
    }
    end_attempt(queue, task, ATTEMPT_RELEASED, slice_of(NULL, 0));
    task_return(queue, task);
}

void task_put_back(struct queue *queue, struct task *task)
{
    end_attempt(queue, task, ATTEMPT_RELEASED, slice_of(NULL, 0));
    task->attempts--;
    task->releases--;
    if (task->cancel_ms)
        task_enter(queue, task, TASK_CANCELLED);
    else
        task_return(queue, task);
}

/* --- for schedules --- */

enum task_state queue_task_state(struct apply *apply, uint64_t id)
{
    struct task task;
    if (!task_get(apply, id, &task)) return (enum task_state)0;
    task_preview(apply, &task);
    return (enum task_state)task.state;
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

/* --- what is attached to leases --- */

static bool is_task(struct slice what, uint64_t *id)
{
    return what.size == sizeof *id && take_u64be(&what, id);
}

void queue_lease_ended(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason)
{
    struct queue queue;
    struct task task;
    uint64_t id;
    if (!is_task(tag, &id)) {
        queue_waiter_lease_ended(apply, lease, tag);
        return;
    }
    CHECK(task_get(apply, id, &task) && task.state == TASK_CLAIMED && task.lease == lease);
    queue_load(&queue, apply, task.queue);
    bool on_purpose = reason != END_EXPIRED && rule_holds(apply, RULE_REVOKED_CLAIMS_FREED);
    if (task_is_overdue(apply, &task))
        task_end_if_overdue(&queue, &task);
    else if (on_purpose && !is_unheard(apply, &task))
        task_leave(&queue, &task);
    else
        task_lose(&queue, &task, ATTEMPT_LOST);
    queue_hand_out(&queue);
    queue_save(&queue);
}

bool queue_is_orphan(struct apply *apply, uint64_t lease, struct slice tag)
{
    struct slice name;
    struct task task;
    uint64_t id, arrived;
    if (is_task(tag, &id)) return task_get(apply, id, &task) && task.lease == lease;
    if (!queue_waiter_parse_tag(tag, &name, &arrived)) return false;
    struct key waiter = queue_waiter_key(name, arrived);
    return rows_has(apply->rows, key_slice(&waiter));
}

struct slice queue_tag_path(struct apply *apply, struct slice tag)
{
    struct slice name;
    struct task task;
    uint64_t id, arrived;
    if (is_task(tag, &id)) {
        CHECK(task_get(apply, id, &task));
        return task_path(apply, &task);
    }
    CHECK(queue_waiter_parse_tag(tag, &name, &arrived));
    return arena_printf(apply->arena, "/queues/%.*s", SLICE_ARGS(name));
}

const struct yield_request *queue_yield(struct apply *apply, struct slice tag)
{
    struct task task;
    uint64_t id;
    if (!is_task(tag, &id)) return NULL;
    CHECK(task_get(apply, id, &task));
    if (!task.cancel_ms) return NULL;
    struct yield_request *asked = arena_alloc(apply->arena, sizeof *asked);
    *asked = (struct yield_request){task.cancel_asked_ms, SLICE("cancel"), task.cancel_reason};
    return asked;
}
