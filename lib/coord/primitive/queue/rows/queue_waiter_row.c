#include "coord/primitive/queue/rows/queue_waiter_row.h"

#include "coord/primitive/queue/contract/queue_claim_fields.h"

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
const struct record queue_waiter_record = RECORD("queue_waiter", queue_waiter, row_fields);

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
           waiters_next(queue->apply, key_slice(&rows), place, &queue_waiter_record, waiter);
}

void queue_waiter_store(struct queue *queue, const struct queue_waiter *waiter)
{
    struct key key = queue_waiter_key(queue->name, waiter->arrived);
    row_put(queue->apply, key_slice(&key), &queue_waiter_record, waiter);
}
