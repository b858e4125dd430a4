/* Claims: queue.claim, queue.claim_any, queue.next, queue.unclaim. Who gets what is decided in queue_dispatch.c. */
#include "coord/primitive/queue/queue_claim.h"

#include "coord/legacy/details.h"
#include "coord/level.h"
#include "coord/offer.h"
#include "coord/primitive/queue/queue_claim_any.h"
#include "coord/primitive/queue/queue_footprint.h"
#include "coord/primitive/queue/queue_operations.h"
#include "coord/primitive/queue/queue_backlog.h"

/* --- what is asked --- */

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

struct item {
    struct slice id, result, error;
    uint64_t token, retry_after_ms;
    bool permanent;
};
#define ITEM_FIELDS                                                                                          \
    FIELD(1, TEXT, item, id, "id", .flags = FIELD_REQUIRED, .min = 1, .max = 20,                             \
          .about = "ID of the task."),                                                                       \
        FIELD(2, UINT, item, token, "token", .flags = FIELD_REQUIRED, .min = 1,                              \
              .about = "Fencing token from the claim.")
static const struct field done_fields[] = {
    ITEM_FIELDS,
    FIELD(3, JSON, item, result, "result", .max = QUEUE_RESULT_MAX,
          .about = "Result of the task, which is kept as long as the task."),
};
static const struct record done_record = RECORD("queue_next_done", item, done_fields);
static const struct field failed_fields[] = {
    ITEM_FIELDS,
    FIELD(3, TEXT, item, error, "error", .flags = FIELD_LINES, QUEUE_ERROR_SIZE,
          .about = "Human-readable description of the failure, such as a traceback."),
    FIELD(4, BOOL, item, permanent, "permanent",
          .about = "Make the task dead immediately instead of retrying it."),
    FIELD(5, DURATION, item, retry_after_ms, "retry_after", .max = QUEUE_DURATION_MAX_MS,
          .about = "Delay before the next attempt, which replaces the queue's backoff."),
};
static const struct record failed_record = RECORD("queue_next_failed", item, failed_fields);

struct next_args {
    struct slice queue;
    struct list done, failed; /* struct item */
    const struct claim_ask *claim;
};
static const struct field next_fields[] = {
    QUEUE_FIELD(next_args),
    FIELD(2, LIST, next_args, done, "done", .max = QUEUE_CLAIM_MAX, .record = &done_record,
          .about = "Tasks to complete."),
    FIELD(3, LIST, next_args, failed, "failed", .max = QUEUE_CLAIM_MAX, .record = &failed_record,
          .about = "Tasks whose attempts have failed."),
    FIELD(4, RECORD, next_args, claim, "claim", .record = &claim_ask_record,
          .about = "Claim to make after the tasks are finished. If omitted, no tasks are claimed. If its "
                   "lease has already ended, the request fails with 410 and records no results, so repeat "
                   "the request without this field."),
};
const struct record queue_next_record = RECORD("queue_next", next_args, next_fields);

void queue_next_touches(struct footprint *footprint, const void *arguments)
{
    const struct next_args *args = arguments;
    if (!args->claim) return;
    struct claim_ask ask = *args->claim;
    ask.queue = args->queue;
    queue_claim_touches(footprint, &ask);
}

struct unclaim_args {
    struct slice queue;
    uint64_t token, lease;
    uint64_t request; /* whose client was never told; that it can be said has claims on named leases undone */
};
static const struct field unclaim_fields[] = {
    QUEUE_FIELD(unclaim_args),
    FIELD(2, UINT, unclaim_args, token, "token", .about = "Fencing token of the claim to roll back."),
    FIELD(3, LEASE, unclaim_args, lease, "lease", .about = "Lease that the claimed tasks are attached to."),
    FIELD(4, UINT, unclaim_args, request, "request", .flags = FIELD_HIDDEN, .level = 2),
};
const struct record queue_unclaim_record = RECORD("queue_unclaim", unclaim_args, unclaim_fields);

/* --- what is answered --- */

