#include "coord/primitive/queue/transitions/queue_lane.h"

#include "base/min_max.h"
#include "coord/background/timer_line.h"
#include "coord/background/work_turns.h"
#include "coord/level.h"
#include "coord/primitive/queue/rows/queue_index.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/task_group.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/transitions/queue_rate.h"
#include "coord/primitive/queue/transitions/queue_ready.h"
#include "coord/thresholds.h"

bool task_blocks_group(struct queue *queue, const struct task *task)
{
    return task_group_limits(queue, task->group).concurrency == 1 &&
           queue->config.group_on_fail == GROUP_BLOCK;
}

static struct group_limits limits_of(struct queue *queue, enum lane_kind kind, struct slice name)
{
    if (kind == LANE_GROUP) return task_group_limits(queue, name);
    return (struct group_limits){queue->config.key_concurrency, queue->config.key_rate, false};
}

/* --- a lane in hand --- */

struct lane_hand {
    struct queue *queue;
    struct lane row;
    enum lane_kind kind;
    struct slice name;
    uint64_t concurrency, rate;
    bool is_closed;
};

static struct slice lane_what(struct lane_hand *lane)
{
    struct apply *apply = lane->queue->apply;
    struct key key = lane_key(lane->queue->name, lane->kind, lane->name);
    return queue_work_tag(apply, WORK_LANE, slice_skip(key_slice(&key), 1));
}

static struct lane_hand take(struct queue *queue, enum lane_kind kind, struct slice name)
{
    const struct group_limits limits = limits_of(queue, kind, name);
    struct lane_hand lane = {.queue = queue,
                             .kind = kind,
                             .name = name,
                             .concurrency = limits.concurrency,
                             .rate = limits.rate,
                             .is_closed = limits.is_closed};
    struct key key = lane_key(queue->name, kind, name);
    row_get(queue->apply, key_slice(&key), &lane_record, &lane.row);
    return lane;
}

static bool limited(struct queue *queue, enum lane_kind kind, struct slice name)
{
    if (!name.size) return false;
    const struct group_limits limits = limits_of(queue, kind, name);
    return limits.concurrency || limits.rate || limits.is_closed;
}

/* Those that passed are as good as handed out. */
static bool rate_lets_pass(const struct lane_hand *lane, uint64_t *at_ms)
{
    const struct queue_config *config = &lane->queue->config;
    uint64_t now_ms = lane->queue->apply->time_ms, unclaimed = lane->row.unclaimed;
    if (!unclaimed || !rule_holds(lane->queue->apply, RULE_RATE_AT_DISPATCH))
        return rate_allows(lane->rate, config, lane->row.rate_us, now_ms, at_ms);
    uint64_t rate_us = rate_taken(lane->rate, config, lane->row.rate_us, now_ms) +
                       (unclaimed - 1) * rate_interval_us(lane->rate, config);
    if (rate_us <= now_ms * 1000 + rate_slack_us(lane->rate, config)) return true;
    *at_ms = (rate_us - rate_slack_us(lane->rate, config) + 999) / 1000;
    return false;
}

/* May another pass? When it is the rate that says no, *at_ms is when to look again. */
static bool may_pass(const struct lane_hand *lane, uint64_t *at_ms)
{
    *at_ms = 0;
    if (lane->is_closed) return false;
    if (lane->row.blockers || (lane->concurrency && lane->row.held >= lane->concurrency)) return false;
    if (!lane->rate) return true;
    return lane->row.unclaimed < lane->queue->config.rate_burst && rate_lets_pass(lane, at_ms);
}

static void charge(struct lane_hand *lane)
{
    lane->row.rate_us =
        rate_taken(lane->rate, &lane->queue->config, lane->row.rate_us, lane->queue->apply->time_ms);
}

static void pass(struct lane_hand *lane)
{
    lane->row.held++;
    lane->row.unclaimed++;
    if (!rule_holds(lane->queue->apply, RULE_RATE_AT_DISPATCH)) charge(lane);
}

static void hold(const struct lane_hand *lane, struct task *task)
{
    if (lane->kind == LANE_GROUP)
        task->holds_group = true;
    else
        task->holds_key = true;
}

