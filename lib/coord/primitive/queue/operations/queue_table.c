/* Task queues: the table of operations, codes 140 to 169. */
#include "coord/primitive/queue/queue.h"

#include "coord/primitive/queue/contract/queue_bulk_fields.h"
#include "coord/primitive/queue/contract/queue_claim_fields.h"
#include "coord/primitive/queue/contract/queue_enqueue_fields.h"
#include "coord/primitive/queue/contract/queue_finish_fields.h"
#include "coord/primitive/queue/contract/queue_settings.h"
#include "coord/primitive/queue/contract/task_view_fields.h"
#include "coord/primitive/queue/contract/worker_view_fields.h"
#include "coord/primitive/queue/operations/queue_cancel_many.h"
#include "coord/primitive/queue/operations/queue_check.h"
#include "coord/primitive/queue/operations/queue_claim.h"
#include "coord/primitive/queue/operations/queue_config.h"
#include "coord/primitive/queue/operations/queue_deletion.h"
#include "coord/primitive/queue/operations/queue_enqueue.h"
#include "coord/primitive/queue/operations/queue_finish.h"
#include "coord/primitive/queue/operations/queue_footprint.h"
#include "coord/primitive/queue/operations/queue_group.h"
#include "coord/primitive/queue/operations/queue_hooks.h"
#include "coord/primitive/queue/operations/queue_operator.h"
#include "coord/primitive/queue/operations/queue_view.h"
#include "coord/primitive/queue/operations/queue_view_task.h"
#include "coord/primitive/queue/operations/queue_view_worker.h"
#include "coord/primitive/queue/operations/queue_work.h"
#include "coord/primitive/queue/operations/task_indexing.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_turns.h"
#include "coord/primitive/queue/rows/queue_waiter_row.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/transitions/queue_event.h"

/* Positions in the table of operations, up to the last row that other code refers to. */
enum { OP_PUT, OP_GET, OP_LIST, OP_DELETE, OP_ENQUEUE, OP_ENQUEUE_MANY, OP_CLAIM, OP_CLAIM_ANY };

static bool claim_starts_lease(const void *arguments)
{
    const struct claim_ask *args = arguments;
    return !args->lease;
}

static bool next_starts_lease(const void *arguments)
{
    const struct queue_next_args *args = arguments;
    return args->claim && !args->claim->lease;
}

static const struct tool enqueue_tool = {
    .arguments = "queue payload priority delay key",
    .description = "Adds a task to a queue, for any agent to claim. The queue is created on first use. "
                   "Returns the task's id, with which queue_get_task shows its result.",
};

static const struct tool claim_tool = {
    .arguments = "queue ttl=5m worker wait",
    .description =
        "Takes the next task of a queue, so that no other agent gets it. Finish it with queue_complete or "
        "queue_fail. Unless you call queue_extend within ttl, the task goes to another agent.",
    .with_grant =
        "Keep the task's id and token. Call queue_extend before then if you need longer. Finish "
        "with queue_complete, with queue_fail if the work failed, or with queue_release if you "
        "cannot start it now. The task's timeout_ms or deadline, if set, can end your claim sooner.",
    .without_grant =
        "No task is ready, or the queue does not exist; queue_list shows the names. Call again with wait "
        "(and a new idempotency_key, if you use one), or stop.",
};

static const struct tool extend_tool = {
    .arguments = "queue id token",
    .description = "Gives your claim on a task its full TTL again. Call it between the steps of long work. "
                   "If it fails with claim_lost, stop the work.",
    .with_grant =
        "If cancel_requested is true, stop and call queue_fail. Otherwise call queue_extend again "
        "before then, or finish the task. Extending does not move the task's timeout_ms or deadline.",
};

static const struct tool complete_tool = {
    .arguments = "queue id token result",
    .description = "Marks a task that you have claimed as done, and stores its result.",
};

static const struct tool fail_tool = {
    .arguments = "queue id token error permanent",
    .description = "Reports that you could not do a task that you have claimed. The queue retries it later, "
                   "unless permanent is true.",
};

