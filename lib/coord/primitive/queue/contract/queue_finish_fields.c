#include "coord/primitive/queue/contract/queue_finish_fields.h"

static const struct field told_fields[] = {
    FIELD(1, TEXT, task_told, id, "id", .about = "ID of the task."),
    FIELD(2, TEXT, task_told, queue, "queue", .about = "Name of the queue."),
    FIELD(3, CHOICE, task_told, state, "state", .choices = task_state_choices,
          .about = "Current state of the task."),
    FIELD(4, UINT, task_told, attempts, "attempts", .about = "Number of times the task has been claimed."),
    FIELD(5, UINT, task_told, failures, "failures",
          .about = "Number of attempts that a worker reported as failed."),
    FIELD(6, UINT, task_told, losses, "losses",
          .about = "Number of attempts that ended because the lease expired or the task timed out."),
    FIELD(7, UINT, task_told, releases, "releases",
          .about = "Number of attempts that ended without counting against the task's retry budget."),
    FIELD(8, TIME, task_told, not_before_ms, "not_before", .flags = FIELD_WALL_TIME,
          .about = "Time at which a scheduled task becomes ready."),
    FIELD(9, CHOICE, task_told, dead_reason, "dead_reason", .choices = dead_reason_choices,
          .about = "Why the task is dead."),
    FIELD(10, BOOL, task_told, cancel_requested, "cancel_requested",
          .about = "Whether a client has asked to cancel the task, so that its worker should stop."),
    FIELD(11, TEXT, task_told, cancel_reason, "cancel_reason", .flags = FIELD_NULL,
          .about = "Reason for the cancellation."),
    NEXT_GRANT_FIELD(12, task_told, former_wait),
};
const struct record queue_told_record = RECORD("task_told", task_told, told_fields);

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

#define CLAIM_FIELDS(structure)                                                                              \
    FIELD(1, NAME, structure, claim.queue, "queue", .flags = FIELD_REQUIRED, .max = 255,                     \
          .about = "Name of the queue."),                                                                    \
        FIELD(2, NAME, structure, claim.id, "id", .flags = FIELD_REQUIRED, .max = 20,                        \
              .about = "ID of the task."),                                                                   \
        FIELD(3, UINT, structure, claim.token, "token", .flags = FIELD_REQUIRED, .min = 1,                   \
              .about = "Fencing token from the claim.")

static const struct field complete_fields[] = {
    CLAIM_FIELDS(task_complete_args),
    FIELD(
        4, JSON, task_complete_args, result, "result", .max = QUEUE_RESULT_MAX,
        .about =
            "Result of the task. Clients that read the task and tasks that depend on it receive this value."),
    FIELD(5, BOOL, task_complete_args, result_truncated, "result_truncated", .needs = "result",
          .level = QUEUE_RESULTS_LEVEL,
          .about = "Set this if `result` is only a part of the real result, so that its readers can tell."),
};
const struct record queue_complete_record = RECORD("task_complete", task_complete_args, complete_fields);

static const struct field fail_fields[] = {
    CLAIM_FIELDS(task_fail_args),
    FIELD(4, TEXT, task_fail_args, failing.error, "error", .flags = FIELD_LINES, QUEUE_ERROR_SIZE,
          .about = "Human-readable description of the failure, such as a traceback."),
    FIELD(5, BOOL, task_fail_args, failing.permanent, "permanent",
          .about = "Make the task dead immediately instead of retrying it."),
    FIELD(6, DURATION, task_fail_args, failing.retry_after_ms, "retry_after", .max = QUEUE_DURATION_MAX_MS,
          .flags = FIELD_DEFAULTED,
          .about = "Delay before the next attempt, which replaces the queue's backoff."),
    FIELD(7, BOOL, task_fail_args, failing.explicit_retry_after, "explicit_retry_after", .level = 11,
          .flags = FIELD_HIDDEN | FIELD_DROPPABLE | FIELD_DEFAULTED),
};
const struct record queue_fail_record = RECORD("task_fail", task_fail_args, fail_fields);

