#include "coord/primitive/queue/contract/queue_claim_fields.h"

static const struct field finished_fields[] = {
    FIELD(1, TEXT, finished, id, "id", .about = "ID of the task."),
    FIELD(2, TEXT, finished, code, "code",
          .about = "`done` or `failed` on success. Otherwise an error code, such as `claim_lost` or "
                   "`task_not_found`."),
    FIELD(3, CHOICE, finished, state, "state", .choices = task_state_choices,
          .about = "Current state of the task, or null if it is not in this queue."),
};
const struct record finished_record = RECORD("task_finished", finished, finished_fields);

#define ASK_FIELDS(first)                                                                                    \
    FIELD((first), TEXT, claim_ask, worker, "worker", .max = QUEUE_WORKER_MAX,                               \
          .about = "Name of the worker, which should stay the same across restarts. Workers that hold "      \
                   "fewer tasks are served first."),                                                         \
        FIELD((first) + 1, UINT, claim_ask, max, "max", .min = 1, .max = QUEUE_CLAIM_MAX, .initial = 1,      \
              .about = "Maximum number of tasks to claim."),                                                 \
        FIELD((first) + 2, DURATION, claim_ask, wait_ms, "wait", .max = 600000,                              \
              .about = "How long to wait for the first task. With 0, the response is immediate."),           \
        FIELD((first) + 3, DURATION, claim_ask, ttl_ms, "ttl", .min = LEASE_TTL_MIN_MS,                      \
              .max = LEASE_TTL_MAX_MS,                                                                       \
              .about =                                                                                       \
                  "TTL of the lease that is created for this claim. The default is the queue's `lease` "     \
                  "setting. It cannot be combined with `lease`."),                                           \
        FIELD((first) + 4, LEASE, claim_ask, lease, "lease",                                                 \
              .about = "Existing lease to attach the claimed tasks to.")

static const char *const order_choices[] = {"fair", "strict", NULL};
#define ORDER_FIELD(number)                                                                                  \
    FIELD(number, CHOICE, claim_ask, order, "order", .choices = order_choices, .initial = CLAIM_FAIR,        \
          .level = 7,                                                                                        \
          .about =                                                                                           \
              "Which of `queues` supplies the tasks if several can. With `fair`, they take turns. With "     \
              "`strict`, it is the first one in the list.")

static const struct field ask_fields[] = {
    ASK_FIELDS(1),
    FIELD(6, TEXTS, claim_ask, queues, "queues", .min = 1, .max = QUEUE_ANY_MAX, .level = 7,
          .about = "Queues to claim from instead of this one, as in `queue.claim_any`. It requires the `use` "
                   "permission on each, and cannot be combined with `wait`."),
    ORDER_FIELD(7),
};
static const struct record claim_ask_record = RECORD("claim_ask", claim_ask, ask_fields);
static const struct field claim_fields[] = {QUEUE_FIELD(claim_ask), ASK_FIELDS(2)};
const struct record queue_claim_record = RECORD("queue_claim", claim_ask, claim_fields);
static const struct field any_fields[] = {
    FIELD(1, TEXTS, claim_ask, queues, "queues", .flags = FIELD_REQUIRED, .min = 1, .max = QUEUE_ANY_MAX,
          .about = "Names of the queues to claim from."),
    ORDER_FIELD(2),
    ASK_FIELDS(3),
};
const struct record queue_claim_any_record = RECORD("queue_claim_any", claim_ask, any_fields);

#define ITEM_FIELDS                                                                                          \
    FIELD(1, TEXT, queue_next_item, id, "id", .flags = FIELD_REQUIRED, .min = 1, .max = 20,                  \
          .about = "ID of the task."),                                                                       \
        FIELD(2, UINT, queue_next_item, token, "token", .flags = FIELD_REQUIRED, .min = 1,                   \
              .about = "Fencing token from the claim.")
