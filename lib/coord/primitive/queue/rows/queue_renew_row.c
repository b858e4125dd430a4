#include "coord/primitive/queue/rows/queue_renew_row.h"

#include "coord/level.h"

static struct key progress_key(const struct queue *queue)
{
    struct key key = key_of(KEY_QUEUE_PASS);
    key_byte(&key, WORK_RENEW);
    key_bytes(&key, queue->name);
    return key;
}

static struct key position_of(const struct task *task)
{
    struct key position = {.size = 0};
    key_number(&position, task->order);
    key_number(&position, task->id);
    return position;
}

void queue_renew_store_progress(struct queue *queue, const struct task *last)
{
    struct key key = progress_key(queue);
    if (last && last->state == TASK_READY && rule_holds(queue->apply, RULE_DEFERRED_TURNS)) {
        struct key position = position_of(last);
        rows_put(queue->apply->rows, key_slice(&key), key_slice(&position));
    } else {
        rows_delete(queue->apply->rows, key_slice(&key));
    }
}

bool queue_limits_cover(const struct queue *queue, const struct task *task)
{
    struct key key = progress_key(queue), position = position_of(task);
    struct slice last;
    return rows_get(queue->apply->rows, key_slice(&key), &last) &&
           slice_compare(key_slice(&position), last) <= 0;
}