static const struct field input_fields[] = {
    FIELD(1, TEXT, task_input, id, "id", .about = "ID of the dependency."),
    FIELD(2, CHOICE, task_input, state, "state", .choices = task_state_choices,
          .about = "State of the dependency, or null if it has been deleted."),
    FIELD(3, JSON, task_input, result, "result",
          .about = "Result of the dependency. It is null if there is none or if it does not fit in the "
                   "response; in that case, read the dependency itself."),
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
          .about = "Queue of the task. It is null below cluster feature level 7."),
    TASK_CONTENT_FIELDS(claimed_task, content) /* 50 to 59 */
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

void queue_waiter_answer(struct queue *queue, const struct queue_waiter *waiter, uint64_t lease,
                         struct claimed_task *tasks, size_t count)
{
    struct apply *apply = queue->apply;
    struct claimed *claimed = arena_alloc(apply->arena, sizeof *claimed);
    *claimed = (struct claimed){.finished = waiter->finished,
                                .queue = arena_copy(apply->arena, queue->name),
                                .token = count ? tasks[0].token : 0,
                                .lease = lease,
                                .expires = lease,
                                .tasks = {tasks, count}};
    const struct operation *operation = waiter->next  ? operation_queue_next
                                        : waiter->any ? operation_queue_claim_any
                                                      : operation_queue_claim;
    if (count)
        offer_grant(apply, waiter->answer_index, waiter->origin, 0, operation, OUTCOME_OK, claimed);
    else
        apply_answer_to(apply, waiter->answer_index, OUTCOME_OK, operation->result, claimed);
}

const struct operation_result *queue_finished_only(struct apply *apply, const struct operation_result *result)
{
    const struct claimed *granted = result->data;
    if (result->operation != operation_queue_next || !granted->finished.count) return NULL;
    struct claimed *claimed = arena_alloc(apply->arena, sizeof *claimed);
    struct operation_result *copy = arena_alloc(apply->arena, sizeof *copy);
    *claimed = (struct claimed){.finished = granted->finished, .queue = granted->queue};
    *copy = *result;
    copy->data = claimed;
    return copy;
}

/* --- a claim --- */

static bool usable(struct apply *apply, const struct claim_ask *request)
{
    if (request->lease && request->ttl_ms)
        apply_invalid(apply, slice_text(DETAIL(apply, OLD_CLAIM_TTL,
                                               "lease and ttl cannot be combined, because a claim lasts as "
                                               "long as its lease; specify only one of them")));
    else if (!request->lease)
        return true;
    else if (object_lease_usable(apply, request->lease)) {
        lease_touch(apply, request->lease);
        return true;
    }
    return false;
}

static struct queue_waiter new_waiter(const struct apply *apply, const struct claim_ask *request,
                                      const struct list *finished)
{
    return (struct queue_waiter){.worker = request->worker,
                                 .max = request->max ? request->max : 1,
                                 .ttl_ms = request->ttl_ms,
                                 .lease = request->lease,
                                 .arrived = apply->index,
                                 .since_ms = apply->time_ms,
                                 .answer_index = apply->index,
                                 .origin = apply->origin,
                                 .finished = finished ? *finished : (struct list){0},
                                 .next = finished != NULL,
                                 .any = request->queues.count > 0};
}

/* OUTCOME_OK: it can. A wait needs somebody who listens. */
static enum outcome can_wait(struct queue *queue, const struct queue_waiter *waiter)
{
    if (!waiter_has_session(queue->apply, waiter_of(waiter))) return OUTCOME_SESSION_OVER;
    if (queue_waiting(queue) >= QUEUE_WAITERS_MAX) return OUTCOME_TOO_MANY_WAITERS;
    return OUTCOME_OK;
}

/* It has got nothing: it waits, or is answered. What queue.next has finished is told in any case. */
static bool await(struct queue *queue, const struct queue_waiter *waiter, uint64_t wait_ms)
{
    struct apply *apply = queue->apply;
    bool wait = wait_ms && !apply->in_txn;
    enum outcome outcome = wait ? can_wait(queue, waiter) : OUTCOME_OK;
    if (outcome != OUTCOME_OK && !waiter->next) {
        apply_answer(apply, outcome, NULL, NULL);
    } else if (outcome != OUTCOME_OK || !wait) {
        worker_note_empty_claim(apply, (struct list){&queue->name, 1}, waiter, true);
        queue_waiter_answer(queue, waiter, 0, NULL, 0);
    } else {
        queue_waiter_enqueue(queue, waiter);
        apply_waits(apply);
        return true;
    }
    return false;
}