static const struct field done_fields[] = {
    ITEM_FIELDS,
    FIELD(3, JSON, queue_next_item, result, "result", .max = QUEUE_RESULT_MAX,
          .about = "Result of the task, which is kept as long as the task."),
    FIELD(4, BOOL, queue_next_item, result_truncated, "result_truncated", .needs = "result",
          .level = QUEUE_RESULTS_LEVEL,
          .about = "Set this if `result` is only a part of the real result, so that its readers can tell."),
};
static const struct record done_record = RECORD("queue_next_done", queue_next_item, done_fields);
static const struct field failed_fields[] = {
    ITEM_FIELDS,
    FIELD(3, TEXT, queue_next_item, error, "error", .flags = FIELD_LINES, QUEUE_ERROR_SIZE,
          .about = "Human-readable description of the failure, such as a traceback."),
    FIELD(4, BOOL, queue_next_item, permanent, "permanent",
          .about = "Make the task dead immediately instead of retrying it."),
    FIELD(5, DURATION, queue_next_item, retry_after_ms, "retry_after", .max = QUEUE_DURATION_MAX_MS,
          .flags = FIELD_DEFAULTED,
          .about = "Delay before the next attempt, which replaces the queue's backoff."),
    FIELD(6, BOOL, queue_next_item, explicit_retry_after, "explicit_retry_after", .level = 11,
          .flags = FIELD_HIDDEN | FIELD_DROPPABLE | FIELD_DEFAULTED),
};
static const struct record failed_record = RECORD("queue_next_failed", queue_next_item, failed_fields);

static const struct field next_fields[] = {
    QUEUE_FIELD(queue_next_args),
    FIELD(2, LIST, queue_next_args, done, "done", .max = QUEUE_CLAIM_MAX, .record = &done_record,
          .about = "Tasks to complete."),
    FIELD(3, LIST, queue_next_args, failed, "failed", .max = QUEUE_CLAIM_MAX, .record = &failed_record,
          .about = "Tasks whose attempts have failed."),
    FIELD(4, RECORD, queue_next_args, claim, "claim", .record = &claim_ask_record,
          .about = "Claim to make after the tasks are finished. If omitted, no tasks are claimed. If its "
                   "lease has already ended, the request fails with 410 and records no results, so repeat "
                   "the request without this field."),
};
const struct record queue_next_record = RECORD("queue_next", queue_next_args, next_fields);

static const struct field unclaim_fields[] = {
    QUEUE_FIELD(queue_unclaim_args),
    FIELD(2, UINT, queue_unclaim_args, token, "token", .about = "Fencing token of the claim to roll back."),
    FIELD(3, LEASE, queue_unclaim_args, lease, "lease",
          .about = "Lease that the claimed tasks are attached to."),
    FIELD(4, UINT, queue_unclaim_args, request, "request", .flags = FIELD_HIDDEN, .level = 2),
};
const struct record queue_unclaim_record = RECORD("queue_unclaim", queue_unclaim_args, unclaim_fields);

static const struct field input_fields[] = {
    FIELD(1, TEXT, task_input, id, "id", .about = "ID of the dependency."),
    FIELD(2, CHOICE, task_input, state, "state", .choices = task_state_choices,
          .about = "State of the dependency, or null if it has been deleted."),
    FIELD(3, JSON, task_input, result, "result",
          .about = "Result of the dependency. It is null if there is none, or if it is omitted."),
    FIELD(4, BOOL, task_input, result_omitted, "result_omitted", .level = QUEUE_RESULTS_LEVEL,
          .about = "Whether the response had no space for the result. Read it with `queue.get_task`."),
    FIELD(5, BOOL, task_input, result_truncated, "result_truncated", .level = QUEUE_RESULTS_LEVEL,
          .about = "Whether the dependency's worker stored only a part of its result."),
    FIELD(6, TEXT, task_input, queue, "queue", .flags = FIELD_NULL, .level = QUEUE_RESULTS_LEVEL,
          .about = "Queue of the dependency, if its result is omitted."),
};
static const struct record input_record = RECORD("task_input", task_input, input_fields);

