#include "coord/primitive/queue/operations/queue_finish.h"

#include "coord/legacy/details.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/queue_timers.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/transitions/queue_dispatch.h"
#include "coord/primitive/queue/transitions/queue_event.h"
#include "coord/primitive/queue/transitions/queue_state.h"
#include "coord/primitive/queue/transitions/task_attempt.h"
#include "coord/primitive/queue/transitions/task_failure.h"
#include "coord/primitive/queue/transitions/task_former.h"
#include "coord/primitive/queue/transitions/task_overdue.h"
#include "coord/primitive/queue/transitions/task_preview.h"

static void tell(struct apply *apply, const struct task *task)
{
    struct task_told *told = arena_alloc(apply->arena, sizeof *told);
    *told = (struct task_told){.id = task_id_text(apply, task->id),
                               .queue = task->queue,
                               .cancel_reason = task->cancel_reason,
                               .state = task->state,
                               .attempts = task->attempts,
                               .failures = task->failures,
                               .losses = task->losses,
                               .releases = task->releases,
                               .not_before_ms = task_shown_start_ms(apply, task),
                               .dead_reason = task->state == TASK_DEAD ? task->dead_reason : 0,
                               .former_wait = task->former_wait,
                               .cancel_requested = task_is_stopping(task)};
    apply_answer(apply, OUTCOME_OK, &queue_told_record, told);
}

static void refuse(struct queue *queue, struct slice id, enum outcome outcome, struct slice detail)
{
    struct apply *apply = queue->apply;
    struct claim_refused *refused = arena_alloc(apply->arena, sizeof *refused);
    struct task task;
    *refused = (struct claim_refused){.queue = queue->name, .id = id};
    if (task_get(apply, task_id_of(id), &task) && slice_equal(task.queue, queue->name)) {
        task_preview(apply, &task);
        refused->state = task.state;
        refused->attempt = task.attempts;
        refused->worker = task.worker;
        refused->since_ms = task.since_ms;
    }
    apply_answer_detail(apply, outcome, &claim_refused_record, refused, detail);
}

/* Responds with an error such as OUTCOME_CLAIM_LOST or OUTCOME_TASK_NOT_FOUND. */
static void claim_refuse(struct queue *queue, struct slice id, enum outcome outcome)
{
    refuse(queue, id, outcome, slice_of(NULL, 0));
}

/* Loads the queue and the task of a claim. False: it is answered why not. */
static bool claim_load(struct apply *apply, const struct task_claim_args *args, struct queue *queue,
                       struct task *task)
{
    enum outcome refused;
    queue_load(queue, apply, args->queue);
    if (claim_of(queue, args->id, args->token, task, &refused)) return true;
    claim_refuse(queue, args->id, refused == OUTCOME_OK ? OUTCOME_CLAIM_LOST : refused);
    return false;
}

/* A worker that reports on a claim that has ended has stopped working on it. */
static void note_stop(struct queue *queue, const struct task_claim_args *args)
{
    if (!task_worker_stopped(queue, task_id_of(args->id), args->token) || !queue->exists) return;
    queue_hand_out(queue);
    queue_save(queue);
}

/* Like claim_load, for a request that ends the attempt. */
static bool claim_load_to_end(struct apply *apply, const struct task_claim_args *args, struct queue *queue,
                              struct task *task)
{
    if (claim_load(apply, args, queue, task)) return true;
    note_stop(queue, args);
    return false;
}

static void put_down(struct queue *queue, const struct task *task)
{
    tell(queue->apply, task);
    queue_hand_out(queue);
    queue_save(queue);
}

void queue_complete(struct apply *apply, const void *arguments)
{
    const struct task_complete_args *args = arguments;
    struct queue queue;
    struct task task;
    enum outcome refused;
    queue_load(&queue, apply, args->claim.queue);
    if (claim_of(&queue, args->claim.id, args->claim.token, &task, &refused)) {
        task_complete(&queue, &task, args->result, args->result_truncated);
        put_down(&queue, &task);
    } else if (refused == OUTCOME_OK) {
        tell(apply, &task); /* once more, because the first answer was lost */
    } else {
        claim_refuse(&queue, args->claim.id, refused);
        note_stop(&queue, &args->claim);
    }
}

void queue_fail(struct apply *apply, const void *arguments)
{
    const struct task_fail_args *args = arguments;
    struct queue queue;
    struct task task;
    if (args->failing.permanent && args->failing.retry_after_ms) {
        apply_invalid(apply,
                      slice_text(DETAIL(apply, OLD_PERMANENT,
                                        "permanent and retry_after cannot be combined, because a "
                                        "permanent failure is not retried; specify only one of them")));
        return;
    }
    if (!claim_load_to_end(apply, &args->claim, &queue, &task)) return;
    task_fail(&queue, &task, &args->failing);
    put_down(&queue, &task);
}

