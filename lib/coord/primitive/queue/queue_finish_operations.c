/* Complete, fail, release, progress, extend, cancel: what the worker of a claimed task, or anybody, says of
 * it.
 */
#include "base/check.h"
#include "coord/legacy/details.h"
#include "coord/primitive/queue/queue_operations.h"
#include "coord/primitive/queue/queue_backlog.h"

/* --- what is answered --- */

struct told {
    struct slice id, queue, cancel_reason;
    uint64_t state, attempts, failures, losses, releases, not_before_ms, dead_reason;
    bool cancel_requested;
};
static const struct field told_fields[] = {
    FIELD(1, TEXT, told, id, "id", .about = "ID of the task."),
    FIELD(2, TEXT, told, queue, "queue", .about = "Name of the queue."),
    FIELD(3, CHOICE, told, state, "state", .choices = task_state_choices,
          .about = "Current state of the task."),
    FIELD(4, UINT, told, attempts, "attempts", .about = "Number of times the task has been claimed."),
    FIELD(5, UINT, told, failures, "failures",
          .about = "Number of attempts that a worker reported as failed."),
    FIELD(6, UINT, told, losses, "losses",
          .about = "Number of attempts that ended because the lease expired or the task timed out."),
    FIELD(7, UINT, told, releases, "releases",
          .about = "Number of attempts that ended without counting against the task's retry budget."),
    FIELD(8, TIME, told, not_before_ms, "not_before", .flags = FIELD_WALL_TIME,
          .about = "Time at which a scheduled task becomes ready."),
    FIELD(9, CHOICE, told, dead_reason, "dead_reason", .choices = dead_reason_choices,
          .about = "Why the task is dead."),
    FIELD(10, BOOL, told, cancel_requested, "cancel_requested",
          .about = "Whether a client has asked to cancel the task, so that its worker should stop."),
    FIELD(11, TEXT, told, cancel_reason, "cancel_reason", .flags = FIELD_NULL,
          .about = "Reason for the cancellation."),
};
const struct record queue_told_record = RECORD("task_told", told, told_fields);

static void tell(struct apply *apply, const struct task *task)
{
    struct told *told = arena_alloc(apply->arena, sizeof *told);
    *told = (struct told){.id = task_id_text(apply, task->id),
                          .queue = task->queue,
                          .cancel_reason = task->cancel_reason,
                          .state = task->state,
                          .attempts = task->attempts,
                          .failures = task->failures,
                          .losses = task->losses,
                          .releases = task->releases,
                          .not_before_ms = task_shown_start_ms(apply, task),
                          .dead_reason = task->state == TASK_DEAD ? task->dead_reason : 0,
                          .cancel_requested = task_is_stopping(task)};
    apply_answer(apply, OUTCOME_OK, &queue_told_record, told);
}

static const struct field finished_fields[] = {
    FIELD(1, TEXT, finished, id, "id", .about = "ID of the task."),
    FIELD(2, TEXT, finished, code, "code",
          .about = "`done` or `failed` on success. Otherwise an error code, such as `claim_lost` or "
                   "`task_not_found`."),
    FIELD(3, CHOICE, finished, state, "state", .choices = task_state_choices,
          .about = "Current state of the task, or null if it is not in this queue."),
};
const struct record finished_record = RECORD("task_finished", finished, finished_fields);

struct claim_refused {
    struct slice queue, id, worker;
    uint64_t state, attempt, since_ms;
};
static const struct field refused_fields[] = {
    FIELD(1, TEXT, claim_refused, queue, "queue", .about = "Name of the queue."),
    FIELD(2, TEXT, claim_refused, id, "id", .about = "ID of the task."),
    FIELD(3, CHOICE, claim_refused, state, "state", .choices = task_state_choices,
          .about = "Current state of the task, or null if it is not in this queue."),
    FIELD(4, UINT, claim_refused, attempt, "attempt", .flags = FIELD_NULL,
          .about = "Number of the current or most recent attempt."),
    FIELD(5, TEXT, claim_refused, worker, "worker", .flags = FIELD_NULL,
          .about = "Name of the worker of the current or most recent attempt."),
    FIELD(6, TIME, claim_refused, since_ms, "since",
          .about = "Time at which the task entered its current state."),
};
const struct record claim_refused_record = RECORD("claim_refused", claim_refused, refused_fields);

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

/* --- arguments --- */

struct claim_args {
    struct slice queue, id;
    uint64_t token;
};
#define CLAIM_FIELDS(structure)                                                                              \
    FIELD(1, NAME, structure, claim.queue, "queue", .flags = FIELD_REQUIRED, .max = 255,                     \
          .about = "Name of the queue."),                                                                    \
        FIELD(2, NAME, structure, claim.id, "id", .flags = FIELD_REQUIRED, .max = 20,                        \
              .about = "ID of the task."),                                                                   \
        FIELD(3, UINT, structure, claim.token, "token", .flags = FIELD_REQUIRED, .min = 1,                   \
              .about = "Fencing token from the claim.")

