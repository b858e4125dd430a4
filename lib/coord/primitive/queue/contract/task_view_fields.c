#include "coord/primitive/queue/contract/task_view_fields.h"

static const struct field group_fields[] = {
    FIELD(1, TEXT, error_group, error, "error", .about = "Error that the tasks have in common."),
    FIELD(2, UINT, error_group, count, "count", .about = "Number of tasks of this page with the error."),
    FIELD(3, TEXT, error_group, id, "id", .about = "ID of the example in `tasks`."),
};
const struct record error_group_record = RECORD("task_error_group", error_group, group_fields);

static const struct field attempt_fields[] = {
    FIELD(1, UINT, attempt, attempt, "attempt", .about = "Number of the attempt, starting at 1."),
    FIELD(2, TEXT, attempt, worker, "worker", .about = "Name of the worker that made the attempt."),
    FIELD(3, UINT, attempt, token, "token", .about = "Fencing token of the attempt."),
    FIELD(4, TIME, attempt, since_ms, "since", .about = "Time at which the attempt started."),
    FIELD(5, TIME, attempt, ended_ms, "ended", .about = "Time at which the attempt ended."),
    FIELD(6, CHOICE, attempt, end, "end", .choices = attempt_end_choices, .about = "How the attempt ended."),
    FIELD(7, TEXT, attempt, error, "error", .flags = FIELD_NULL, .about = "Error that the worker reported."),
};
static const struct record attempt_record = RECORD("queue_attempt", attempt, attempt_fields);

/* The fields that a task also has in a list. */
#define ITEM_FIELDS                                                                                          \
    FIELD(1, TEXT, task_view, id, "id", .about = "ID of the task."),                                         \
        FIELD(2, NAME, task_view, task.queue, "queue", .about = "Name of the queue."),                       \
        FIELD(3, CHOICE, task_view, task.state, "state", .choices = task_state_choices,                      \
              .about = "Current state of the task."),                                                        \
        FIELD(4, JSON, task_view, content.payload, "payload",                                                \
              .about = "Payload of the task, as it was enqueued."),                                          \
        FIELD(5, UINT, task_view, task.priority, "priority",                                                 \
              .about = "Priority of the task; 0 is the most urgent."),                                       \
        FIELD(6, TEXT, task_view, task.key, "key", .flags = FIELD_NULL,                                      \
              .about = "Deduplication key of the task."),                                                    \
        FIELD(7, TEXT, task_view, task.group, "group", .flags = FIELD_NULL,                                  \
              .about = "Task group that the task belongs to."),                                              \
        FIELD(8, UINT, task_view, task.attempts, "attempts",                                                 \
              .about = "Number of times the task has been claimed."),                                        \
        FIELD(9, UINT, task_view, task.failures, "failures",                                                 \
              .about = "Number of attempts that a worker reported as failed."),                              \
        FIELD(10, UINT, task_view, task.losses, "losses",                                                    \
              .about = "Number of attempts that ended because the lease expired or the task timed out."),    \
        FIELD(11, UINT, task_view, task.releases, "releases",                                                \
              .about = "Number of attempts that ended without counting against the task's retry budget."),   \
        FIELD(12, TEXT, task_view, task.worker, "worker", .flags = FIELD_NULL,                               \
              .about = "Name of the worker that holds the task or held it last."),                           \
        FIELD(13, TEXT, task_view, task.error, "error", .flags = FIELD_NULL,                                 \
              .about =                                                                                       \
                  "Error reported by the most recent attempt. A dead-letter copy starts with the error of "  \
                  "the original task."),                                                                     \
        FIELD(14, CHOICE, task_view, task.dead_reason, "dead_reason", .choices = dead_reason_choices,        \
              .about =                                                                                       \
                  "Why the task is dead. For a dead-letter copy that has not died itself, why the original " \
                  "task died."),                                                                             \
        FIELD(15, BOOL, task_view, cancel_requested, "cancel_requested",                                     \
              .about = "Whether a client has asked to cancel the task, so that its worker should stop."),    \
        FIELD(16, TEXT, task_view, task.cancel_reason, "cancel_reason", .flags = FIELD_NULL,                 \
              .about = "Reason for the cancellation."),                                                      \
        FIELD(17, TIME, task_view, task.enqueued_ms, "enqueued_at",                                          \
              .about = "Time at which the task was enqueued."),                                              \
        FIELD(18, TIME, task_view, task.since_ms, "since",                                                   \
              .about = "Time at which the task entered its current state."),                                 \
        FIELD(19, TIME, task_view, not_before, "not_before", .flags = FIELD_WALL_TIME,                       \
              .about = "Time at which a scheduled task becomes ready."),                                     \
        FIELD(20, UINT, task_view, token, "token", .flags = FIELD_NULL,                                      \
              .about = "Fencing token of the current claim, or null if the task is not claimed.")