static const struct field release_fields[] = {
    CLAIM_FIELDS(task_release_args),
    FIELD(4, DURATION, task_release_args, delay_ms, "delay", .max = QUEUE_DURATION_MAX_MS,
          .about = "Delay before the task can be claimed again."),
};
const struct record queue_release_record = RECORD("task_release", task_release_args, release_fields);

static const struct field progress_fields[] = {
    CLAIM_FIELDS(task_progress_args),
    FIELD(4, JSON, task_progress_args, progress, "progress", .flags = FIELD_REQUIRED,
          .max = QUEUE_PROGRESS_MAX,
          .about = "Any JSON value that describes the progress. Clients can read it, and the next attempt "
                   "receives it."),
};
const struct record queue_progress_record = RECORD("task_progress", task_progress_args, progress_fields);

static const struct field extend_fields[] = {CLAIM_FIELDS(task_extend_args)};
const struct record queue_extend_record = RECORD("task_extend", task_extend_args, extend_fields);

static const struct field extended_fields[] = {
    FIELD(1, TEXT, task_extended, id, "id", .about = "ID of the task."),
    FIELD(2, LEASE, task_extended, lease, "lease",
          .about = "Lease that was renewed, together with everything that is attached to it."),
    FIELD(3, UINT, task_extended, ttl_ms, "ttl_ms", .about = "TTL of the lease in milliseconds."),
    FIELD(4, UINT, task_extended, expires_in_ms, "expires_in_ms",
          .about = "Milliseconds until the claim expires unless it is renewed, counted from when the request "
                   "was sent."),
    FIELD(5, BOOL, task_extended, cancel_requested, "cancel_requested",
          .about = "Whether a client has asked to cancel the task, so that its worker should stop."),
    FIELD(6, TEXT, task_extended, cancel_reason, "cancel_reason", .flags = FIELD_NULL,
          .about = "Reason for the cancellation."),
    FIELD(7, UINT, task_extended, timeout_left_ms, "timeout_left_ms", .flags = FIELD_NULL, .level = 5,
          .about = "Milliseconds until the task's `timeout` ends this attempt, counted from when the request "
                   "was sent; null if the task has no `timeout`."),
    FIELD(8, UINT, task_extended, ends_in_ms, "ends_in_ms", .flags = FIELD_NULL, .level = FORMER_LEVEL,
          .about = "Milliseconds until `timeout`, `deadline` or the `grace` of a cancellation ends the "
                   "claim, or null if none applies. Count them from when you sent the request, and stop the "
                   "work before then."),
};
const struct record queue_extended_record = RECORD("task_extended", task_extended, extended_fields);

static const struct field cancel_fields[] = {
    QUEUE_FIELD(task_cancel_args),
    FIELD(2, NAME, task_cancel_args, id, "id", .flags = FIELD_REQUIRED, .max = 20,
          .about = "ID of the task."),
    FIELD(3, TEXT, task_cancel_args, reason, "reason", .max = 255,
          .about = "Reason for the cancellation, which the worker and other clients can read."),
    FIELD(4, DURATION, task_cancel_args, grace_ms, "grace", .needs = "!if_unclaimed",
          .max = QUEUE_DURATION_MAX_MS, .initial = QUEUE_GRACE_MS,
          .about =
              "How long the worker of a claimed task has to stop before it loses the claim. With 0, it "
              "loses the claim immediately. A second request can shorten this time, but cannot extend it."),
    FIELD(5, UINT, task_cancel_args, token, "token", .min = 1, .level = 5,
          .about = "Cancel the task only if it is currently claimed with this fencing token."),
    FIELD(6, BOOL, task_cancel_args, if_unclaimed, "if_unclaimed", .level = 5,
          .about = "Cancel the task only if no worker holds it. It cannot be combined with `token`."),
    ASSUME_DEAD_FIELD(7, task_cancel_args,
                      "Whether the task's worker or former worker has stopped, so that there is no `grace` "
                      "and the next task does not wait for it (default: false)."),
};
const struct record queue_cancel_record = RECORD("task_cancel", task_cancel_args, cancel_fields);
