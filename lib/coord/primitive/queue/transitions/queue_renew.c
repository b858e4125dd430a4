#include "coord/primitive/queue/transitions/queue_renew.h"

#include "coord/level.h"
#include "coord/primitive/queue/rows/queue_renew_row.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/task_scan.h"
#include "coord/primitive/queue/transitions/queue_dispatch.h"
#include "coord/primitive/queue/transitions/queue_lane.h"
#include "coord/thresholds.h"

static const enum task_state order[] = {TASK_SCHEDULED, TASK_CLAIMED, TASK_READY, 0};

static enum task_state state_after(enum task_state state)
{
    size_t i = 0;
    while (order[i] != state) i++;
    return order[i + 1];
}

static void defer_rest(struct queue *queue, enum task_state state, struct slice cursor)
{
    struct key rest = {.size = 0};
    key_name(&rest, queue->name);
    key_number(&rest, queue->row.renews);
    key_byte(&rest, (uint8_t)state);
    key_bytes(&rest, cursor);
    work_defer(queue->apply, QUEUE_CODE, queue_work_tag(queue->apply, WORK_RENEW, key_slice(&rest)));
}

static void renew(struct queue *queue, enum task_state state, struct slice cursor)
{
    struct task task, before = {0};
    struct task_scan scan;
    size_t visited = 0;
    queue->renewing = queue->changed = true;
    for (; state; state = state_after(state), cursor = (struct slice){0}) {
        CHECK(task_scan_begin(&scan, queue->apply, queue->name, state, cursor));
        while (task_scan_next(&scan, &task)) {
            if (visited++ == thresholds.task_step) {
                defer_rest(queue, state, before.state == state ? task_cursor(queue->apply, &before) : cursor);
                queue_renew_store_progress(queue, &before);
                queue->renewing = false;
                return;
            }
            before = task;
            lane_renew(queue, &task);
        }
    }
    queue->renewing = false;
    queue->row.renews = 0;
    queue_renew_store_progress(queue, NULL);
}

/* Compares two limits, where 0 means unlimited. */
static bool is_stricter(uint64_t now, uint64_t before)
{
    return now && (!before || now < before);
}

void queue_apply_limits(struct queue *queue, const struct queue_config *before)
{
    const struct queue_config *now = &queue->config;
    struct queue then = {.config = *before};
    bool limits = is_stricter(now->group_concurrency, before->group_concurrency) ||
                  is_stricter(now->key_concurrency, before->key_concurrency) ||
                  (now->group_rate && !before->group_rate) || (now->key_rate && !before->key_rate);
    bool frees = queue_blocks_group(&then) && !queue_blocks_group(queue);
    if (!rule_holds(queue->apply, RULE_QUEUE_LIMITS) || !(limits || frees || queue->row.renews)) return;
    queue->row.renews = queue->apply->index;
    renew(queue, order[0], (struct slice){0});
}

void queue_apply_limits_deferred(struct apply *apply, struct slice rest)
{
    struct queue queue;
    struct slice state;
    uint64_t since;
    struct slice name = slice_take_until(&rest, 0);
    CHECK(take_u64be(&rest, &since) && take_bytes(&rest, 1, &state));
    queue_load(&queue, apply, name);
    if (!queue.row.renews) queue_renew_store_progress(&queue, NULL); /* The queue may have been deleted. */
    if (queue.row.renews != since) return;
    renew(&queue, state.data[0], rest);
    queue_hand_out(&queue);
    queue_save(&queue);
}
