#include "coord/primitive/queue/operations/queue_hooks.h"

#include "coord/lease/lease.h"
#include "coord/level.h"
#include "coord/grant/waiters.h"
#include "coord/primitive/queue/rows/queue_claim_any_row.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/queue_timers.h"
#include "coord/primitive/queue/rows/queue_worker.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/transitions/queue_dispatch.h"
#include "coord/primitive/queue/transitions/queue_waiters.h"
#include "coord/primitive/queue/transitions/task_attempt.h"
#include "coord/primitive/queue/transitions/task_failure.h"
#include "coord/primitive/queue/transitions/task_former.h"
#include "coord/primitive/queue/transitions/task_overdue.h"

/* Loads the queue and the waiting claim that the tag `what` names. */
static void load_waiter(struct apply *apply, struct slice what, struct queue *queue,
                        struct queue_waiter *waiter)
{
    struct slice name;
    uint64_t arrived;
    CHECK(queue_waiter_parse_tag(what, &name, &arrived));
    queue_load(queue, apply, name);
    struct key key = queue_waiter_key(name, arrived);
    CHECK(row_get(apply, key_slice(&key), &queue_waiter_record, waiter));
}

/* Call this before the waiter is dequeued. */
static void note_empty(struct queue *queue, const struct queue_waiter *waiter, bool connected)
{
    if (!rule_holds(queue->apply, RULE_WORKER_STATES))
        return; /* Reading the names counts toward the budget. */
    struct list names = waiter->any ? claim_any_queues(queue->apply, waiter) : (struct list){&queue->name, 1};
    worker_note_empty_claim(queue->apply, names, waiter, connected);
}

/* Ends a claim that waited on this lease or session. queue_lease_ended calls it for QUEUE_TAG_WAITER. */
static void queue_waiter_lease_ended(struct apply *apply, uint64_t lease, struct slice tag)
{
    struct queue queue;
    struct queue_waiter waiter;
    load_waiter(apply, tag, &queue, &waiter);
    note_empty(&queue, &waiter, false);
    queue_waiter_end(&queue, &waiter, waiter.lease == lease ? OUTCOME_LEASE_OVER : OUTCOME_SESSION_OVER);
    queue_save(&queue);
}

/* A claim is cheap to repeat, so it loses its position when its client disconnects, even if it named a lease. */
void queue_wait_ended(struct apply *apply, uint64_t index, struct slice tag, enum end_reason reason)
{
    struct queue queue;
    struct queue_waiter waiter;
    load_waiter(apply, tag, &queue, &waiter);
    CHECK(waiter.answer_index == index);
    enum outcome refusal = queue_waiter_refusal(apply, &waiter);
    note_empty(&queue, &waiter, reason == END_TIMEOUT);
    queue_waiter_dequeue(&queue, &waiter);
    if (reason == END_TIMEOUT && refusal)
        apply_answer_to(apply, index, refusal, NULL, NULL);
    else if (reason == END_TIMEOUT)
        queue_waiter_answer(&queue, &waiter, 0, NULL, 0);
    queue_save(&queue);
}

/* The rows of a claim on several queues can differ in `suspect`, so each is updated separately. */
void queue_wait_moved(struct apply *apply, struct slice tag, uint64_t wait_ms)
{
    struct queue queue;
    struct queue_waiter moved, stored;
    (void)wait_ms;
    load_waiter(apply, tag, &queue, &moved);
    waiter_move(apply, &moved.origin, &moved.answer_index, QUEUE_CODE, tag);
    struct list names = moved.any ? claim_any_queues(apply, &moved) : (struct list){&queue.name, 1};
    for (size_t i = 0; i < names.count; i++) {
        struct key key = queue_waiter_key(((const struct slice *)names.items)[i], moved.arrived);
        CHECK(row_get(apply, key_slice(&key), &queue_waiter_record, &stored));
        stored.origin = moved.origin;
        stored.answer_index = moved.answer_index;
        row_put(apply, key_slice(&key), &queue_waiter_record, &stored);
    }
}

static bool is_task(struct slice what, uint64_t *id)
{
    return what.size == sizeof *id && take_u64be(&what, id);
}

void queue_lease_ended(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason)
{
    struct queue queue;
    struct task task;
    uint64_t id;
    if (!is_task(tag, &id)) {
        queue_waiter_lease_ended(apply, lease, tag);
        return;
    }
    CHECK(task_get(apply, id, &task) && task.state == TASK_CLAIMED && task.lease == lease);
    queue_load(&queue, apply, task.queue);
    bool on_purpose = reason != END_EXPIRED && rule_holds(apply, RULE_REVOKED_CLAIMS_FREED);
    queue.assume_dead = ASSUME_ALIVE; /* The lease is still running only if the request has taken it away. */
    if (task_is_overdue(apply, &task)) {
        task_end_if_overdue(&queue, &task);
    } else if (on_purpose && !task_claim_is_provisional(apply, &task)) {
        task_take_away(&queue, &task);
        task_leave(&queue, &task);
    } else {
        task_lose(&queue, &task, ATTEMPT_LOST);
    }
    queue_hand_out(&queue);
    queue_save(&queue);
}

void queue_former_ended(struct apply *apply, const struct former *former, enum end_reason reason)
{
    struct queue queue;
    (void)reason;
    queue_load(&queue, apply, former->object.name);
    task_former_gone(&queue, former);
    if (!queue.exists) return;
    queue_hand_out(&queue);
    queue_save(&queue);
}

static bool is_claimed(struct apply *apply, struct slice queue, struct slice id, uint64_t token)
{
    struct task task;
    struct lease_row lease;
    return task_get(apply, task_id_of(id), &task) && slice_equal(task.queue, queue) &&
           task.state == TASK_CLAIMED && task.token == token && !task_is_overdue(apply, &task) &&
           lease_get(apply, task.lease, &lease);
}

const struct fence_kind queue_fences[] = {
    {.prefix = "task/",
     .rule = RULE_ALL_FENCES,
     .parent = "/queues/",
     .part = "/tasks/",
     .is_current = is_claimed},
    {.prefix = NULL},
};

bool queue_is_orphan(struct apply *apply, uint64_t lease, struct slice tag)
{
    struct slice name;
    struct task task;
    uint64_t id, arrived;
    if (is_task(tag, &id)) return task_get(apply, id, &task) && task.lease == lease;
    if (!queue_waiter_parse_tag(tag, &name, &arrived)) return false;
    struct key waiter = queue_waiter_key(name, arrived);
    return rows_has(apply->rows, key_slice(&waiter));
}

struct slice queue_tag_path(struct apply *apply, struct slice tag)
{
    struct slice name;
    struct task task;
    uint64_t id, arrived;
    if (is_task(tag, &id)) {
        CHECK(task_get(apply, id, &task));
        return task_path(apply, &task);
    }
    CHECK(queue_waiter_parse_tag(tag, &name, &arrived));
    return arena_printf(apply->arena, "/queues/%.*s", SLICE_ARGS(name));
}

const struct yield_request *queue_yield(struct apply *apply, struct slice tag)
{
    struct task task;
    uint64_t id;
    if (!is_task(tag, &id)) return NULL;
    CHECK(task_get(apply, id, &task));
    if (!task.cancel_ms) return NULL;
    struct yield_request *asked = arena_alloc(apply->arena, sizeof *asked);
    *asked = (struct yield_request){task.cancel_asked_ms, SLICE("cancel"), task.cancel_reason};
    return asked;
}