static const struct field task_fields[] = {
    ITEM_FIELDS,
    FIELD(21, LEASE, task_view, lease, "lease", .about = "Lease that the current claim is attached to."),
    FIELD(22, REMAINING, task_view, expires_in_ms, "expires_in_ms", .flags = FIELD_NULL,
          .about = "Milliseconds until the current claim expires unless it is renewed."),
    FIELD(23, JSON, task_view, result, "result",
          .about = "Result that the worker reported when it completed the task."),
    FIELD(24, JSON, task_view, task.progress, "progress",
          .about = "Progress that a worker reported most recently."),
    FIELD(25, UINT, task_view, max_attempts, "max_attempts",
          .about = "Number of failed or lost attempts after which the task is dead."),
    FIELD(26, UINT, task_view, max_losses, "max_losses",
          .about = "Number of lost attempts after which the task is dead."),
    FIELD(27, TEXTS, task_view, after, "after", .about = "IDs of the tasks that this task depends on."),
    FIELD(28, UINT, task_view, task.needs, "needs",
          .about = "Number of dependencies that this task is still waiting for."),
    FIELD(29, CHOICE, task_view, task.on_dep_fail, "on_dep_fail", .choices = dep_fail_choices,
          .about = "What happens to this task if a dependency is dead, cancelled or expired."),
    FIELD(30, UINT, task_view, task.dependants, "dependants",
          .about = "Number of unfinished or dead tasks that depend on this task."),
    FIELD(31, TEXT, task_view, origin, "origin", .flags = FIELD_NULL,
          .about = "Source of the task: QUEUE/ID for a dead-letter copy, or @NAME for a schedule. It is null "
                   "for other tasks."),
    FIELD(32, TIME, task_view, task.expires_ms, "expires",
          .about = "Time at which the task expires if it has never been claimed."),
    FIELD(33, TIME, task_view, task.deadline_ms, "deadline",
          .about = "Time at which the task becomes dead if it has not finished."),
    FIELD(34, UINT, task_view, task.timeout_ms, "timeout_ms",
          .about = "Maximum duration of one attempt in milliseconds, or 0 for no limit."),
    FIELD(35, LIST, task_view, task.history, "history", .record = &attempt_record,
          .about = "The last 8 attempts that have ended, newest first. A dead-letter copy starts with the "
                   "history of the original task."),
    FIELD(36, UINT, task_view, revision, "revision", .about = "Revision of the state that was read."),
    FIELD(37, TEXT, task_view, by, "by", .flags = FIELD_NULL, .level = 3,
          .about =
              "Identity that holds the claim, or null if the task is not claimed or access control was off."),
    FIELD(38, JSON, task_view, content.headers, "headers", .flags = FIELD_STRING_MAP, .level = 6,
          .about = "Headers of the task. The field is omitted if there are none."),
    TASK_CONTENT_FIELDS(task_view, content) /* 50 to 59 */
    NEXT_GRANT_FIELD(39, task_view, task.former_wait),
    FIELD(45, BOOL, task_view, result_truncated, "result_truncated", .level = QUEUE_RESULTS_LEVEL,
          .about = "Whether the worker stored only a part of its result."),
    TASK_NOMINAL_FIELD(47, task_view),
};
const struct record task_view_record = RECORD("task", task_view, task_fields);