/* Loads the queue and the task of a claim. False: it is answered why not. */
static bool claim_load(struct apply *apply, const struct claim_args *args, struct queue *queue,
                       struct task *task)
{
    enum outcome refused;
    queue_load(queue, apply, args->queue);
    if (claim_of(queue, args->id, args->token, task, &refused)) return true;
    claim_refuse(queue, args->id, refused == OUTCOME_OK ? OUTCOME_CLAIM_LOST : refused);
    return false;
}

static void put_down(struct queue *queue, const struct task *task)
{
    tell(queue->apply, task);
    queue_hand_out(queue);
    queue_save(queue);
}

/* --- complete --- */

struct complete_args {
    struct claim_args claim;
    struct slice result;
};
static const struct field complete_fields[] = {
    CLAIM_FIELDS(complete_args),
    FIELD(
        4, JSON, complete_args, result, "result", .max = QUEUE_RESULT_MAX,
        .about =
            "Result of the task. Clients that read the task and tasks that depend on it receive this value."),
};
const struct record queue_complete_record = RECORD("task_complete", complete_args, complete_fields);

void queue_complete(struct apply *apply, const void *arguments)
{
    const struct complete_args *args = arguments;
    struct queue queue;
    struct task task;
    enum outcome refused;
    queue_load(&queue, apply, args->claim.queue);
    if (claim_of(&queue, args->claim.id, args->claim.token, &task, &refused)) {
        task_complete(&queue, &task, args->result);
        put_down(&queue, &task);
    } else if (refused == OUTCOME_OK) {
        tell(apply, &task); /* once more, because the first answer was lost */
    } else {
        claim_refuse(&queue, args->claim.id, refused);
    }
}

/* --- fail --- */

struct fail_args {
    struct claim_args claim;
    struct failing failing;
};
static const struct field fail_fields[] = {
    CLAIM_FIELDS(fail_args),
    FIELD(4, TEXT, fail_args, failing.error, "error", .flags = FIELD_LINES, QUEUE_ERROR_SIZE,
          .about = "Human-readable description of the failure, such as a traceback."),
    FIELD(5, BOOL, fail_args, failing.permanent, "permanent",
          .about = "Make the task dead immediately instead of retrying it."),
    FIELD(6, DURATION, fail_args, failing.retry_after_ms, "retry_after", .max = QUEUE_DURATION_MAX_MS,
          .about = "Delay before the next attempt, which replaces the queue's backoff."),
};
const struct record queue_fail_record = RECORD("task_fail", fail_args, fail_fields);

void queue_fail(struct apply *apply, const void *arguments)
{
    const struct fail_args *args = arguments;
    struct queue queue;
    struct task task;
    if (args->failing.permanent && args->failing.retry_after_ms) {
        apply_invalid(apply,
                      slice_text(DETAIL(apply, OLD_PERMANENT,
                                        "permanent and retry_after cannot be combined, because a "
                                        "permanent failure is not retried; specify only one of them")));
        return;
    }
    if (!claim_load(apply, &args->claim, &queue, &task)) return;
    task_fail(&queue, &task, &args->failing);
    put_down(&queue, &task);
}

/* --- release --- */

struct release_args {
    struct claim_args claim;
    uint64_t delay_ms;
};
static const struct field release_fields[] = {
    CLAIM_FIELDS(release_args),
    FIELD(4, DURATION, release_args, delay_ms, "delay", .max = QUEUE_DURATION_MAX_MS,
          .about = "Delay before the task can be claimed again."),
};
const struct record queue_release_record = RECORD("task_release", release_args, release_fields);

void queue_release(struct apply *apply, const void *arguments)
{
    const struct release_args *args = arguments;
    struct queue queue;
    struct task task;
    if (!claim_load(apply, &args->claim, &queue, &task)) return;
    task_release(&queue, &task, args->delay_ms);
    put_down(&queue, &task);
}

/* --- progress --- */

struct progress_args {
    struct claim_args claim;
    struct slice progress;
};
static const struct field progress_fields[] = {
    CLAIM_FIELDS(progress_args),
    FIELD(4, JSON, progress_args, progress, "progress", .flags = FIELD_REQUIRED, .max = QUEUE_PROGRESS_MAX,
          .about = "Any JSON value that describes the progress. Clients can read it, and the next attempt "
                   "receives it."),
};
const struct record queue_progress_record = RECORD("task_progress", progress_args, progress_fields);