static void count_task(struct apply *apply, uint8_t primitive, struct slice what, void *context)
{
    uint64_t *count = context;
    (void)apply;
    *count += primitive == QUEUE_CODE && what.size == sizeof(uint64_t);
}

/* How many more tasks may be attached to the lease: its end is one entry. They are counted only where there
 * may be so many. */
uint64_t queue_lease_room(struct apply *apply, uint64_t lease, uint64_t claimed)
{
    uint64_t count = 0;
    if (lease && !lease_has_capacity(apply, lease)) return 0;
    if (!lease || claimed < QUEUE_LEASE_TASKS_MAX - QUEUE_CLAIM_MAX) return QUEUE_CLAIM_MAX;
    lease_each_attachment(apply, lease, QUEUE_LEASE_TASKS_MAX, count_task, &count);
    return QUEUE_LEASE_TASKS_MAX - count;
}

/* Responds to the current request with tasks, or lets it wait. `finished` lists what queue.next has
 * finished, and is NULL for a plain claim. */
static void queue_take(struct queue *queue, const struct claim_ask *request, const struct list *finished)
{
    struct apply *apply = queue->apply;
    struct queue_waiter waiter = new_waiter(apply, request, finished);
    uint64_t room = queue_lease_room(apply, request->lease, queue->row.counts[TASK_CLAIMED]);
    bool served;
    if (!room && !finished) {
        apply_answer(apply, OUTCOME_LEASE_FULL, NULL, NULL);
        return;
    }
    if (room < waiter.max) waiter.max = room;
    enum share_end end = queue_share(queue, &waiter, &served);
    bool waits = !served && await(queue, &waiter, room ? request->wait_ms : 0);
    if (waiter.next && waiter.lease && !waits && !rule_holds(apply, RULE_LEASES_PINNED))
        lease_detach(apply, waiter.lease, QUEUE_CODE, queue_waiter_tag(apply, queue->name, waiter.arrived));
    queue_share_later(queue, end);
}

/* This precedes the check of the claim's lease, which can end with a task that has timed out. */
static void catch_up(struct apply *apply, struct slice queue, const struct claim_ask *request)
{
    const struct slice *names = request->queues.items;
    if (!request->queues.count) timer_line_catch_up(apply, queue, 0);
    for (size_t i = 0; i < request->queues.count; i++) timer_line_catch_up(apply, names[i], 0);
}

void queue_claim(struct apply *apply, const void *arguments)
{
    const struct claim_ask *args = arguments;
    struct queue queue;
    catch_up(apply, args->queue, args);
    if (!usable(apply, args)) return;
    queue_load(&queue, apply, args->queue);
    queue_take(&queue, args, NULL);
    queue_save(&queue);
}

void queue_claim_any(struct apply *apply, const void *arguments)
{
    const struct claim_ask *args = arguments;
    if (!claim_any_admits(apply, args, false)) return;
    catch_up(apply, args->queue, args);
    if (usable(apply, args)) claim_any_take(apply, args, new_waiter(apply, args, NULL));
}

bool queue_claim_is_over(struct apply *apply, const struct operation_result *answer)
{
    const struct claimed *claimed = answer->data;
    if (answer->shape != &queue_claimed_record && answer->shape != &queue_next_result_record) return false;
    const struct claimed_task *tasks = claimed->tasks.items;
    struct task task;
    for (size_t i = 0; i < claimed->tasks.count; i++)
        if (task_get(apply, task_id_of(tasks[i].id), &task) && task.state == TASK_CLAIMED &&
            task.token == tasks[i].token && !task_is_overdue(apply, &task))
            return false;
    return claimed->tasks.count;
}

/* --- next --- */

