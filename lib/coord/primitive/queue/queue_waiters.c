/* Claims that wait: their rows, and how their waits end without tasks. */
#include "base/check.h"
#include "coord/access/access_later.h"
#include "coord/level.h"
#include "coord/primitive/queue/queue_claim_any.h"

static const struct field row_fields[] = {
    FIELD(1, TEXT, queue_waiter, worker, "worker"),
    FIELD(2, UINT, queue_waiter, max, "max"),
    FIELD(3, UINT, queue_waiter, ttl_ms, "ttl_ms"),
    FIELD(4, UINT, queue_waiter, lease, "lease"),
    FIELD(5, UINT, queue_waiter, arrived, "arrived"),
    FIELD(6, UINT, queue_waiter, since_ms, "since_ms"),
    FIELD(7, UINT, queue_waiter, answer_index, "answer_index"),
    FIELD(8, UINT, queue_waiter, origin, "origin"),
    FIELD(9, BOOL, queue_waiter, next, "next"),
    FIELD(10, LIST, queue_waiter, finished, "finished", .record = &finished_record),
    FIELD(11, UINT, queue_waiter, suspect, "suspect", .level = 4),
    FIELD(12, BOOL, queue_waiter, any, "any", .level = 7),
};
static const struct record row_record = RECORD("queue_waiter", queue_waiter, row_fields);

struct slice queue_waiter_tag(struct apply *apply, struct slice queue, uint64_t arrived)
{
    struct key what = {.size = 0};
    key_byte(&what, QUEUE_TAG_WAITER);
    key_name(&what, queue);
    key_number(&what, arrived);
    return arena_copy(apply->arena, key_slice(&what));
}

bool queue_waiter_parse_tag(struct slice tag, struct slice *queue, uint64_t *arrived)
{
    size_t around = 1 + 1 + sizeof *arrived;
    if (tag.size <= around || tag.data[0] != QUEUE_TAG_WAITER) return false;
    *queue = slice_of(tag.data + 1, tag.size - around);
    tag = slice_skip(tag, 1 + queue->size + 1);
    return take_u64be(&tag, arrived);
}

struct key queue_waiter_key(struct slice queue, uint64_t arrived)
{
    struct key key = key_named(KEY_QUEUE_WAITER, queue);
    key_number(&key, arrived);
    return key;
}

bool queue_waiter_next(struct queue *queue, struct slice *place, struct queue_waiter *waiter)
{
    struct key rows = key_named(KEY_QUEUE_WAITER, queue->name);
    return (queue->row.waiters || queue->row.had_claim_any) &&
           waiters_next(queue->apply, key_slice(&rows), place, &row_record, waiter);
}

void queue_waiter_store(struct queue *queue, const struct queue_waiter *waiter)
{
    struct key key = queue_waiter_key(queue->name, waiter->arrived);
    row_put(queue->apply, key_slice(&key), &row_record, waiter);
}

void queue_waiter_enqueue(struct queue *queue, const struct queue_waiter *waiter)
{
    struct apply *apply = queue->apply;
    struct slice what = queue_waiter_tag(apply, queue->name, waiter->arrived);
    queue->row.waiters++;
    queue->changed = true;
    queue_waiter_store(queue, waiter);
    waiter_attach(apply, waiter_of(waiter), QUEUE_CODE, what);
}

void queue_waiter_dequeue(struct queue *queue, const struct queue_waiter *waiter)
{
    struct apply *apply = queue->apply;
    if (waiter->any) {
        claim_any_dequeue(apply, waiter);
        return;
    }
    struct key key = queue_waiter_key(queue->name, waiter->arrived);
    CHECK(queue->row.waiters > 0 && rows_delete(apply->rows, key_slice(&key)));
    queue->row.waiters--;
    queue->changed = true;
    waiter_detach(apply, waiter_of(waiter), QUEUE_CODE,
                  queue_waiter_tag(apply, queue->name, waiter->arrived));
}

/* The queue and the claim that `what` speaks of. */
static void load_waiter(struct apply *apply, struct slice what, struct queue *queue,
                        struct queue_waiter *waiter)
{
    struct slice name;
    uint64_t arrived;
    CHECK(queue_waiter_parse_tag(what, &name, &arrived));
    queue_load(queue, apply, name);
    struct key key = queue_waiter_key(name, arrived);
    CHECK(row_get(apply, key_slice(&key), &row_record, waiter));
}

/* Returns the error for a waiter that has lost its rights, or 0. A queue.next that has finished tasks gets no
 * error, because its response must report them. Call this before the waiter is dequeued. */
static enum outcome refusal_of(struct apply *apply, const struct queue_waiter *waiter)
{
    return waiter->finished.count ? (enum outcome)0 : access_wait_refusal(apply, waiter->answer_index);
}

/* What queue.next had finished stays so: it is told of that, and not that nothing was changed. */
void queue_waiter_end(struct queue *queue, const struct queue_waiter *waiter, enum outcome outcome)
{
    bool told = outcome != OUTCOME_LEASE_OVER || rule_holds(queue->apply, RULE_NEXT_REPORTS_FINISHED);
    enum outcome refusal = refusal_of(queue->apply, waiter);
    queue_waiter_dequeue(queue, waiter);
    if (refusal)
        apply_answer_to(queue->apply, waiter->answer_index, refusal, NULL, NULL);
    else if (waiter->next && told)
        queue_waiter_answer(queue, waiter, 0, NULL, 0);
    else
        apply_answer_to(queue->apply, waiter->answer_index, outcome, NULL, NULL);
}

/* Call this before the waiter is dequeued. */
static void note_empty(struct queue *queue, const struct queue_waiter *waiter, bool connected)
{
    if (!rule_holds(queue->apply, RULE_WORKER_STATES))
        return; /* Reading the names counts toward the budget. */
    struct list names = waiter->any ? claim_any_queues(queue->apply, waiter) : (struct list){&queue->name, 1};
    worker_note_empty_claim(queue->apply, names, waiter, connected);
}

void queue_waiter_lease_ended(struct apply *apply, uint64_t lease, struct slice tag)
{
    struct queue queue;
    struct queue_waiter waiter;
    load_waiter(apply, tag, &queue, &waiter);
    note_empty(&queue, &waiter, false);
    queue_waiter_end(&queue, &waiter, waiter.lease == lease ? OUTCOME_LEASE_OVER : OUTCOME_SESSION_OVER);
    queue_save(&queue);
}

/* A claim is cheap to repeat: when its client goes away its place is forgotten, also that of a lease. */
void queue_wait_ended(struct apply *apply, uint64_t index, struct slice tag, enum end_reason reason)
{
    struct queue queue;
    struct queue_waiter waiter;
    load_waiter(apply, tag, &queue, &waiter);
    CHECK(waiter.answer_index == index);
    enum outcome refusal = refusal_of(apply, &waiter);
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
        CHECK(row_get(apply, key_slice(&key), &row_record, &stored));
        stored.origin = moved.origin;
        stored.answer_index = moved.answer_index;
        row_put(apply, key_slice(&key), &row_record, &stored);
    }
}

void queue_waiters_end(struct queue *queue, enum outcome outcome)
{
    struct slice place = {0};
    struct queue_waiter waiter;
    while (queue_waiter_next(queue, &place, &waiter))
        if (!waiter.any) queue_waiter_end(queue, &waiter, outcome);
}
