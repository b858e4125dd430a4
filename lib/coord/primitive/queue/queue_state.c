/* A task enters and leaves a state. */
#include "base/check.h"
#include "coord/codec/fraction.h"
#include "coord/level.h"
#include "coord/primitive/queue/queue.h"
#include "coord/primitive/queue/task_usage.h"
#include "coord/primitive/queue/queue_turns.h"
#include "coord/primitive/queue/queue_backlog.h"

enum { STRICT_BITS = 48, SURPLUS_LOOKS = 2, SHRINKING_LOOKS = 20 };

uint64_t task_rank(const struct queue *queue, const struct task *task, uint64_t at_ms)
{
    uint64_t aging_ms = task->priority <= QUEUE_PRIORITY_AGING_MAX ? queue->config.aging_ms : 0;
    return aging_ms ? at_ms + task->priority * aging_ms : task->priority << STRICT_BITS | at_ms;
}

void task_put_ready(struct queue *queue, const struct task *task)
{
    struct queue_row *row = &queue->row;
    struct ready_place place = {task->rank, task->id};
    struct key key;
    task_index_add(queue->apply, task_ready_key(&key, task));
    if (task->group.size) turns_add(queue, task);
    if (!ready_before(place, row->passed) || task_is_suspect(queue, task)) return;
    if (!row->last.rank || ready_before(place, row->first)) row->first = place;
    if (ready_before(row->last, place)) row->last = place;
    queue->changed = true;
}

bool task_remove_ready(struct queue *queue, const struct task *task)
{
    struct key key;
    if (task->group.size) turns_remove(queue, task);
    return task_index_remove(queue->apply->rows, task_ready_key(&key, task));
}

void task_rank_again(struct queue *queue, struct task *task)
{
    bool listed = task->stage == STAGE_READY && task_remove_ready(queue, task);
    task->rank = task_rank(queue, task, task->since_ms);
    if (listed) task_put_ready(queue, task);
    task_put(queue->apply, task);
}

uint64_t task_backoff_ms(const struct queue *queue, const struct task *task)
{
    const struct queue_config *config = &queue->config;
    uint64_t wait_ms = config->backoff_ms, times = task->failures + task->losses;
    uint64_t factor = fraction_millionths(config->backoff_factor);
    /* Rounding up lets a short delay grow with a factor such as 1.2. */
    for (uint64_t i = 1; i < times && wait_ms < config->backoff_max_ms && factor != FRACTION_ONE; i++)
        wait_ms = (wait_ms * factor + FRACTION_ONE - 1) / FRACTION_ONE;
    if (wait_ms > config->backoff_max_ms) wait_ms = config->backoff_max_ms;
    uint64_t dice = ((task->id ^ times << 40) * 0x9e3779b97f4a7c15u >> 32) % 1001;
    return wait_ms + wait_ms * config->backoff_jitter * dice / 100000;
}

/* Releases the task's deduplication key, if it owns one. */
static void task_free_key(struct task *task, struct apply *apply)
{
    if (!task->owns_key) return;
    struct key key = key_named(KEY_TASK_KEY, task->queue);
    key_bytes(&key, task->key);
    CHECK(rows_delete(apply->rows, key_slice(&key)));
    task->owns_key = false;
}

bool task_key_owner(struct queue *queue, struct slice name, struct task *owner)
{
    struct key key = key_named(KEY_TASK_KEY, queue->name);
    key_bytes(&key, name);
    uint64_t id = rows_number(queue->apply->rows, key_slice(&key));
    CHECK(!id || task_get(queue->apply, id, owner));
    return id;
}

bool task_gives_key_up(struct apply *apply, const struct task *owner)
{
    struct task shown = *owner;
    task_preview(apply, &shown);
    if (task_is_terminal(shown.state) || task_is_doomed(apply, owner)) return true;
    return task_is_stopping(owner) && rule_holds(apply, RULE_CANCELLED_TASKS);
}

void task_take_key(struct queue *queue, struct task *task)
{
    struct task before;
    struct key key = key_named(KEY_TASK_KEY, queue->name);
    key_bytes(&key, task->key);
    if (task_key_owner(queue, task->key, &before)) {
        task_free_key(&before, queue->apply);
        task_put(queue->apply, &before);
    }
    rows_set_number(queue->apply->rows, key_slice(&key), task->id);
    task->owns_key = true;
}