static const struct tool release_tool = {
    .arguments = "queue id token delay",
    .description = "Returns a task that you have claimed to its queue without counting a failure, for "
                   "example because a lock that you need is held. Set delay to get other tasks first.",
};

static const struct tool list_tool = {
    .arguments = "prefix limit cursor",
    .description = "Lists queues with their task counts.",
};

static const struct tool get_task_tool = {
    .arguments = "queue id",
    .description = "Shows the state, payload, result and attempts of a task.",
};

static const struct tool get_tool = {
    .arguments = "queue",
    .description = "Shows how many tasks of a queue are ready, claimed, done and dead.",
};

static const struct tool get_group_tool = {
    .arguments = "queue group",
    .description = "Shows how many tasks of one task group are ready, claimed, done and dead, and whether "
                   "the group is paused.",
};

/* Claims must work when there is no more room: what is worked off is what makes room. */
static const struct operation operations[] = {
    [OP_PUT] =
        {.code = 140,
         .name = "queue.put",
         .may = MAY_MANAGE,
         .on = "/queues/{queue}",
         .method = "PUT",
         .path = "/v1/queues/{queue}",
         .kind = OPERATION_COMMAND,
         .flags = OPERATION_GROWS,
         .effect = EFFECT_NEUTRAL,
         .args = &queue_put_record,
         .result = &queue_view_record,
         .shown = &queue_view_record,
         .apply = queue_put,
         .about = "Creates a queue or replaces all of its settings.",
         .description =
             "Settings that the request omits are reset to their defaults; use `queue.patch` to change only "
             "some. Setting `dead_letter` requires the `use` permission on that queue. A dead-letter copy "
             "has the task's `payload`, `headers`, `priority`, `key`, `group` and errors. Dead copies are "
             "never forwarded. No copy is made if the dead-letter queue has reached `max_len`, or if the "
             "client that set `dead_letter` has lost its access. After two crashes, a task is delivered "
             "alone, and each lease gets only one such suspect at a time. It is normally dead after the "
             "third crash, or after about six if the cause is unclear. If workers crash on many different "
             "tasks, the crashes do not count toward `max_losses`. With the defaults, tasks normally survive "
             "an hour of that, and die after about 8 hours. A healthy task can still die if it allows no "
             "retry, keeps exceeding its `timeout`, shares a lease with a poison task, or is hit by an "
             "unrelated outage after two crashes.",
         .outcomes = "ok created senseless queue_not_empty precondition_failed"},
    [OP_GET] = {.code = 141,
                .name = "queue.get",
                .tool = &get_tool,
                .may = MAY_READ,
                .on = "/queues/{queue}",
                .method = "GET",
                .path = "/v1/queues/{queue}",
                .kind = OPERATION_QUERY,
                .args = &queue_get_record,
                .result = &queue_view_record,
                .apply = queue_get,
                .object = "/queues/{queue}*",
                .plain = "scheduled blocked ready claimed done dead",
                .about = "Returns a queue's task counts, statistics and settings.",
                .outcomes = "ok queue_not_found"},
    [OP_LIST] = {.code = 142,
                 .name = "queue.list",
                 .tool = &list_tool,
                 .may = MAY_LIST,
                 .on = "/queues/{prefix}*",
                 .method = "GET",
                 .path = "/v1/queues",
                 .kind = OPERATION_QUERY,
                 .page = "queues",
                 .args = &queue_list_args_record,
                 .result = &queue_list_record,
                 .apply = queue_list,
                 .object = "/queues/{prefix}*",
                 .about = "Lists queues by name prefix.",
                 .outcomes = "ok"},
    [OP_DELETE] = {.code = 143,
                   .name = "queue.delete",
                   .may = MAY_MANAGE,
                   .on = "/queues/{queue}",
                   .method = "DELETE",
                   .path = "/v1/queues/{queue}",
                   .kind = OPERATION_COMMAND,
                   .effect = EFFECT_NEUTRAL,
                   .args = &queue_delete_record,
                   .result = &queue_deleted_record,
                   .apply = queue_delete,
                   .touches = queue_touches_tasks,
                   .about = "Deletes a queue and its tasks.",
                   .description =
                       "The request fails if the queue has unfinished tasks, unless `force` is set, or if an "
                       "unfinished task of another queue depends on one of its tasks. A queue with more than "
                       "1,000 tasks or with dependencies is deleted in steps, which continue if the client "
                       "disconnects. Until the last step responds, the queue is paused and draining, and its "
                       "settings cannot be changed. A transaction cannot delete such a queue.",
                   .outcomes = "ok queue_not_found queue_not_empty delete_incomplete"},
    [OP_ENQUEUE] =
        {.code = 144,
         .name = "queue.enqueue",
         .tool = &enqueue_tool,
         .may = MAY_USE,
         .on = "/queues/{queue}",
         .method = "POST",
         .path = "/v1/queues/{queue}/tasks",
         .kind = OPERATION_COMMAND,
         .flags = OPERATION_GROWS | OPERATION_BATCHABLE | OPERATION_ADDS_TASKS,
         .effect = EFFECT_STARTS,
         .args = &queue_enqueue_record,
         .result = &queue_enqueued_record,
         .refusal = &queue_refused_record,
         .apply = queue_enqueue_one,
         .array = "queue.enqueue_many",
         .plain = "id",
         .about = "Adds a task to a queue, and creates the queue if necessary.",
         .description =
             "The response is 201 for a new task, and 200 if another task already holds the same `key`. If "
             "the body is a JSON array, up to 1,000 tasks are enqueued atomically. Task IDs are strings, and "
             "unique across all queues. A retry with the same idempotency key may have different `headers`, "
             "and the first ones stay. With `dedup=waiting`, the start of a key's second task cancels the "
             "retries of the first, so the second waits if it has no `group` and the first has dependents.",
         .outcomes =
             "created ok senseless queue_full queue_draining task_duplicate task_not_found storage_quota"},
    [OP_ENQUEUE_MANY] =
        {.code = 145,
         .name = "queue.enqueue_many",
         .may = MAY_USE,
         .on = "/queues/{queue}",
         .kind = OPERATION_COMMAND,
         .flags = OPERATION_GROWS | OPERATION_TXN | OPERATION_ADDS_TASKS,
         .effect = EFFECT_STARTS,
         .args = &queue_enqueue_many_record,
         .result = &queue_enqueued_many_record,
         .refusal = &queue_refused_record,
         .apply = queue_enqueue_many,
         .plain = "tasks: id",
         .about = "Adds several tasks to a queue atomically.",
         .description =
             "If one task is rejected, none is enqueued, and the error gives the position of that task.",
         .outcomes = "created ok senseless queue_full queue_draining task_duplicate task_not_found "
                     "budget_exceeded storage_quota"},
    [OP_CLAIM] =
        {.code = QUEUE_CLAIM_CODE,
         .name = "queue.claim",
         .tool = &claim_tool,
         .may = MAY_USE,
         .on = "/queues/{queue}",
         .method = "POST",
         .path = "/v1/queues/{queue}/claim",
         .kind = OPERATION_COMMAND,
         .flags = OPERATION_WAITS | OPERATION_STARTS_WORK,
         .effect = EFFECT_STARTS,
         .args = &queue_claim_record,
         .result = &queue_claimed_record,
         .apply = queue_claim,
         .starts_lease = claim_starts_lease,
         .touches = queue_claim_touches,
         .grant = &queue_grant_kind,
         .plain = "tasks: id token payload",
         .about = "Claims tasks for a worker, optionally waiting until one is available.",
         .description =
             "If no task is available, the response is 200 with an empty `tasks` list. The worker holds the "
             "tasks until it finishes them or their lease expires. Send an idempotency key, so that a retry "
             "after a lost response returns the same tasks. A response has at most 1 MiB of tasks. They "
             "share a lease, and revoking it returns them to their positions without using up an attempt. A "
             "task that never reached its worker returns in the same way, within 10 seconds. In plain text, "
             "the payload is `-` if it is empty, the string itself if it has no quotes, backslashes or line "
             "breaks, and JSON otherwise.",
         .outcomes = "ok senseless lease_not_found lease_full lease_over too_many_waiters "
                     "session_over queue_not_found"},
    [OP_CLAIM_ANY] =
        {.code = QUEUE_CLAIM_ANY_CODE,
         .name = "queue.claim_any",
         .may = MAY_USE,
         .on = "/queues/{queues}",
         .method = "POST",
         .path = "/v1/claims",
         .kind = OPERATION_COMMAND,
         .flags = OPERATION_WAITS | OPERATION_STARTS_WORK,
         .level = 7,
         .effect = EFFECT_STARTS,
         .args = &queue_claim_any_record,
         .result = &queue_claimed_record,
         .apply = queue_claim_any,
         .starts_lease = claim_starts_lease,
         .touches = queue_claim_touches,
         .grant = &queue_grant_kind,
         .plain = "tasks: queue id token payload",
         .about = "Claims tasks from one of several queues, optionally waiting until one is available.",
         .description = "It works like `queue.claim`. All tasks of a response come from the same queue, so "
                        "other queues may have tasks even if it returns fewer than `max`. A queue that is "
                        "paused, at a limit or deleted is skipped until it can dispatch again.",
         .outcomes = "ok senseless lease_not_found lease_full lease_over too_many_waiters "
                     "session_over"},
    {.code = QUEUE_NEXT_CODE,
     .name = "queue.next",
     .may = MAY_USE,
     .on = "/queues/{queue}",
     .method = "POST",
     .path = "/v1/queues/{queue}/next",
     .kind = OPERATION_COMMAND,
     .flags = OPERATION_WAITS | OPERATION_STARTS_WORK,
     .effect = EFFECT_ENDS,
     .args = &queue_next_record,
     .result = &queue_next_result_record,
     .apply = queue_next,
     .starts_lease = next_starts_lease,
     .touches = queue_next_touches,
     .grant = &queue_grant_kind,
     .plain = "tasks: id token payload",
     .about = "Completes or fails tasks and claims new ones in one request.",
     .description = "Each finished task has its own `code` in the response, so check them even "
                    "if the status is 200. If the request itself fails, for example because the "
                    "lease in `claim` has expired, no task is finished.",
     .outcomes = "ok senseless lease_not_found lease_over"},
    {.code = QUEUE_UNCLAIM_CODE,
     .name = "queue.unclaim",
     .may = MAY_USE,
     .on = "/queues/{queue}",
     .kind = OPERATION_COMMAND,
     .effect = EFFECT_ENDS,
     .args = &queue_unclaim_record,
     .apply = queue_unclaim,
     .about = "Rolls back a claim whose response could not be delivered.",
     .outcomes = "ok"},
    {.code = 149,
     .name = "queue.complete",
     .tool = &complete_tool,
     .may = MAY_USE,
     .on = "/queues/{queue}/tasks/{id}",
     .method = "POST",
     .path = "/v1/queues/{queue}/tasks/{id}/complete",
     .kind = OPERATION_COMMAND,
     .flags = OPERATION_COMPLETES_TASK,
     .effect = EFFECT_ENDS,
     .args = &queue_complete_record,
     .result = &queue_told_record,
     .refusal = &claim_refused_record,
     .apply = queue_complete,
     .plain = "state",
     .about = "Marks a claimed task as done and stores its result.",
     .description = "Repeating the request with the same token succeeds again and changes nothing.",
     .outcomes = "ok task_not_found claim_lost"},
    {.code = 150,
     .name = "queue.fail",
     .tool = &fail_tool,
     .may = MAY_USE,
     .on = "/queues/{queue}/tasks/{id}",
     .method = "POST",
     .path = "/v1/queues/{queue}/tasks/{id}/fail",
     .kind = OPERATION_COMMAND,
     .effect = EFFECT_ENDS,
     .args = &queue_fail_record,
     .result = &queue_told_record,
     .refusal = &claim_refused_record,
     .apply = queue_fail,
     .plain = "state",
     .about = "Reports that an attempt has failed.",
     .description = "The task is retried after a backoff. It becomes dead if it has no attempts left or if "
                    "`permanent` is set.",
     .outcomes = "ok senseless task_not_found claim_lost"},
    {.code = 151,
     .name = "queue.release",
     .tool = &release_tool,
     .may = MAY_USE,
     .on = "/queues/{queue}/tasks/{id}",
     .method = "POST",
     .path = "/v1/queues/{queue}/tasks/{id}/release",
     .kind = OPERATION_COMMAND,
     .effect = EFFECT_ENDS,
     .args = &queue_release_record,
     .result = &queue_told_record,
     .refusal = &claim_refused_record,
     .apply = queue_release,
     .plain = "state",
     .about = "Returns a claimed task to the queue without counting a failure.",
     .description = "The task goes to the back of the queue, but keeps its place in an ordered task group, "
                    "which also waits for its `delay`.",
     .outcomes = "ok task_not_found claim_lost"},
    {.code = 152,
     .name = "queue.extend",
     .tool = &extend_tool,
     .may = MAY_USE,
     .on = "/queues/{queue}/tasks/{id}",
     .method = "POST",
     .path = "/v1/queues/{queue}/tasks/{id}/extend",
     .kind = OPERATION_RENEWAL,
     .effect = EFFECT_KEEPS,
     .args = &queue_extend_record,
     .result = &queue_extended_record,
     .refusal = &claim_refused_record,
     .renews = queue_extends,
     .renewed = queue_extended,
     .plain = "expires_in_ms cancel_requested",
     .about = "Renews the lease of a claim and reports whether the task should be cancelled.",
     .description = "The renewal also applies to all other tasks on the same lease. It does not extend the "
                    "task's `timeout`. It is the only queue operation that a transaction cannot contain.",
     .outcomes = "ok task_not_found claim_lost"},
    {.code = 153,
     .name = "queue.progress",
     .may = MAY_USE,
     .on = "/queues/{queue}/tasks/{id}",
     .method = "POST",
     .path = "/v1/queues/{queue}/tasks/{id}/progress",
     .kind = OPERATION_COMMAND,
     .effect = EFFECT_KEEPS,
     .args = &queue_progress_record,
     .result = &queue_told_record,
     .refusal = &claim_refused_record,
     .apply = queue_progress,
     .plain = "state",
     .about = "Records the progress of a claimed task and renews its lease.",
     .description = "If this attempt does not finish, the next attempt receives the recorded progress.",
     .outcomes = "ok task_not_found claim_lost"},
    {.code = 154,
     .name = "queue.cancel",
     .may = MAY_USE,
     .on = "/queues/{queue}/tasks/{id}",
     .method = "DELETE",
     .path = "/v1/queues/{queue}/tasks/{id}",
     .kind = OPERATION_COMMAND,
     .effect = EFFECT_NEUTRAL,
     .args = &queue_cancel_record,
     .result = &queue_told_record,
     .refusal = &claim_refused_record,
     .apply = queue_cancel,
     .plain = "state",
     .about = "Cancels a task.",
     .description = "A task that is not claimed is cancelled immediately. The worker of a claimed task is "
                    "asked to stop, and loses its claim after `grace`.",
     .outcomes = "ok task_not_found task_over stale_token"},
    {.code = 155,
     .name = "queue.get_task",
     .tool = &get_task_tool,
     .may = MAY_READ,
     .on = "/queues/{queue}/tasks/{id}",
     .method = "GET",
     .path = "/v1/queues/{queue}/tasks/{id}",
     .kind = OPERATION_QUERY,
     .flags = OPERATION_WAITS,
     .args = &task_get_record,
     .result = &task_view_record,
     .apply = queue_get_task,
     .watch = queue_watch_task,
     .object = "/queues/{queue}/tasks/{id}",
     .plain = "state result",
     .about = "Returns a task with its payload, result and attempt history.",
     .description =
         "With `wait`, the response is delayed until the task is done, dead, cancelled or expired.",
     .outcomes = "ok unchanged task_not_found"},
    {.code = 156,
     .name = "queue.list_tasks",
     .may = MAY_READ,
     .on = "/queues/{queue}",
     .method = "GET",
     .path = "/v1/queues/{queue}/tasks",
     .kind = OPERATION_QUERY,
     .page = "tasks errors",
     .args = &task_list_args_record,
     .result = &task_list_record,
     .apply = queue_list_tasks,
     .object = "/queues/{queue}/tasks/*",
     .plain = "tasks: id state",
     .about = "Lists the tasks of a queue, optionally by state, task group, key or time.",
     .description = "A page can have fewer tasks than `limit`. The list is complete when `cursor` is null. A "
                    "list by `state` can miss or repeat a task that changes between pages.",
     .outcomes = "ok queue_not_found senseless"},
    {.code = 157,
     .name = "queue.list_workers",
     .may = MAY_READ,
     .on = "/queues/{queue}",
     .method = "GET",
     .path = "/v1/queues/{queue}/workers",
     .kind = OPERATION_QUERY,
     .page = "workers",
     .args = &worker_list_args_record,
     .result = &worker_list_record,
     .apply = queue_list_workers,
     .touches = queue_workers_touches,
     .object = "/queues/{queue}/tasks/*",
     .about = "Lists the workers of a queue with their states and statistics.",
     .description =
         "The list has the workers that gave a name in their claims. A worker that has never had a task from "
         "the queue is listed only while its claim waits. A worker that has been `working` for unusually "
         "long is stuck. One that crashes during a task stays `working` until its lease expires.",
     .outcomes = "ok queue_not_found"},
    {.code = 158,
     .name = "queue.pause",
     .may = MAY_MANAGE,
     .on = "/queues/{queue}",
     .method = "POST",
     .path = "/v1/queues/{queue}/pause",
     .kind = OPERATION_COMMAND,
     .effect = EFFECT_NEUTRAL,
     .args = &queue_name_record,
     .result = &queue_view_record,
     .apply = queue_pause,
     .about = "Stops dispatching tasks until the queue is resumed.",
     .description = "The queue still accepts new tasks, and workers can finish the tasks that they hold.",
     .outcomes = "ok queue_not_found"},
    {.code = 159,
     .name = "queue.resume",
     .may = MAY_MANAGE,
     .on = "/queues/{queue}",
     .method = "POST",
     .path = "/v1/queues/{queue}/resume",
     .kind = OPERATION_COMMAND,
     .effect = EFFECT_NEUTRAL,
     .args = &queue_name_record,
     .result = &queue_view_record,
     .apply = queue_resume,
     .touches = queue_touches_tasks,
     .about = "Resumes a queue that is paused or draining.",
     .outcomes = "ok queue_not_found queue_not_empty"},
    {.code = 160,
     .name = "queue.drain",
     .may = MAY_MANAGE,
     .on = "/queues/{queue}",
     .method = "POST",
     .path = "/v1/queues/{queue}/drain",
     .kind = OPERATION_COMMAND,
     .effect = EFFECT_NEUTRAL,
     .args = &queue_name_record,
     .result = &queue_view_record,
     .apply = queue_drain,
     .about = "Rejects new tasks until the queue is resumed.",
     .description = "Existing tasks are still dispatched, and dead-letter copies are still accepted.",
     .outcomes = "ok queue_not_found"},
    {.code = 161,
     .name = "queue.purge",
     .may = MAY_MANAGE,
     .on = "/queues/{queue}",
     .method = "POST",
     .path = "/v1/queues/{queue}/purge",
     .kind = OPERATION_COMMAND,
     .effect = EFFECT_NEUTRAL,
     .page = "purged kept",
     .args = &queue_purge_record,
     .result = &queue_purged_record,
     .apply = queue_purge,
     .touches = queue_touches_tasks,
     .about = "Deletes tasks, and cancels those that have not finished.",
     .description = "Claimed tasks are purged only with `state=claimed`. While `more` is true, repeat the "
                    "request with the returned `cursor`. Tasks that are enqueued after the first request are "
                    "not purged. With `state`, tasks that change state after the first request are not "
                    "purged either. Finished tasks that others depend on are kept.",
     .outcomes = "ok queue_not_found senseless"},
    {.code = 162,
     .name = "queue.redrive",
     .may = MAY_MANAGE,
     .on = "/queues/{queue}",
     .method = "POST",
     .path = "/v1/queues/{queue}/redrive",
     .kind = OPERATION_COMMAND,
     .effect = EFFECT_STARTS,
     .page = "redriven kept kept_tasks",
     .args = &queue_redrive_record,
     .result = &queue_redriven_record,
     .apply = queue_redrive,
     .touches = queue_touches_tasks,
     .about = "Retries dead tasks with a new retry budget.",
     .description =
         "It can be called on the source queue or on its dead-letter queue; either way, the task runs again "
         "in the source queue and its dead-letter copy is cancelled. A call on the dead-letter queue also "
         "requires the `manage` permission on the source queues. Tasks that cannot run as they were enqueued "
         "stay dead, and count in `kept`. While `more` is true, repeat the request with the returned "
         "`cursor`. Tasks that die after the first request are not redriven. A task keeps its dependencies, "
         "and its `attempts` keep counting. A copy whose original has been deleted becomes a new task.",
     .outcomes = "ok queue_not_found task_not_found task_over senseless"},
    {.code = 164,
     .name = "queue.get_group",
     .tool = &get_group_tool,
     .may = MAY_READ,
     .on = "/queues/{queue}",
     .method = "GET",
     .path = "/v1/queues/{queue}/groups/{group}",
     .kind = OPERATION_QUERY,
     .level = QUEUE_GROUPS_LEVEL,
     .args = &task_group_get_record,
     .result = &task_group_view_record,
     .apply = queue_get_group,
     .object = "/queues/{queue}/groups/{group}",
     .settled = queue_group_has_finished,
     .plain = "scheduled blocked ready claimed done dead",
     .about = "Returns the task counts and settings of a task group.",
     .description = "With `wait` and without `since`, the response arrives when the group has no scheduled, "
                    "blocked, ready or claimed task, or is 412 `precondition_failed` if the wait times out. "
                    "All counts of an unknown group are 0.",
     .outcomes = "ok queue_not_found"},
    {.code = 165,
     .name = "queue.list_groups",
     .may = MAY_READ,
     .on = "/queues/{queue}",
     .method = "GET",
     .path = "/v1/queues/{queue}/groups",
     .kind = OPERATION_QUERY,
     .level = QUEUE_GROUPS_LEVEL,
     .page = "groups",
     .args = &task_group_list_args_record,
     .result = &task_group_list_record,
     .apply = queue_list_groups,
     .plain = "groups: group scheduled blocked ready claimed done dead paused",
     .about = "Lists the task groups of a queue that have tasks or settings.",
     .outcomes = "ok queue_not_found"},
    /* It lacks OPERATION_GROWS, because the backlog of a paused group may be what fills the disk. */
    {.code = 166,
     .name = "queue.patch_group",
     .may = MAY_MANAGE,
     .on = "/queues/{queue}",
     .method = "PATCH",
     .path = "/v1/queues/{queue}/groups/{group}",
     .kind = OPERATION_COMMAND,
     .level = QUEUE_GROUPS_LEVEL,
     .effect = EFFECT_NEUTRAL,
     .args = &task_group_patch_record,
     .result = &task_group_view_record,
     .apply = queue_patch_group,
     .about = "Pauses or resumes a task group, or changes its concurrency or rate.",
     .description =
         "Settings that the request omits keep their values. They also apply to later tasks, and stay until "
         "they are reset or the queue is deleted. A paused group still accepts tasks, and workers can finish "
         "the tasks that they hold.",
     .outcomes = "ok queue_not_found senseless queue_not_empty storage_quota"},
    {.code = 167,
     .name = "queue.cancel_many",
     .may = MAY_USE,
     .on = "/queues/{queue}",
     .method = "POST",
     .path = "/v1/queues/{queue}/cancel",
     .kind = OPERATION_COMMAND,
     .level = QUEUE_GROUPS_LEVEL,
     .effect = EFFECT_NEUTRAL,
     .page = "cancelled requested",
     .args = &queue_cancel_many_record,
     .result = &queue_cancelled_many_record,
     .apply = queue_cancel_many,
     .touches = queue_touches_tasks,
     .about = "Cancels the unfinished tasks of a task group.",
     .description =
         "Each task is cancelled as by `queue.cancel`, the newest first. While `more` is true, repeat the "
         "request with the returned `cursor`. Tasks that are enqueued after the first request are not "
         "cancelled.",
     .outcomes = "ok queue_not_found senseless"},
    {.code = 169,
     .name = "queue.patch",
     .may = MAY_MANAGE,
     .on = "/queues/{queue}",
     .method = "PATCH",
     .path = "/v1/queues/{queue}",
     .kind = OPERATION_COMMAND,
     .flags = OPERATION_GROWS,
     .level = 3,
     .effect = EFFECT_NEUTRAL,
     .args = &queue_patch_record,
     .result = &queue_view_record,
     .shown = &queue_view_record,
     .apply = queue_patch,
     .about = "Changes some settings of an existing queue.",
     .description =
         "Settings that the request omits keep their values, and null resets a setting to its default.",
     .outcomes = "ok queue_not_found senseless queue_not_empty precondition_failed"},
};