static struct finished finish(struct queue *queue, const struct item *item, bool done)
{
    struct apply *apply = queue->apply;
    struct finished finished = {.id = item->id};
    struct task task;
    enum outcome refused = OUTCOME_OK;
    if (!claim_of(queue, item->id, item->token, &task, &refused)) {
        bool again = done && refused == OUTCOME_OK; /* was completed with that token already */
        if (refused == OUTCOME_OK && !done) refused = OUTCOME_CLAIM_LOST;
        finished.code = again ? SLICE("done") : slice_text(outcome_facts(refused)->code);
        if (refused != OUTCOME_TASK_NOT_FOUND) finished.state = queue_task_state(apply, task_id_of(item->id));
        return finished;
    }
    if (done)
        task_complete(queue, &task, item->result);
    else
        task_fail(queue, &task, &(struct failing){item->error, item->permanent, item->retry_after_ms});
    finished.code = done ? SLICE("done") : SLICE("failed");
    finished.state = task.state;
    return finished;
}

static struct list finish_all(struct queue *queue, const struct next_args *args)
{
    size_t count = args->done.count + args->failed.count;
    struct finished *finished = arena_alloc(queue->apply->arena, count * sizeof *finished);
    const struct item *done = args->done.items, *failed = args->failed.items;
    uint64_t done_before = queue->row.done;
    queue->in_batch = rule_holds(queue->apply, RULE_SURPLUS_AFTER_BATCH);
    for (size_t i = 0; i < args->done.count; i++) finished[i] = finish(queue, &done[i], true);
    if (queue->in_batch) queue_forget_surplus(queue, TASK_DONE, queue->row.done - done_before);
    queue->in_batch = false;
    for (size_t i = 0; i < args->failed.count; i++)
        finished[args->done.count + i] = finish(queue, &failed[i], false);
    return (struct list){finished, count};
}

/* Below RULE_LEASES_PINNED, the claim is attached to its lease while the tasks finish, as if it waited. */
void queue_next(struct apply *apply, const void *arguments)
{
    const struct next_args *args = arguments;
    struct queue queue;
    uint64_t lease = args->claim && !rule_holds(apply, RULE_LEASES_PINNED) ? args->claim->lease : 0;
    bool any = args->claim && args->claim->queues.count;
    if (any && !claim_any_admits(apply, args->claim, true)) return;
    if (args->claim) catch_up(apply, args->queue, args->claim);
    if (args->claim && !usable(apply, args->claim)) return;
    queue_load(&queue, apply, args->queue);
    if (lease) lease_attach(apply, lease, QUEUE_CODE, queue_waiter_tag(apply, args->queue, apply->index));
    struct list finished = finish_all(&queue, args);
    if (any) {
        queue_hand_out(&queue);
        queue_save(&queue);
        claim_any_take(apply, args->claim, new_waiter(apply, args->claim, &finished));
        if (lease) lease_detach(apply, lease, QUEUE_CODE, queue_waiter_tag(apply, args->queue, apply->index));
        return;
    }
    if (args->claim) {
        queue_take(&queue, args->claim, &finished);
    } else {
        struct queue_waiter nothing = {.answer_index = apply->index, .finished = finished, .next = true};
        queue_waiter_answer(&queue, &nothing, 0, NULL, 0);
        queue_hand_out(&queue);
    }
    queue_save(&queue);
}

/* --- a claim whose answer could not be delivered --- */

void queue_unclaim(struct apply *apply, const void *arguments)
{
    const struct unclaim_args *args = arguments;
    struct queue queue;
    struct task task;
    uint64_t id;
    apply_answer(apply, OUTCOME_OK, NULL, NULL);
    queue_load(&queue, apply, args->queue);
    struct key from = key_named(KEY_TASK_STATE, args->queue);
    key_byte(&from, TASK_CLAIMED);
    key_number(&from, args->token);
    const size_t head = from.size;
    while (args->token && queue_next_id(apply, &from, head, &id)) {
        if (!task_get(apply, id, &task) || task.lease != args->lease) continue;
        /* Another claim on this lease may have got tasks in the same entry, and been told of them. */
        if (args->request && task.request && task.request != args->request) continue;
        if (rule_holds(apply, RULE_CLAIMS_ATTENDED))
            task_put_back(&queue, &task);
        else
            task_release(&queue, &task, 0);
    }
    queue_hand_out(&queue);
    queue_save(&queue);
}
