#include "coord/primitive/queue/contract/worker_view_fields.h"

static const char *const state_choices[] = {"waiting", "working", "gone", NULL};

static const struct field worker_args_fields[] = {
    QUEUE_FIELD(worker_list_args),
    PAGE_PREFIX(2),
    PAGE_LIMIT(3, "Maximum number of items to return."),
    PAGE_CURSOR(4, 255),
    FIELD(5, CHOICE, worker_list_args, state, "state", .choices = state_choices, .level = 10,
          .about = "Lists only the workers in this state."),
};
const struct record worker_list_args_record =
    RECORD("worker_list_args", worker_list_args, worker_args_fields);

static const struct field worker_fields[] = {
    FIELD(1, TEXT, worker_view, worker, "worker", .about = "Name that the worker gave in its claims."),
    FIELD(2, UINT, worker_view, row.claimed, "claimed",
          .about = "Number of tasks that the worker currently holds."),
    FIELD(3, UINT, worker_view, row.attempts, "attempts",
          .about = "Number of times a task was dispatched to the worker."),
    FIELD(4, UINT, worker_view, row.done, "done", .about = "Number of tasks that were completed."),
    FIELD(5, UINT, worker_view, row.failed, "failed", .about = "Number of attempts that failed."),
    FIELD(6, UINT, worker_view, row.lost, "lost",
          .about = "Number of attempts that ended because the lease expired or the task timed out."),
    FIELD(7, UINT, worker_view, row.released, "released", .about = "Number of attempts that were released."),
    FIELD(8, UINT, worker_view, row.run_ms, "run_ms",
          .about = "Total duration in milliseconds of the worker's attempts that have ended."),
    FIELD(9, TIME, worker_view, row.last_ms, "last",
          .about = "Time at which the worker last claimed a task or ended an attempt."),
    FIELD(10, CHOICE, worker_view, state, "state", .choices = state_choices, .level = 10,
          .about =
              "A worker is `working` while it holds a task, or is busy in another queue that it serves with "
              "`queue.claim_any`. It is `waiting` while its claim waits, and for 10 seconds after it has "
              "finished a task or received an empty response. Otherwise it is `gone`."),
    FIELD(11, TIME, worker_view, since_ms, "since", .level = 10,
          .about =
              "Time at which the worker claimed the oldest task that it holds, began to wait, or was last "
              "seen. For a worker that is busy in another queue, it is the worker's `last` in that queue."),
};
static const struct record worker_record = RECORD("queue_worker", worker_view, worker_fields);
static const struct field workers_fields[] = {
    PAGE_FIELDS("workers", worker_record, "The items, ordered by name.")};
const struct record worker_list_record = RECORD("queue_workers", page, workers_fields);