const struct operation *const operation_queue_claim_any = &operations[OP_CLAIM_ANY];

/* Nothing waits in it, and nobody works on anything of it. */
static bool is_empty(struct apply *apply, const struct condition *condition)
{
    struct queue queue;
    queue_load(&queue, apply, condition->name);
    const uint64_t *counts = queue.row.counts;
    return !counts[TASK_SCHEDULED] && !counts[TASK_BLOCKED] && !counts[TASK_READY] && !counts[TASK_CLAIMED];
}

static const struct condition_kind conditions[] = {
    {.type = "queue", .what = "empty", .level = 3, .query = "queue.get", .holds = is_empty},
    {.type = NULL},
};

static bool is_wait(struct slice tag)
{
    struct slice name;
    uint64_t arrived;
    return queue_waiter_parse_tag(tag, &name, &arrived);
}

static void level_raised(struct apply *apply, uint64_t old_level)
{
    turns_level_raised(apply, old_level);
    task_indexing_begin(apply, old_level);
}

const struct primitive queue_primitive = {
    .name = "queue",
    .code = QUEUE_CODE,
    .operations = operations,
    .operation_count = sizeof operations / sizeof *operations,
    .lease_ended = queue_lease_ended,
    .former_ended = queue_former_ended,
    .fences = queue_fences,
    .is_orphan = queue_is_orphan,
    .may_end_after_actions = true,
    .wait_ended = queue_wait_ended,
    .wait_moved = queue_wait_moved,
    .path = queue_tag_path,
    .is_wait = is_wait,
    .yield = queue_yield,
    .events = queue_events,
    .event_count = QUEUE_EVENTS,
    .event_read = queue_event_read,
    .level_raised = level_raised,
    .new_cluster = task_skip_ids,
    .deferred = queue_deferred,
    .timer = queue_timer,
    .conditions = conditions,
    .check = queue_check,
};