/* A task that waited for its group goes behind the heads of all others that have come up by now: so groups of
 * one priority take turns, and others that came later stay behind it. `waited`: else it is new, or the head
 * is ready again. */
static void take_turn(struct queue *queue, struct task *task, bool waited)
{
    struct list *turns = &queue->row.turns;
    uint64_t now_ms = queue->apply->time_ms, at_ms = task->since_ms;
    if (!rule_holds(queue->apply, RULE_GROUP_TURNS)) return;
    size_t count = larger(task->priority, QUEUE_PRIORITY_AGING_MAX) + 1;
    if (turns->count < count) {
        uint64_t *items = arena_alloc(queue->apply->arena, count * sizeof *items);
        if (turns->count) memcpy(items, turns->items, turns->count * sizeof *items);
        *turns = (struct list){items, count};
    }
    uint64_t *last_ms = (uint64_t *)turns->items + task->priority;
    if (waited) {
        at_ms = *last_ms < now_ms ? *last_ms + 1 : now_ms;
        if (at_ms < task->since_ms) at_ms = task->since_ms;
        task->rank = task_rank(queue, task, at_ms);
    }
    if (*last_ms < at_ms) *last_ms = at_ms;
    queue->changed = true;
}

/* Looks after the deferred look, the timer and the row itself. */
static void put(struct lane_hand *lane)
{
    struct apply *apply = lane->queue->apply;
    struct lane *row = &lane->row;
    struct key key = lane_key(lane->queue->name, lane->kind, lane->name);
    uint64_t at_ms, charged_ms = (row->rate_us + 999) / 1000;
    if (row->waiting && may_pass(lane, &at_ms)) {
        if (!row->deferred) work_defer_for(apply, QUEUE_CODE, lane->queue->name, lane_what(lane));
        row->deferred = true;
        at_ms = 0;
    } else if (!row->waiting) {
        bool alone = !row->held && !row->deferred && charged_ms > apply->time_ms;
        at_ms = alone ? charged_ms : 0;
    }
    if (at_ms != row->timer_ms)
        timer_line_move(apply, &row->timer_ms, at_ms,
                        (struct line_timer){lane->queue->name, lane_what(lane), QUEUE_CODE, false});
    if (row->held || row->waiting || row->blockers || row->deferred || row->timer_ms)
        row_put(apply, key_slice(&key), &lane_record, row);
    else
        rows_delete(apply->rows, key_slice(&key));
}

/* --- tasks on their way --- */

static void wait_in(struct lane_hand *lane, struct task *task)
{
    struct key key = lane_waiting_key(lane->queue->name, lane->kind, lane->name);
    key_number(&key, task->id);
    rows_put(lane->queue->apply->rows, key_slice(&key), slice_of(NULL, 0));
    lane->row.waiting++;
    task->stage = lane->kind == LANE_GROUP ? STAGE_GROUP : STAGE_KEY;
}

/* Limits that are new come to all that are ready, one after the other: who becomes ready meanwhile is last.
 */
static bool is_limited_later(const struct queue *queue, const struct task *task)
{
    return queue->row.renews && !queue->renewing && task->order == queue->apply->index;
}

static bool is_blocked(struct queue *queue, enum lane_kind kind, struct slice name)
{
    bool may_be =
        kind == LANE_KEY && name.size && queue_working(&queue->row) && queue->apply->level >= FORMER_LEVEL;
    return may_be && take(queue, kind, name).row.blockers;
}

/* True: it has the slot, or needs none. False: it waits. */
static bool enter(struct queue *queue, struct task *task, enum lane_kind kind)
{
    struct slice name = kind == LANE_GROUP ? task->group : task->key;
    bool holds = kind == LANE_GROUP ? task->holds_group : task->holds_key;
    uint64_t at_ms;
    if (!name.size) return true;
    bool is_free = !holds && (!limited(queue, kind, name) || is_limited_later(queue, task));
    if (is_free && !is_blocked(queue, kind, name)) return true;
    struct lane_hand lane = take(queue, kind, name);
    if (holds) {
        lane.row.unclaimed++;
    } else if (!lane.row.waiting && may_pass(&lane, &at_ms)) {
        pass(&lane);
        hold(&lane, task);
        holds = true;
    } else {
        wait_in(&lane, task);
    }
    if (holds && kind == LANE_GROUP) take_turn(queue, task, false);
    put(&lane);
    return holds;
}