static const struct field task_fields[] = {
    FIELD(1, TEXT, claimed_task, id, "id", .about = "ID of the task."),
    FIELD(2, UINT, claimed_task, token, "token",
          .about = "Fencing token of this attempt. Every request about this claim must include it."),
    FIELD(3, JSON, claimed_task, content.payload, "payload",
          .about = "Payload of the task, as it was enqueued."),
    FIELD(4, UINT, claimed_task, attempts, "attempt", .about = "Number of this attempt, starting at 1."),
    FIELD(5, UINT, claimed_task, attempts, "attempts",
          .about = "Number of times the task has been claimed, including this claim."),
    FIELD(6, UINT, claimed_task, failures, "failures",
          .about = "Number of attempts that a worker reported as failed."),
    FIELD(7, UINT, claimed_task, losses, "losses",
          .about = "Number of attempts that ended because the lease expired or the task timed out."),
    FIELD(8, UINT, claimed_task, priority, "priority",
          .about = "Priority of the task; 0 is the most urgent."),
    FIELD(9, TEXT, claimed_task, key, "key", .flags = FIELD_NULL, .about = "Deduplication key of the task."),
    FIELD(10, TEXT, claimed_task, group, "group", .flags = FIELD_NULL,
          .about = "Task group that the task belongs to."),
    FIELD(11, LEASE, claimed_task, lease, "lease", .about = "Lease that the claim is attached to."),
    FIELD(12, REMAINING, claimed_task, expires, "expires_in_ms",
          .about = "Milliseconds until the claim expires unless it is renewed, counted from when the request "
                   "was sent."),
    FIELD(13, TIME, claimed_task, enqueued_ms, "enqueued_at",
          .about = "Time at which the task was enqueued."),
    FIELD(14, UINT, claimed_task, timeout_ms, "timeout_ms",
          .about = "Maximum duration of this attempt in milliseconds, even if the lease is renewed, or 0 for "
                   "no limit."),
    FIELD(15, TIME, claimed_task, deadline_ms, "deadline",
          .about =
              "Time at which the task becomes dead if it has not finished, or null if it has no deadline."),
    FIELD(16, JSON, claimed_task, progress, "progress",
          .about = "Progress that an earlier attempt reported."),
    FIELD(17, TEXT, claimed_task, origin, "origin", .flags = FIELD_NULL,
          .about = "Source of the task: QUEUE/ID for a dead-letter copy, or @NAME for a schedule. It is null "
                   "for other tasks."),
    FIELD(18, LIST, claimed_task, inputs, "inputs", .record = &input_record,
          .about = "The tasks that this task depends on, with their results."),
    FIELD(19, TEXT, claimed_task, error, "error", .flags = FIELD_NULL, .level = 5,
          .about = "Error reported by the previous attempt. A dead-letter copy starts with the error of the "
                   "original task."),
    FIELD(20, CHOICE, claimed_task, dead_reason, "dead_reason", .choices = dead_reason_choices, .level = 5,
          .about = "For a dead-letter copy, why the original task died. It is null for other tasks."),
    FIELD(21, JSON, claimed_task, content.headers, "headers", .flags = FIELD_STRING_MAP, .level = 6,
          .about = "Headers of the task. The field is omitted if there are none."),
    FIELD(22, TEXT, claimed_task, queue, "queue", .flags = FIELD_NULL, .level = 7,
          .about = "Queue of the task."),
    TASK_CONTENT_FIELDS(claimed_task, content) /* 50 to 59 */
    FIELD(23, UINT, claimed_task, ends_in_ms, "ends_in_ms", .flags = FIELD_NULL, .level = FORMER_LEVEL,
          .about = "Milliseconds from the claim until `timeout` or `deadline` ends it, or null if the task "
                   "has neither. Stop the work before then."),
    TASK_NOMINAL_FIELD(24, claimed_task),
};
static const struct record task_record = RECORD("claimed_task", claimed_task, task_fields);

#define CLAIM_FIELDS(first)                                                                                  \
    FIELD((first), NAME, claimed, queue, "queue", .about = "Queue of the claimed tasks."),                   \
        FIELD((first) + 1, UINT, claimed, token, "token", .flags = FIELD_NULL,                               \
              .about = "Fencing token of all the claimed tasks, or null if no task was claimed."),           \
        FIELD((first) + 2, LEASE, claimed, lease, "lease", .about = "Lease that the claim is attached to."), \
        FIELD((first) + 3, REMAINING, claimed, expires, "expires_in_ms", .flags = FIELD_NULL,                \
              .about = "Milliseconds until the claim expires unless it is renewed, counted from when the "   \
                       "request was sent."),                                                                 \
        FIELD((first) + 4, LIST, claimed, tasks, "tasks", .record = &task_record,                            \
              .about = "The claimed tasks. The list is empty if no task was available.")
static const struct field claimed_fields[] = {CLAIM_FIELDS(1)};
const struct record queue_claimed_record = RECORD("queue_claimed", claimed, claimed_fields);
static const struct field next_result_fields[] = {
    FIELD(1, LIST, claimed, finished, "finished", .record = &finished_record,
          .about = "The outcome for each task in `done` and then in `failed`, in the order of the request."),
    CLAIM_FIELDS(2),
};
const struct record queue_next_result_record = RECORD("queue_next_result", claimed, next_result_fields);
