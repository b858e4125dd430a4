#include "coord/primitive/queue/transitions/queue_renew.h"

#include "coord/level.h"
#include "coord/primitive/queue/rows/queue_renew_row.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/task_lookup.h"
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

/* `group` is empty in a pass over the whole queue. */
static void defer_rest(struct queue *queue, struct slice group, uint64_t since, enum task_state state,
                       struct slice cursor)
{
    struct key rest = {.size = 0};
    key_name(&rest, queue->name);
    if (group.size) key_name(&rest, group);
    key_number(&rest, since);
    key_byte(&rest, (uint8_t)state);
    key_bytes(&rest, cursor);
    work_defer(queue->apply, QUEUE_CODE,
               queue_work_tag(queue->apply, group.size ? WORK_GROUP : WORK_RENEW, key_slice(&rest)));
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
                defer_rest(queue, (struct slice){0}, queue->row.renews, state,
                           before.state == state ? task_cursor(queue->apply, &before) : cursor);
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
    bool limits = is_stricter(now->group_concurrency, before->group_concurrency) ||
                  is_stricter(now->key_concurrency, before->key_concurrency) ||
                  (now->group_rate && !before->group_rate) || (now->key_rate && !before->key_rate);
    bool blocked = before->group_on_fail == GROUP_BLOCK, skips = now->group_on_fail != GROUP_BLOCK;
    bool frees = blocked && ((before->group_concurrency == 1 && (skips || now->group_concurrency != 1)) ||
                             (skips && queue->row.set_groups));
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

/* --- one group --- */

static void set_renews(struct queue *queue, struct slice name, uint64_t since)
{
    struct task_group group = task_group_get(queue, name);
    group.renews = since;
    task_group_put(queue, name, &group);
}

/* In an ordered group, this is true after the first ready task. */
static bool all_ready_wait(struct queue *queue, struct slice name)
{
    return lookup_is_complete(queue->apply) &&
           lane_waiting(queue, name) == task_group_get(queue, name).counts[TASK_READY];
}

/* A task that has changed state after `since` has met the closed lane. */
static void renew_group(struct queue *queue, struct slice name, uint64_t since, enum task_state state,
                        struct slice cursor)
{
    struct task task;
    struct task_scan scan;
    for (size_t visited = 0; state; state = state_after(state), cursor = (struct slice){0}) {
        CHECK(task_scan_begin_group(&scan, queue->apply, queue->name, name, state, cursor));
        while (!(state == TASK_READY && all_ready_wait(queue, name)) && task_scan_next(&scan, &task) &&
               task.order <= since) {
            if (visited++ == thresholds.task_step) {
                defer_rest(queue, name, since, state, cursor);
                return;
            }
            cursor = task_cursor(queue->apply, &task);
            if (slice_equal(task.group, name)) lane_renew(queue, &task);
        }
    }
    set_renews(queue, name, 0);
    lane_look(queue, LANE_GROUP, name);
}

void task_group_apply_limits(struct queue *queue, struct slice name, struct group_limits before)
{
    const struct group_limits now = task_group_limits(queue, name);
    bool limits = (now.is_closed && !before.is_closed) || is_stricter(now.concurrency, before.concurrency) ||
                  (now.rate && !before.rate);
    bool frees = (before.concurrency == 1 && now.concurrency != 1) || task_group_get(queue, name).renews;
    if (limits || frees) set_renews(queue, name, queue->apply->index);
    lane_look(queue, LANE_GROUP, name);
    if (limits || frees)
        renew_group(queue, name, queue->apply->index, frees ? TASK_SCHEDULED : TASK_CLAIMED,
                    (struct slice){0});
}

void task_group_apply_limits_deferred(struct apply *apply, struct slice rest)
{
    struct queue queue;
    struct slice state;
    uint64_t since;
    queue_load(&queue, apply, slice_take_until(&rest, 0));
    struct slice name = slice_take_until(&rest, 0);
    CHECK(take_u64be(&rest, &since) && take_bytes(&rest, 1, &state));
    if (task_group_get(&queue, name).renews != since) return;
    renew_group(&queue, name, since, state.data[0], rest);
    queue_hand_out(&queue);
    queue_save(&queue);
}