static void go_on_from_group(struct queue *queue, struct task *task)
{
    if (!enter(queue, task, LANE_KEY)) return;
    task_put_ready(queue, task);
    task->stage = STAGE_READY;
}

void lane_enter(struct queue *queue, struct task *task)
{
    if (queue->row.set_groups && task_group_limits(queue, task->group).is_closed)
        lane_give_back(queue, task, false);
    if (task->former_wait)
        task->stage = STAGE_FORMER;
    else if (enter(queue, task, LANE_GROUP))
        go_on_from_group(queue, task);
}

static bool first_waiting(struct lane_hand *lane, uint64_t *id)
{
    struct key from = lane_waiting_key(lane->queue->name, lane->kind, lane->name);
    const size_t head = from.size;
    bool found = lane->row.waiting && queue_next_id(lane->queue->apply, &from, head, id);
    return found;
}

static void stop_waiting(struct lane_hand *lane, uint64_t id)
{
    struct key key = lane_waiting_key(lane->queue->name, lane->kind, lane->name);
    key_number(&key, id);
    CHECK(rows_delete(lane->queue->apply->rows, key_slice(&key)));
    lane->row.waiting--;
}

/* Lets through whom the lane has room for. The tasks that pass are not in anybody's hand: they waited. */
static void advance(struct lane_hand *lane)
{
    struct queue *queue = lane->queue;
    uint64_t at_ms, passed[LANE_TASKS_MAX];
    struct task task;
    size_t count = 0;
    while (count < thresholds.lane_tasks && may_pass(lane, &at_ms) && first_waiting(lane, &passed[count])) {
        stop_waiting(lane, passed[count++]);
        pass(lane);
    }
    put(lane);
    for (size_t i = 0; i < count; i++) {
        CHECK(task_get(queue->apply, passed[i], &task));
        hold(lane, &task);
        if (lane->kind == LANE_GROUP) {
            take_turn(queue, &task, true);
            go_on_from_group(queue, &task);
        } else {
            task_put_ready(queue, &task);
            task.stage = STAGE_READY;
        }
        task_put(queue->apply, &task);
        queue->changed = true;
    }
}

void lane_look(struct queue *queue, enum lane_kind kind, struct slice name)
{
    struct lane_hand lane = take(queue, kind, name);
    advance(&lane);
}

/* One of those that passed and are not claimed has left the state ready. */
static void leave_unclaimed(struct queue *queue, enum lane_kind kind, struct slice name)
{
    struct lane_hand lane = take(queue, kind, name);
    CHECK(lane.row.unclaimed);
    lane.row.unclaimed--;
    put(&lane);
}

void lane_leave(struct queue *queue, struct task *task)
{
    if (task->stage == STAGE_READY) {
        CHECK(task_remove_ready(queue, task));
    } else if (task->stage != STAGE_FORMER) {
        bool group = task->stage == STAGE_GROUP;
        struct lane_hand lane = take(queue, group ? LANE_GROUP : LANE_KEY, group ? task->group : task->key);
        stop_waiting(&lane, task->id);
        put(&lane);
    }
    task->stage = STAGE_NONE;
    if (task->holds_group) leave_unclaimed(queue, LANE_GROUP, task->group);
    if (task->holds_key) leave_unclaimed(queue, LANE_KEY, task->key);
}

static void handed_out(struct queue *queue, enum lane_kind kind, struct slice name)
{
    struct lane_hand lane = take(queue, kind, name);
    if (rule_holds(queue->apply, RULE_RATE_AT_DISPATCH)) charge(&lane);
    advance(&lane);
}

void lane_claimed(struct queue *queue, struct task *task)
{
    if (task->holds_group && task_group_limits(queue, task->group).rate)
        handed_out(queue, LANE_GROUP, task->group);
    if (task->holds_key && queue->config.key_rate) handed_out(queue, LANE_KEY, task->key);
}

