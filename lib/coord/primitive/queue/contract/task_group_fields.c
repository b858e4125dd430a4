#include "coord/primitive/queue/contract/task_group_fields.h"

#define GROUP_FIELD(structure)                                                                               \
    FIELD(2, NAME, structure, group, "group", .flags = FIELD_REQUIRED, .max = QUEUE_KEY_MAX,                 \
          .about = "Name of the task group.")
#define CONCURRENCY "Maximum number of claimed tasks of the group. 1 gives FIFO order, and 0 means no limit."
#define RATE "Maximum number of the group's tasks dispatched per the queue's `rate_per`. 0 means no limit."
#define INCOMPLETE                                                                                           \
    "Whether tasks may be missing from the counts, because the tasks from before an upgrade are still "      \
    "being indexed."

static const struct field get_fields[] = {QUEUE_FIELD(task_group_args), GROUP_FIELD(task_group_args)};
const struct record task_group_get_record = RECORD("task_group_get", task_group_args, get_fields);

static const struct field patch_fields[] = {
    QUEUE_FIELD(task_group_args),
    GROUP_FIELD(task_group_args),
    FIELD(3, CHOICE, task_group_args, paused, "paused", .choices = false_or_true,
          .about = "Pause or resume the dispatch of the group's tasks."),
    FIELD(4, UINT, task_group_args, concurrency, "concurrency", .flags = FIELD_DEFAULTED, .max = 1000000,
          .about = CONCURRENCY " Null restores the queue's `group_concurrency`."),
    FIELD(5, UINT, task_group_args, rate, "rate", .flags = FIELD_DEFAULTED, .max = 1000000,
          .about = RATE " Null restores the queue's `group_rate`."),
    FIELD(6, BOOL, task_group_args, default_concurrency, "default_concurrency",
          .flags = FIELD_HIDDEN | FIELD_DEFAULTED),
    FIELD(7, BOOL, task_group_args, default_rate, "default_rate", .flags = FIELD_HIDDEN | FIELD_DEFAULTED),
    FIELD_GIVEN(63, task_group_args),
};
const struct record task_group_patch_record = RECORD("task_group_patch", task_group_args, patch_fields);

static const struct field config_fields[] = {
    FIELD(1, UINT, task_group_config, concurrency, "concurrency", .about = CONCURRENCY),
    FIELD(2, UINT, task_group_config, rate, "rate", .about = RATE),
};
static const struct record config_record = RECORD("task_group_config", task_group_config, config_fields);

#define COUNT(position, state, text, phrase)                                                                 \
    FIELD(position, UINT, task_group_view, row.counts[state], text, .about = (phrase))
static const struct field view_fields[] = {
    FIELD(1, NAME, task_group_view, queue, "queue", .about = "Name of the queue."),
    FIELD(2, NAME, task_group_view, name, "group", .about = "Name of the task group."),
    COUNT(3, TASK_SCHEDULED, "scheduled",
          "Number of tasks that are waiting for their start time or for a retry."),
    COUNT(4, TASK_BLOCKED, "blocked", "Number of tasks that are waiting for their dependencies."),
    COUNT(5, TASK_READY, "ready",
          "Number of tasks that are waiting for a worker, for a limit or for the end of a pause."),
    COUNT(6, TASK_CLAIMED, "claimed", "Number of tasks that workers currently hold."),
    COUNT(7, TASK_DONE, "done", "Number of done tasks that are still retained."),
    COUNT(8, TASK_DEAD, "dead", "Number of dead tasks that are still retained."),
    COUNT(9, TASK_CANCELLED, "cancelled", "Number of cancelled tasks that are still retained."),
    COUNT(10, TASK_EXPIRED, "expired", "Number of expired tasks that are still retained."),
    FIELD(11, UINT, task_group_view, length, "length",
          .about = "Number of scheduled, blocked and ready tasks."),
    FIELD(12, BOOL, task_group_view, row.paused, "paused",
          .about = "Whether the group is paused, so that none of its tasks is dispatched."),
    FIELD(13, RECORD, task_group_view, config, "config", .record = &config_record,
          .about = "Limits that apply to the group: its own, or those of the queue."),
    FIELD(14, TEXTS, task_group_view, overrides, "overrides",
          .about = "Which of `concurrency` and `rate` were set for this group."),
    FIELD(15, BOOL, task_group_view, incomplete, "incomplete", .about = INCOMPLETE),
    FIELD(16, UINT, task_group_view, revision, "revision",
          .about = "Revision of the last change to the group's counts or settings."),
};
const struct record task_group_view_record = RECORD("task_group", task_group_view, view_fields);

