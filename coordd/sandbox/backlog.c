/* A scheduled task counts only if ready tasks wait for its slot, because tests skip delays and backoffs themselves. */
#include "coordd/sandbox/backlog.h"

#include "base/min_max.h"
#include "coord/primitive/queue/rows/queue_index.h"
#include "coord/primitive/queue/rows/queue_lane_row.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/task_scan.h"
#include "coord/primitive/queue/transitions/queue_rate.h"
#include "coordd/node/context.h"
#include "coordd/node/leader/deferred_work.h"

static uint64_t claims_wait_ms(struct node *node, const struct skip *skip, const struct queue *queue)
{
    uint64_t wait_ms = BACKLOG_EMPTY;
    struct task_scan scan;
    struct task task;
    task_scan_begin(&scan, queue->apply, queue->name, TASK_CLAIMED, (struct slice){0});
    while (wait_ms && task_scan_next(&scan, &task))
        wait_ms = lesser(wait_ms, skipping_expiry_in_ms(node, skip, task.lease));
    return wait_ms;
}

/* For the tasks that no group or key holds back. */
static uint64_t dispatch_wait_ms(const struct queue *queue, uint64_t now_ms)
{
    const struct queue_config *config = &queue->config;
    struct key from = key_named(KEY_READY, queue->name);
    uint64_t id, at_ms;
    bool is_full = config->concurrency && queue->row.counts[TASK_CLAIMED] >= config->concurrency;
    if (is_full || !task_index_next(queue->apply->rows, &from, from.size, &id)) return BACKLOG_EMPTY;
    return rate_allows(config->rate, config, queue->row.rate_us, now_ms, &at_ms) ? 0 : at_ms - now_ms;
}

static bool lane_waits_for_rate(const struct queue *queue)
{
    struct key prefix = key_named(KEY_LANE, queue->name), from = prefix;
    struct slice key, value;
    struct lane lane;
    while (rows_seek(queue->apply->rows, key_slice(&from), &key, &value) &&
           slice_starts_with(key, key_slice(&prefix))) {
        from = key_after(key);
        if (row_get(queue->apply, slice_of(from.bytes, key.size), &lane_record, &lane) && lane.waiting &&
            lane.timer_ms)
            return true;
    }
    return false;
}

static bool has_waiting_tasks(const struct queue *queue, enum lane_kind kind, struct slice name)
{
    struct key key = key_named(KEY_LANE, queue->name);
    struct lane lane;
    key_byte(&key, (uint8_t)kind);
    key_bytes(&key, name);
    return row_get(queue->apply, key_slice(&key), &lane_record, &lane) && lane.waiting;
}

static bool lane_waits_for_retry(const struct queue *queue)
{
    struct task_scan scan;
    struct task task;
    task_scan_begin(&scan, queue->apply, queue->name, TASK_SCHEDULED, (struct slice){0});
    while (task_scan_next(&scan, &task))
        if ((task.holds_group && has_waiting_tasks(queue, LANE_GROUP, task.group)) ||
            (task.holds_key && has_waiting_tasks(queue, LANE_KEY, task.key)))
            return true;
    return false;
}

static uint64_t queue_wait_ms(struct node *node, const struct skip *skip, const struct queue *queue)
{
    uint64_t wait_ms = claims_wait_ms(node, skip, queue);
    if (queue->row.paused || !queue->row.counts[TASK_READY]) return wait_ms;
    wait_ms = lesser(wait_ms, dispatch_wait_ms(queue, entry_time_now_ms(node)));
    /* No jump passes a timer, so the next timer of any kind can represent that of a lane. */
    if (wait_ms == BACKLOG_EMPTY && (lane_waits_for_rate(queue) || lane_waits_for_retry(queue)))
        return deferred_work_timer_in_ms(node);
    return wait_ms;
}

uint64_t backlog_wait_ms(struct node *node, const struct skip *skip, struct list queues)
{
    const struct slice *names = queues.items;
    uint64_t wait_ms = BACKLOG_EMPTY;
    for (size_t i = 0; wait_ms && i < queues.count; i++) {
        struct arena arena = {0}; /* The check of a lease resets the node's arena. */
        struct apply apply;
        struct queue queue;
        apply_begin(&apply, node->rows, &arena, node->apply.index, 0, 0);
        queue_load(&queue, &apply, names[i]);
        if (queue.exists) wait_ms = lesser(wait_ms, queue_wait_ms(node, skip, &queue));
        arena_free(&arena);
    }
    return wait_ms;
}