/* Who tells of progress is alive: it counts as a renewal, too. */
void queue_progress(struct apply *apply, const void *arguments)
{
    const struct progress_args *args = arguments;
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

/* --- extend --- */

struct extend_args {
    struct claim_args claim;
};
static const struct field extend_fields[] = {CLAIM_FIELDS(extend_args)};
const struct record queue_extend_record = RECORD("task_extend", extend_args, extend_fields);

struct extended {
    struct slice id, cancel_reason;
    uint64_t lease, ttl_ms, expires_in_ms, timeout_left_ms;
    bool cancel_requested;
};
static const struct field extended_fields[] = {
    FIELD(1, TEXT, extended, id, "id", .about = "ID of the task."),
    FIELD(2, LEASE, extended, lease, "lease",
          .about = "Lease that was renewed, together with everything that is attached to it."),
    FIELD(3, UINT, extended, ttl_ms, "ttl_ms", .about = "TTL of the lease in milliseconds."),
    FIELD(4, UINT, extended, expires_in_ms, "expires_in_ms",
          .about = "Milliseconds until the claim expires unless it is renewed, counted from when the request "
                   "was sent."),
    FIELD(5, BOOL, extended, cancel_requested, "cancel_requested",
          .about = "Whether a client has asked to cancel the task, so that its worker should stop."),
    FIELD(6, TEXT, extended, cancel_reason, "cancel_reason", .flags = FIELD_NULL,
          .about = "Reason for the cancellation."),
    FIELD(7, UINT, extended, timeout_left_ms, "timeout_left_ms", .flags = FIELD_NULL, .level = 5,
          .about = "Milliseconds until the task's `timeout` ends this attempt, counted from when the request "
                   "was sent; null if the task has no `timeout`."),
};
const struct record queue_extended_record = RECORD("task_extended", extended, extended_fields);

void queue_extends(struct apply *apply, const void *arguments)
{
    const struct extend_args *args = arguments;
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
    const struct extend_args *args = arguments;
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
    struct extended *extended = arena_alloc(apply->arena, sizeof *extended);
    *extended = (struct extended){.id = task_id_text(apply, task.id),
                                  .cancel_reason = task.cancel_reason,
                                  .lease = lease.id,
                                  .ttl_ms = lease.ttl_ms,
                                  .expires_in_ms = lease.ttl_ms,
                                  .timeout_left_ms = timeout_left_ms(apply, &task),
                                  .cancel_requested = task_is_stopping(&task)};
    apply_answer(apply, OUTCOME_OK, &queue_extended_record, extended);
}

/* --- cancel --- */

struct cancel_args {
    struct slice queue, id, reason;
    uint64_t grace_ms, token;
    bool if_unclaimed;
};
static const struct field cancel_fields[] = {
    QUEUE_FIELD(cancel_args),
    FIELD(2, NAME, cancel_args, id, "id", .flags = FIELD_REQUIRED, .max = 20, .about = "ID of the task."),
    FIELD(3, TEXT, cancel_args, reason, "reason", .max = 255,
          .about = "Reason for the cancellation, which the worker and other clients can read."),
    FIELD(4, DURATION, cancel_args, grace_ms, "grace", .max = QUEUE_DURATION_MAX_MS,
          .initial = QUEUE_GRACE_MS,
          .about =
              "How long the worker of a claimed task has to stop before it loses the claim. With 0, it "
              "loses the claim immediately. A second request can shorten this time, but cannot extend it."),
    FIELD(5, UINT, cancel_args, token, "token", .min = 1, .level = 5,
          .about = "Cancel the task only if it is currently claimed with this fencing token."),
    FIELD(6, BOOL, cancel_args, if_unclaimed, "if_unclaimed", .level = 5,
          .about = "Cancel the task only if no worker holds it. It cannot be combined with `token`."),
};
const struct record queue_cancel_record = RECORD("task_cancel", cancel_args, cancel_fields);

void queue_cancel(struct apply *apply, const void *arguments)
{
    const struct cancel_args *args = arguments;
    struct queue queue;
    struct task task;
    task_catch_up(apply, args->queue, task_id_of(args->id));
    queue_load(&queue, apply, args->queue);
    if (args->token && args->if_unclaimed) {
        apply_invalid(apply, SLICE("token and if_unclaimed cannot be combined; specify only one of them"));
    } else if (!task_get(apply, task_id_of(args->id), &task) || !slice_equal(task.queue, queue.name)) {
        claim_refuse(&queue, args->id, OUTCOME_TASK_NOT_FOUND);
    } else if (task_is_terminal(task.state)) {
        claim_refuse(&queue, args->id, OUTCOME_TASK_OVER);
    } else if (args->token && (task.state != TASK_CLAIMED || task.token != args->token)) {
        refuse(&queue, args->id, OUTCOME_STALE_TOKEN,
               SLICE("the task is not claimed with this token; read it again, or omit token"));
    } else if (args->if_unclaimed && task.state == TASK_CLAIMED) {
        refuse(&queue, args->id, OUTCOME_STALE_TOKEN,
               SLICE("a worker has claimed the task; read it again, or omit if_unclaimed"));
    } else {
        task_ask_to_cancel(&queue, &task, args->reason, args->grace_ms);
        put_down(&queue, &task);
    }
}