/* A failing head of an ordered group goes on blocking it. */
bool queue_blocks_group(const struct queue *queue)
{
    return queue->config.group_concurrency == 1 && queue->config.group_on_fail == GROUP_BLOCK;
}

static void depart(struct queue *queue, struct task *task)
{
    struct key key;
    CHECK(task_index_remove(queue->apply->rows, task_state_key(&key, task)) &&
          queue->row.counts[task->state]);
    queue->row.counts[task->state]--;
    if (task->state == TASK_READY) lane_leave(queue, task);
    if (task->state != TASK_CLAIMED) return;
    lease_detach(queue->apply, task->lease, QUEUE_CODE, task_tag(queue->apply, task->id));
    task->lease = 0;
}

/* Dead tasks are work that is still to be done, once redriven: they go as late as work that waits is refused.
 */
static uint64_t kept_max(const struct queue *queue, enum task_state state)
{
    const struct queue_config *config = &queue->config;
    if (state != TASK_DEAD || !rule_holds(queue->apply, RULE_DEAD_TASKS_KEPT)) return config->retain_max;
    if (!config->max_len) return UINT64_MAX;
    return config->max_len > config->retain_max ? config->max_len : config->retain_max;
}

/* Whether the queue may keep done tasks above retain_max. */
static bool keeps_more_results(struct queue *queue)
{
    return queue->row.counts[TASK_DONE] > queue->config.retain_max &&
           (!queue->row.config || queue->row.default_retain_max) &&
           rule_holds(queue->apply, RULE_MORE_RESULTS_KEPT);
}

/* Of those that are over, more than the queue keeps. */
void queue_forget_surplus(struct queue *queue, enum task_state state, uint64_t added)
{
    struct key from = key_named(KEY_TASK_STATE, queue->name);
    key_byte(&from, (uint8_t)state);
    const size_t head = from.size;
    uint64_t id;
    bool more = state == TASK_DONE && keeps_more_results(queue);
    /* A queue that has become too large sheds its additional tasks within retain_max completions. That work
     * could exceed the budget of a transaction. */
    bool shrinks = more && queue->row.bytes >= QUEUE_RESULTS_BYTES && !queue->apply->in_txn;
    for (uint64_t looks = added * (shrinks ? SHRINKING_LOOKS : SURPLUS_LOOKS); looks; looks--) {
        uint64_t most =
            more && queue->row.bytes < QUEUE_RESULTS_BYTES ? QUEUE_RESULTS_KEPT : kept_max(queue, state);
        if (queue->row.counts[state] <= most || !queue_next_id(queue->apply, &from, head, &id)) return;
        task_forget_or_keep(queue, id);
    }
}

static void count(struct queue *queue, const struct task *task)
{
    uint64_t now_ms = queue->apply->time_ms;
    struct queue_minute *minute = queue_now(queue);
    if (task->state == TASK_CLAIMED) {
        uint64_t waited_ms = task->attempt_waited_ms;
        queue->row.claimed++;
        minute->claimed++;
        minute->wait_ms += waited_ms;
        if (waited_ms > minute->wait_max_ms) minute->wait_max_ms = waited_ms;
    } else if (task->state == TASK_DONE) {
        uint64_t ran_ms = now_ms - task->claimed_ms;
        queue->row.done++;
        minute->done++;
        minute->run_ms += ran_ms;
        if (ran_ms > minute->run_max_ms) minute->run_max_ms = ran_ms;
    } else if (task->state == TASK_DEAD) {
        queue->row.dead++;
    }
}

/* `back`: to where it stood before it was claimed. */
static void arrive(struct queue *queue, struct task *task, enum task_state state, bool back)
{
    struct apply *apply = queue->apply;
    if (state == TASK_CLAIMED) task->attempt_waited_ms = apply->time_ms - task->since_ms;
    task->state = state;
    if (task->evictable || task_is_terminal(state)) task_usage_classify(queue, task);
    task->order = apply->index;
    task->since_ms = back ? task->claimed_ms - task->attempt_waited_ms : apply->time_ms;
    struct key key;
    task_index_add(apply, task_state_key(&key, task));
    queue->row.counts[state]++;
    queue->changed = true;
    if (state == TASK_READY) {
        if (!task->expires_ms && task->ttl_ms) task->expires_ms = apply->time_ms + task->ttl_ms;
        if (!back) task->rank = task_rank(queue, task, apply->time_ms);
        lane_enter(queue, task);
    }
    if (task_is_terminal(state) || (state == TASK_CLAIMED && task->dedup == DEDUP_WAITING))
        task_free_key(task, apply);
    task_set_timer(queue, task);
    task_put(apply, task);
    task_emit(queue, task, (enum queue_event)state);
    count(queue, task);
}