static const struct field get_fields[] = {
    QUEUE_FIELD(task_get_args),
    FIELD(2, NAME, task_get_args, id, "id", .flags = FIELD_REQUIRED, .max = 20, .about = "ID of the task."),
    FIELD(
        3, DURATION, task_get_args, wait_ms, "wait", .max = 10ull * 60 * 1000,
        .about =
            "How long to wait for the task to finish. If it has not finished by then, the response is 304."),
};
const struct record task_get_record = RECORD("task_get", task_get_args, get_fields);

static const char *const order_choices[] = {"oldest", "newest", NULL};

static const struct field list_args_fields[] = {
    QUEUE_FIELD(task_list_args),
    FIELD(2, CHOICE, task_list_args, state, "state", .choices = task_state_choices,
          .about = "List only the tasks in this state."),
    FIELD(3, TEXT, task_list_args, group, "group", .max = QUEUE_KEY_MAX,
          .about = "List only the tasks of this task group."),
    FIELD(4, TEXT, task_list_args, key, "key", .max = QUEUE_KEY_MAX,
          .about = "List only the tasks with this deduplication key."),
    FIELD(5, BOOL, task_list_args, payload, "payload",
          .about = "Include the payload and the headers of each task."),
    PAGE_LIMIT(6, "Maximum number of tasks to return. A page has fewer if the tasks are large."),
    PAGE_CURSOR(7, 60),
    FIELD(8, CHOICE, task_list_args, order, "order", .level = 5, .choices = order_choices,
          .initial = ORDER_OLDEST,
          .about =
              "With `newest`, the tasks that entered their current state most recently come first, across "
              "all listed states. A task that changes state between two pages may then be missed."),
    FIELD(9, TEXT, task_list_args, search, "search", .level = 6, .max = QUEUE_SEARCH_MAX,
          .about = "List only the tasks whose error, worker, key, group or JSON payload contains this "
                   "string, ignoring ASCII case."),
    FIELD(10, TEXT, task_list_args, error, "error", .level = 6, .flags = FIELD_LINES, QUEUE_ERROR_SIZE,
          .about = "List only the tasks with exactly this error."),
    FIELD(11, BOOL, task_list_args, by_error, "by_error", .level = 6,
          .about = "Count the selected tasks by error in `errors`, and list only one example of each error "
                   "in `tasks`."),
    FIELD(12, TIME, task_list_args, enqueued_after_ms, "enqueued_after", .flags = FIELD_WALL_TIME,
          .level = QUEUE_GROUPS_LEVEL,
          .about = "List only the tasks whose `enqueued_at` is this time or later."),
    FIELD(13, TIME, task_list_args, enqueued_before_ms, "enqueued_before", .flags = FIELD_WALL_TIME, .min = 1,
          .level = QUEUE_GROUPS_LEVEL,
          .about = "List only the tasks whose `enqueued_at` is before this time."),
};
const struct record task_list_args_record = RECORD("task_list_args", task_list_args, list_args_fields);

static const struct field item_fields[] = {
    ITEM_FIELDS,
    FIELD(21, JSON, task_view, content.headers, "headers", .flags = FIELD_STRING_MAP, .level = 6,
          .about = "Headers of the task, if it has any and `payload` was requested."),
    FIELD(30, JSON, task_view, task.progress, "progress", .level = QUEUE_GROUPS_LEVEL,
          .about = "Progress that a worker reported most recently."),
    TASK_CONTENT_FIELDS(task_view, content) /* 50 to 59 */
};
static const struct record item_record = RECORD("task_item", task_view, item_fields);

static const struct field page_fields[] = {
    PAGE_FIELDS("tasks", item_record,
                "The tasks, ordered within the page by state and then by when they entered it, unless "
                "`order` is `newest`. Payloads are "
                "null unless requested."),
    FIELD(4, LIST, task_page, errors, "errors", .flags = FIELD_ON_REQUEST, .level = 6,
          .record = &error_group_record,
          .about = "With `by_error`, the errors of this page, most frequent first. Add up the pages to get "
                   "totals. The field is omitted if there are none."),
};
const struct record task_list_record = RECORD("tasks", task_page, page_fields);