void queue_release(struct apply *apply, const void *arguments)
{
    const struct task_release_args *args = arguments;
    struct queue queue;
    struct task task;
    if (!claim_load_to_end(apply, &args->claim, &queue, &task)) return;
    task_release(&queue, &task, args->delay_ms);
    put_down(&queue, &task);
}

/* Who tells of progress is alive: it counts as a renewal, too. */
void queue_progress(struct apply *apply, const void *arguments)
{
    const struct task_progress_args *args = arguments;
    struct queue queue;
    struct task task;
    if (!claim_load(apply, &args->claim, &queue, &task)) return;
    if (!lease_touch(apply, task.lease)) {
        claim_refuse(&queue, args->claim.id, OUTCOME_CLAIM_LOST);
        return;
    }
    task.progress = args->progress;
    task_store(&queue, &task);
    task_emit(&queue, &task, QUEUE_TASK_PROGRESS);
    put_down(&queue, &task);
}

void queue_extends(struct apply *apply, const void *arguments)
{
    const struct task_extend_args *args = arguments;
    struct queue queue;
    struct task task;
    if (claim_load(apply, &args->claim, &queue, &task)) apply_renews(apply, task.lease);
}

/* Returns at least 1 for a task with a timeout, also if its timer is overdue, because 0 means no timeout. */
static uint64_t timeout_left_ms(const struct apply *apply, const struct task *task)
{
    uint64_t end_ms = task->claimed_ms + task->timeout_ms;
    if (!task->timeout_ms) return 0;
    return end_ms > apply->time_ms ? end_ms - apply->time_ms : 1;
}

void queue_extended(struct apply *apply, const void *arguments, const struct renewal *renewals, size_t count)
{
    const struct task_extend_args *args = arguments;
    struct queue queue;
    struct task task;
    struct lease_row lease;
    CHECK(count == 1);
    if (!claim_load(apply, &args->claim, &queue, &task)) return; /* lost while the round went on */
    if (!renewals[0].renewed || !lease_get(apply, renewals[0].lease, &lease)) {
        refuse(&queue, args->claim.id, OUTCOME_CLAIM_LOST,
               SLICE("the lease of the claim has expired; stop working on the task"));
        return;
    }
    struct task_extended *extended = arena_alloc(apply->arena, sizeof *extended);
    *extended = (struct task_extended){.id = task_id_text(apply, task.id),
                                       .cancel_reason = task.cancel_reason,
                                       .lease = lease.id,
                                       .ttl_ms = lease.ttl_ms,
                                       .expires_in_ms = lease.ttl_ms,
                                       .timeout_left_ms = timeout_left_ms(apply, &task),
                                       .ends_in_ms = task_claim_left_ms(apply, &task),
                                       .cancel_requested = task_is_stopping(&task)};
    apply_answer(apply, OUTCOME_OK, &queue_extended_record, extended);
}

static void declare_dead(struct queue *queue, struct task *task)
{
    if (task_former_remove(queue, task->id)) task->former_wait = 0;
}

void queue_cancel(struct apply *apply, const void *arguments)
{
    const struct task_cancel_args *args = arguments;
    struct queue queue;
    struct task task;
    task_catch_up(apply, args->queue, task_id_of(args->id));
    queue_load(&queue, apply, args->queue);
    if (args->token && args->if_unclaimed) {
        apply_invalid(apply, SLICE("token and if_unclaimed cannot be combined; specify only one of them"));
    } else if (!task_get(apply, task_id_of(args->id), &task) || !slice_equal(task.queue, queue.name)) {
        claim_refuse(&queue, args->id, OUTCOME_TASK_NOT_FOUND);
    } else if (task.former_wait && task_is_terminal(task.state) && args->assume_dead == ASSUME_DEAD &&
               (!args->token || args->token == task.token)) {
        declare_dead(&queue, &task);
        put_down(&queue, &task);
    } else if (task_is_terminal(task.state)) {
        claim_refuse(&queue, args->id, OUTCOME_TASK_OVER);
    } else if (args->token && (task.state != TASK_CLAIMED || task.token != args->token)) {
        refuse(&queue, args->id, OUTCOME_STALE_TOKEN,
               SLICE("the task is not claimed with this token; read it again, or omit token"));
    } else if (args->if_unclaimed && task.state == TASK_CLAIMED) {
        refuse(&queue, args->id, OUTCOME_STALE_TOKEN,
               SLICE("a worker has claimed the task; read it again, or omit if_unclaimed"));
    } else {
        bool is_dead = args->assume_dead == ASSUME_DEAD;
        queue.assume_dead = args->assume_dead;
        task_ask_to_cancel(&queue, &task, args->reason, is_dead ? 0 : args->grace_ms);
        if (is_dead) declare_dead(&queue, &task);
        put_down(&queue, &task);
    }
}
