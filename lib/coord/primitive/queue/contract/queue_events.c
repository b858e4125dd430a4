#include "coord/primitive/queue/contract/queue_events.h"

enum { IN_PATH = 2 /* The number of fields that are not stored. */ };
static const struct field task_fields[] = {
    FIELD(1, TEXT, task_event, id, "id", .about = "ID of the task."),
    FIELD(2, TEXT, task_event, queue, "queue", .about = "Name of the queue."),
    FIELD(3, CHOICE, task_event, state, "state", .choices = task_state_choices,
          .about = "State of the task after the event."),
    FIELD(4, TEXT, task_event, group, "group", .flags = FIELD_NULL,
          .about = "Task group that the task belongs to."),
    FIELD(5, TEXT, task_event, key, "key", .flags = FIELD_NULL, .about = "Deduplication key of the task."),
    FIELD(6, TEXT, task_event, worker, "worker", .flags = FIELD_NULL,
          .about = "Name of the worker that holds the task, or whose attempt has just ended."),
    FIELD(7, UINT, task_event, token, "token", .flags = FIELD_NULL,
          .about = "Fencing token of that worker's claim."),
    FIELD(8, CHOICE, task_event, outcome, "outcome", .choices = attempt_end_choices,
          .about = "How the attempt ended, or null if this event did not end an attempt."),
    FIELD(9, UINT, task_event, wait_ms, "wait_ms",
          .about = "For a `claimed` event, how many milliseconds the task was ready before the claim."),
    FIELD(10, UINT, task_event, run_ms, "run_ms",
          .about = "Duration in milliseconds of the attempt that has ended."),
    FIELD(11, UINT, task_event, attempts, "attempts", .about = "Number of times the task has been claimed."),
    FIELD(12, UINT, task_event, failures, "failures",
          .about = "Number of attempts that a worker reported as failed."),
    FIELD(13, UINT, task_event, losses, "losses",
          .about = "Number of attempts that ended because the lease expired or the task timed out."),
    FIELD(14, UINT, task_event, releases, "releases",
          .about = "Number of attempts that ended without counting against the task's retry budget."),
    FIELD(15, CHOICE, task_event, dead_reason, "dead_reason", .choices = dead_reason_choices,
          .about = "Why the task is dead."),
    FIELD(16, TEXT, task_event, reason, "reason", .flags = FIELD_NULL,
          .about = "Reason for the cancellation."),
    FIELD(17, TEXT, task_event, error, "error", .flags = FIELD_NULL,
          .about = "Error reported by the attempt that has ended."),
    FIELD(18, TIME, task_event, not_before, "not_before", .flags = FIELD_WALL_TIME,
          .about = "Time at which a scheduled task becomes ready."),
    FIELD(19, JSON, task_event, progress, "progress",
          .about = "For a `progress` event, the progress that the worker reported."),
};
static const struct record task_record = RECORD("queue_task_event", task_event, task_fields);
static const struct record task_kept_record = {"queue_task_event_row", sizeof(struct task_event),
                                               task_fields + IN_PATH,
                                               sizeof task_fields / sizeof *task_fields - IN_PATH};

static const struct field set_fields[] = {
    FIELD(1, BOOL, queue_set_event, paused, "paused",
          .about = "Whether the queue is paused, so that it dispatches no tasks."),
    FIELD(2, BOOL, queue_set_event, draining, "draining",
          .about = "Whether the queue is draining, so that it rejects new tasks."),
};
static const struct record set_record = RECORD("queue_event", queue_set_event, set_fields);

static const struct field group_fields[] = {
    FIELD(1, TEXT, task_group_event, queue, "queue", .about = "Name of the queue."),
    FIELD(2, TEXT, task_group_event, group, "group", .about = "Name of the task group."),
    FIELD(3, BOOL, task_group_event, paused, "paused", .about = "Whether the task group is paused."),
    FIELD(4, UINT, task_group_event, concurrency, "concurrency",
          .about = "Concurrency that applies to the task group, or 0 for no limit."),
    FIELD(5, UINT, task_group_event, rate, "rate",
          .about = "Rate that applies to the task group, or 0 for no limit."),
};
static const struct record group_record = RECORD("task_group_event", task_group_event, group_fields);

#define OF_TASK(kind, name)                                                                                  \
    {                                                                                                        \
        kind, name, &task_kept_record, &task_record                                                          \
    }
const struct event_kind queue_events[QUEUE_EVENTS] = {
    OF_TASK(QUEUE_TASK_SCHEDULED, "scheduled"),
    OF_TASK(QUEUE_TASK_BLOCKED, "blocked"),
    OF_TASK(QUEUE_TASK_READY, "ready"),
    OF_TASK(QUEUE_TASK_CLAIMED, "claimed"),
    OF_TASK(QUEUE_TASK_DONE, "done"),
    OF_TASK(QUEUE_TASK_DEAD, "dead"),
    OF_TASK(QUEUE_TASK_CANCELLED, "cancelled"),
    OF_TASK(QUEUE_TASK_EXPIRED, "expired"),
    OF_TASK(QUEUE_TASK_PROGRESS, "progress"),
    OF_TASK(QUEUE_TASK_CANCEL_REQUESTED, "cancel_requested"),
    OF_TASK(QUEUE_TASK_FORGOTTEN, "forgotten"),
    {QUEUE_SET, "set", &set_record, NULL},
    {QUEUE_REMOVED, "removed", &set_record, NULL},
    OF_TASK(QUEUE_TASK_REPLACED, "replaced"),
    {QUEUE_GROUP_CHANGED, "group_changed", &group_record, NULL},
};