uint64_t lane_rate_wait_ms(struct queue *queue, const struct task *task, enum lane_kind kind)
{
    uint64_t at_ms, now_ms = queue->apply->time_ms;
    bool group = kind == LANE_GROUP, holds = group ? task->holds_group : task->holds_key;
    uint64_t rate = limits_of(queue, kind, group ? task->group : task->key).rate;
    if (!holds || !rate || !rule_holds(queue->apply, RULE_QUEUE_LIMITS)) return 0;
    struct lane_hand lane = take(queue, kind, group ? task->group : task->key);
    return rate_lets_pass(&lane, &at_ms) ? 0 : at_ms - now_ms;
}

static void give_back(struct queue *queue, enum lane_kind kind, struct slice name)
{
    struct lane_hand lane = take(queue, kind, name);
    CHECK(lane.row.held);
    lane.row.held--;
    advance(&lane);
}

/* The limit was lowered since: who is to be tried again has no place beside the others. */
static bool is_crowded(struct queue *queue, enum lane_kind kind, struct slice name)
{
    if (!rule_holds(queue->apply, RULE_QUEUE_LIMITS)) return false;
    struct lane_hand lane = take(queue, kind, name);
    return lane.concurrency && lane.row.held > lane.concurrency;
}

void lane_give_back(struct queue *queue, struct task *task, bool keep_group)
{
    if (task->holds_key) {
        task->holds_key = false;
        give_back(queue, LANE_KEY, task->key);
    }
    if (task->holds_group && (!keep_group || is_crowded(queue, LANE_GROUP, task->group))) {
        task->holds_group = false;
        give_back(queue, LANE_GROUP, task->group);
    }
}

/* With dedup=waiting, a newer task may wait for the key's only slot. Keeping that slot without the group's could
 * deadlock, and a retry that has a slot does not wait for the key's rate. */
static bool retry_keeps_key(struct queue *queue, const struct task *task)
{
    if (!task->holds_key || task->dedup != DEDUP_WAITING || queue->config.key_concurrency != 1 ||
        queue->config.key_rate || !rule_holds(queue->apply, RULE_NEWEST_OF_KEY))
        return false;
    return !task->group.size || (task->holds_group && task_blocks_group(queue, task));
}

void lane_keep_for_retry(struct queue *queue, struct task *task)
{
    if (retry_keeps_key(queue, task))
        lane_keep(queue, task);
    else
        lane_give_back(queue, task, task_blocks_group(queue, task));
}

void lane_keep(struct queue *queue, struct task *task)
{
    bool crowded = task->holds_key && is_crowded(queue, LANE_KEY, task->key);
    if (crowded || (task->holds_group && is_crowded(queue, LANE_GROUP, task->group)))
        lane_give_back(queue, task, true);
}

/* --- workers that are stopping --- */

static void occupy(struct queue *queue, struct task *task, enum lane_kind kind, struct slice name)
{
    struct lane_hand lane = take(queue, kind, name);
    lane.row.held++;
    hold(&lane, task);
    put(&lane);
}

void lane_occupy_all(struct queue *queue, struct task *task)
{
    if (task->group.size && !task->holds_group) occupy(queue, task, LANE_GROUP, task->group);
    if (task->key.size && !task->holds_key) occupy(queue, task, LANE_KEY, task->key);
}

void lane_block_key(struct queue *queue, struct task *task)
{
    if (task->blocks_key) return;
    struct lane_hand lane = take(queue, LANE_KEY, task->key);
    lane.row.blockers++;
    task->blocks_key = true;
    put(&lane);
}

bool lane_key_is_blocked(struct queue *queue, struct slice key)
{
    return is_blocked(queue, LANE_KEY, key);
}

void lane_unblock_key(struct queue *queue, struct task *task)
{
    struct lane_hand lane = take(queue, LANE_KEY, task->key);
    CHECK(lane.row.blockers);
    lane.row.blockers--;
    task->blocks_key = false;
    advance(&lane);
}

/* --- new settings --- */

static void hold_claimed(struct queue *queue, struct task *task, enum lane_kind kind, struct slice name)
{
    if (limited(queue, kind, name)) occupy(queue, task, kind, name);
}