/* What follows for others once it stands in its rows. */
static void settle(struct queue *queue, struct task *task)
{
    if (task->state == TASK_CLAIMED) lane_claimed(queue, task);
    if (!task_is_terminal(task->state)) return;
    if (task->parents) parents_let_go(queue->apply, task);
    if (task->dependants) dependants_emit(queue, task);
    queue_want_sweep(queue);
    if (!queue->in_batch || task->state != TASK_DONE)
        queue_forget_surplus(queue, (enum task_state)task->state, 1);
}

enum task_state task_start_in_order(struct queue *queue, struct task *task)
{
    if (!task->group.size || !queue->config.group_concurrency || !queue->row.counts[TASK_SCHEDULED] ||
        !timer_line_is_behind(queue->apply, queue->name))
        return TASK_READY;
    task->not_before_ms = queue->apply->time_ms;
    task->by_wall_time = false;
    return TASK_SCHEDULED;
}

void task_begin(struct queue *queue, struct task *task, const struct task_body *body, enum task_state state)
{
    task->queue = queue->name;
    task->enqueued_ms = task->since_ms = queue->apply->time_ms;
    task->is_plain = rule_holds(queue->apply, RULE_PAYLOAD_IN_TASK_ROW); /* If the body allows it. */
    task_put_body(queue->apply, task, body);
    task_usage_set_body(queue, task, body);
    queue->row.enqueued++;
    queue_now(queue)->enqueued++;
    if (state == TASK_READY) state = task_start_in_order(queue, task);
    arrive(queue, task, state, false);
    settle(queue, task);
}

void task_enter(struct queue *queue, struct task *task, enum task_state state)
{
    bool was_claimed = task->state == TASK_CLAIMED, is_put_off = task->state == TASK_READY;
    depart(queue, task);
    if (task_is_terminal(state) || (is_put_off && state == TASK_SCHEDULED))
        lane_give_back(queue, task, false);
    else if (was_claimed)
        lane_give_back(queue, task, queue_blocks_group(queue));
    arrive(queue, task, state, false);
    settle(queue, task);
}

void task_return(struct queue *queue, struct task *task)
{
    struct task owner;
    depart(queue, task);
    lane_keep(queue, task);
    if (task->dedup == DEDUP_WAITING && !task_key_owner(queue, task->key, &owner)) task_take_key(queue, task);
    arrive(queue, task, TASK_READY, true);
}

void task_store(struct queue *queue, struct task *task)
{
    queue->changed = true;
    task_set_timer(queue, task);
    task_put(queue->apply, task);
}

void task_forget(struct queue *queue, struct task *task)
{
    CHECK(task_is_terminal(task->state) && !task_is_needed(task));
    struct key key;
    CHECK(task_index_remove(queue->apply->rows, task_state_key(&key, task)));
    queue->row.counts[task->state]--;
    queue->changed = true;
    task_usage_remove(queue, task);
    task_delete(queue->apply, task);
    task_emit(queue, task, QUEUE_TASK_FORGOTTEN);
}

/* Level 1 held dependents for tasks that cannot be redriven, so a pass looks for them again. One pass in each
 * retention period is enough. An eviction would otherwise add passes faster than the queue's turns run them. */
static bool revisits_dependants(const struct queue *queue, const struct task *task)
{
    const struct apply *apply = queue->apply;
    if (task->state != TASK_CANCELLED && task->state != TASK_EXPIRED) return false;
    if (!rule_holds(apply, RULE_DEFERRED_TURNS)) return rule_holds(apply, RULE_NEEDED_AGAIN);
    return task->since_ms + queue->config.retain_cancelled_ms <= apply->time_ms;
}

void task_forget_or_keep(struct queue *queue, uint64_t id)
{
    struct task task;
    CHECK(task_get(queue->apply, id, &task));
    if (!task_is_needed(&task)) {
        task_forget(queue, &task);
        return;
    }
    struct key key;
    CHECK(task_index_remove(queue->apply->rows, task_state_key(&key, &task)));
    bool revisits = revisits_dependants(queue, &task);
    task.order = queue->apply->index;
    task.since_ms = queue->apply->time_ms;
    task_index_add(queue->apply, task_state_key(&key, &task));
    task_put(queue->apply, &task);
    if (revisits) dependants_emit(queue, &task);
}