static const struct field list_args_fields[] = {
    QUEUE_FIELD(task_group_list_args),
    PAGE_PREFIX(2),
    PAGE_LIMIT(3, "Maximum number of groups to return."),
    PAGE_CURSOR(4, 255),
    FIELD(5, BOOL, task_group_list_args, only_paused, "only_paused", .about = "List only the paused groups."),
};
const struct record task_group_list_args_record =
    RECORD("task_group_list_args", task_group_list_args, list_args_fields);

static const struct field list_fields[] = {
    PAGE_FIELDS("groups", task_group_view_record, "The task groups, ordered by name."),
    FIELD(4, BOOL, task_group_page, incomplete, "incomplete",
          .about = "Whether groups may be missing, because the tasks from before an upgrade are still being "
                   "indexed. Groups with settings are never missing."),
};
const struct record task_group_list_record = RECORD("task_groups", task_group_page, list_fields);

static const struct field cancel_fields[] = {
    QUEUE_FIELD(cancel_many_args),
    GROUP_FIELD(cancel_many_args),
    FIELD(3, TEXT, cancel_many_args, reason, "reason", .max = 255,
          .about = "Reason for the cancellation, which the workers and other clients can read."),
    FIELD(4, DURATION, cancel_many_args, grace_ms, "grace", .max = QUEUE_DURATION_MAX_MS,
          .initial = QUEUE_GRACE_MS,
          .about = "How long the worker of a claimed task has to stop before it loses the claim."),
    FIELD(5, UINT, cancel_many_args, limit, "limit", .min = 1, .max = QUEUE_MANY_MAX,
          .initial = QUEUE_MANY_MAX, .about = "Maximum number of tasks to process in this request."),
    FIELD(6, TEXT, cancel_many_args, cursor, "cursor", .max = 20,
          .about = "Cursor from the previous response, to continue where that request stopped."),
    FIELD(7, BOOL, cancel_many_args, dry_run, "dry_run",
          .about = "Count the selected tasks without cancelling them."),
    ASSUME_DEAD_FIELD(8, cancel_many_args,
                      "Whether the group's workers and former workers have stopped, so that there is no "
                      "`grace` and no task waits for them (default: false)."),
};
const struct record queue_cancel_many_record = RECORD("queue_cancel_many", cancel_many_args, cancel_fields);

static const struct field cancelled_fields[] = {
    FIELD(1, NAME, cancel_many_result, queue, "queue", .about = "Name of the queue."),
    FIELD(2, UINT, cancel_many_result, cancelled, "cancelled",
          .about = "Number of tasks that were cancelled immediately."),
    FIELD(3, UINT, cancel_many_result, requested, "requested",
          .about = "Number of claimed tasks whose workers were asked to stop."),
    FIELD(4, BOOL, cancel_many_result, more, "more",
          .about = "Whether tasks remain to be inspected. If so, repeat the request with `cursor`."),
    FIELD(5, TEXT, cancel_many_result, cursor, "cursor", .flags = FIELD_NULL,
          .about = "Cursor for the next request, or null if all tasks have been processed."),
};
const struct record queue_cancelled_many_record =
    RECORD("queue_cancelled_many", cancel_many_result, cancelled_fields);