/* Back to its lanes: all of its group that are ready are let through anew, in their order. */
static void line_up(struct queue *queue, struct task *task)
{
    lane_leave(queue, task);
    lane_give_back(queue, task, true);
    if (!limited(queue, LANE_GROUP, task->group)) {
        lane_give_back(queue, task, false);
        lane_enter(queue, task);
        task_put(queue->apply, task);
        return;
    }
    struct lane_hand lane = take(queue, LANE_GROUP, task->group);
    wait_in(&lane, task);
    lane.row.held -= task->holds_group;
    task->holds_group = false;
    task_put(queue->apply, task);
    advance(&lane);
}

bool lane_hold_back(struct queue *queue, struct task *task)
{
    if (!task_group_limits(queue, task->group).is_closed &&
        !(task->holds_group && is_crowded(queue, LANE_GROUP, task->group)))
        return false;
    line_up(queue, task);
    queue->changed = true;
    return true;
}

uint64_t lane_waiting(struct queue *queue, struct slice group)
{
    return take(queue, LANE_GROUP, group).row.waiting;
}

/* With group_on_fail=skip, an immediate retry does not take back the slot that it has just passed on. */
bool lane_give_way(struct queue *queue, struct task *task)
{
    struct task older;
    uint64_t id;
    if (task_group_limits(queue, task->group).concurrency != 1 ||
        !rule_holds(queue->apply, RULE_GROUP_ORDER_HOLDS))
        return false;
    struct key from = lane_waiting_key(queue->name, LANE_GROUP, task->group);
    const size_t head = from.size;
    if (!queue_next_id(queue->apply, &from, head, &id) || id > task->id) return false;
    CHECK(task_get(queue->apply, id, &older));
    bool is_skipped = !task_blocks_group(queue, task) && older.attempts > older.redriven_after;
    if (is_skipped && (!queue_next_id(queue->apply, &from, head, &id) || id > task->id)) return false;
    line_up(queue, task);
    queue->changed = true;
    return true;
}

/* By claimed tasks a limit may be passed; nobody else gets through until there is room again. */
void lane_renew(struct queue *queue, struct task *task)
{
    if (task->state == TASK_READY && task->stage != STAGE_GROUP && task->stage != STAGE_FORMER) {
        line_up(queue, task);
    } else if (task->state == TASK_CLAIMED) {
        if (!task->holds_group) hold_claimed(queue, task, LANE_GROUP, task->group);
        if (!task->holds_key) hold_claimed(queue, task, LANE_KEY, task->key);
        task_put(queue->apply, task);
    } else if (task->state == TASK_SCHEDULED &&
               (task->holds_key || (task->holds_group && !task_blocks_group(queue, task)))) {
        lane_give_back(queue, task, task_blocks_group(queue, task));
        task_put(queue->apply, task);
    }
}

/* --- timers, deferred work --- */

void lane_wake(struct queue *queue, enum lane_kind kind, struct slice name, bool deferred)
{
    struct lane_hand lane = take(queue, kind, name);
    if (deferred)
        lane.row.deferred = false;
    else
        lane.row.timer_ms = 0;
    uint64_t waiting = lane.row.waiting;
    advance(&lane);
    queue->apply->steps += waiting - lane.row.waiting;
}

void queue_look_at_lanes(struct queue *queue, struct slice after)
{
    struct apply *apply = queue->apply;
    struct key prefix = key_named(KEY_LANE, queue->name), from = prefix;
    struct slice key, value, name;
    key_bytes(&from, after);
    if (after.size) key_byte(&from, 0);
    for (uint32_t looked = 0;
         rows_seek(apply->rows, key_slice(&from), &key, &value) && slice_starts_with(key, key_slice(&prefix));
         looked++) {
        if (looked == thresholds.lanes) {
            struct slice rest = slice_of(from.bytes + 1, from.size - 2); /* without the zero that goes on */
            work_defer(apply, QUEUE_CODE, queue_work_tag(apply, WORK_LANES, rest));
            return;
        }
        from = key_after(key);
        name = arena_copy(apply->arena, slice_skip(key, prefix.size));
        lane_look(queue, name.data[0] == LANE_GROUP ? LANE_GROUP : LANE_KEY, slice_skip(name, 1));
    }
}
