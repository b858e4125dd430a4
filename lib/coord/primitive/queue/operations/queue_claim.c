#include "coord/primitive/queue/operations/queue_claim.h"

#include "coord/background/timer_line.h"
#include "coord/grant/grant.h"
#include "coord/legacy/details.h"
#include "coord/grant/waiters.h"
#include "coord/primitive/queue/operations/queue_claim_any.h"
#include "coord/primitive/queue/rows/queue_index.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/queue_timers.h"
#include "coord/primitive/queue/rows/queue_worker.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/transitions/queue_dispatch.h"
#include "coord/primitive/queue/transitions/queue_lease.h"
#include "coord/primitive/queue/transitions/queue_waiters.h"
#include "coord/primitive/queue/transitions/task_attempt.h"
#include "coord/primitive/queue/transitions/task_failure.h"
#include "coord/primitive/queue/transitions/task_overdue.h"
#include "coord/primitive/queue/transitions/task_preview.h"
#include "coord/primitive/queue/transitions/task_retention.h"

/* Copies a queue.next result without its claimed tasks. Returns NULL unless the request finished tasks. */
static const struct operation_result *finished_only(struct apply *apply,
                                                    const struct operation_result *result)
{
    const struct claimed *granted = result->data;
    if (result->operation != operation_by_code(QUEUE_NEXT_CODE) || !granted->finished.count) return NULL;
    struct claimed *claimed = arena_alloc(apply->arena, sizeof *claimed);
    struct operation_result *copy = arena_alloc(apply->arena, sizeof *copy);
    *claimed = (struct claimed){.finished = granted->finished, .queue = granted->queue};
    *copy = *result;
    copy->data = claimed;
    return copy;
}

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

/* A claim is current while one of its tasks is. An offer needs only its lease, because that is what stored entries do. */
static bool claim_is_current(struct apply *apply, const void *result, bool for_retry)
{
    const struct claimed *claimed = result;
    if (!for_retry) return true;
    const struct claimed_task *tasks = claimed->tasks.items;
    struct task task;
    for (size_t i = 0; i < claimed->tasks.count; i++)
        if (task_get(apply, task_id_of(tasks[i].id), &task) && task.state == TASK_CLAIMED &&
            task.token == tasks[i].token && !task_is_overdue(apply, &task))
            return true;
    return !claimed->tasks.count;
}

static struct finished finish(struct queue *queue, const struct queue_next_item *item, bool done)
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
        if (!again) task_worker_stopped(queue, task_id_of(item->id), item->token);
        return finished;
    }
    if (done)
        task_complete(queue, &task, item->result, item->result_truncated);
    else
        task_fail(queue, &task,
                  &(struct failing){item->error, item->permanent, item->retry_after_ms,
                                    item->explicit_retry_after});
    finished.code = done ? SLICE("done") : SLICE("failed");
    finished.state = task.state;
    return finished;
}

static struct list finish_all(struct queue *queue, const struct queue_next_args *args)
{
    size_t count = args->done.count + args->failed.count;
    struct finished *finished = arena_alloc(queue->apply->arena, count * sizeof *finished);
    const struct queue_next_item *done = args->done.items, *failed = args->failed.items;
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
    const struct queue_next_args *args = arguments;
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

void queue_unclaim(struct apply *apply, const void *arguments)
{
    const struct queue_unclaim_args *args = arguments;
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

static void undo_claim(void *args, const void *result, uint64_t request)
{
    const struct claimed *claimed = result;
    *(struct queue_unclaim_args *)args =
        (struct queue_unclaim_args){claimed->queue, claimed->token, claimed->lease, request};
}

const struct grant_kind queue_grant_kind = {
    .token = GRANT_AT(claimed, token),
    .lease = GRANT_AT(claimed, lease),
    .expires_in_ms = GRANT_AT(claimed, expires),
    .is_current = claim_is_current,
    .undo = QUEUE_UNCLAIM_CODE,
    .undo_args = undo_claim,
    .without_grant = finished_only,
};
