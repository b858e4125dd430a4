#include "coord/primitive/queue/transitions/task_retention.h"

#include "coord/budget.h"
#include "coord/primitive/queue/contract/queue_settings.h"
#include "coord/primitive/queue/rows/queue_index.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_timers.h"
#include "coord/primitive/queue/rows/task_body.h"
#include "coord/primitive/queue/rows/task_lookup.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/rows/task_scan.h"
#include "coord/primitive/queue/rows/task_usage.h"
#include "coord/primitive/queue/transitions/queue_dependencies.h"
#include "coord/primitive/queue/transitions/queue_event.h"
#include "coord/thresholds.h"
#include "coord/primitive/queue/rows/key_history.h"

enum { SURPLUS_LOOKS = 2, SHRINKING_LOOKS = 20 };

/* The bounds of the delay between two checks of a task that others still need. It grows with the task's age. */
enum { NEEDED_MIN_MS = 1000, NEEDED_MAX_MS = 60 * 1000 };

static bool is_among_results(const struct queue_row *row, const struct task *task)
{
    return task->state == TASK_DONE && row->results.count &&
           (task->order < row->results.order ||
            (task->order == row->results.order && task->id <= row->results.id));
}

static void leave_index(struct queue *queue, const struct task *task)
{
    struct key key;
    CHECK(task_index_remove(queue->apply->rows, task_state_key(&key, task)));
    if (task->group.size) lookup_remove_state(queue, task);
    if (!is_among_results(&queue->row, task)) return;
    queue->row.results.count--;
    queue->changed = true;
}

void task_forget(struct queue *queue, struct task *task)
{
    CHECK(task_is_terminal(task->state) && !task_is_needed(task));
    if (task->parents) parents_let_all_go(queue->apply, task);
    if (task->key_order) key_history_leave(queue->apply, task);
    leave_index(queue, task);
    if (task->group.size || task->key.size) lookup_remove(queue, task);
    queue->row.counts[task->state]--;
    queue->changed = true;
    task_usage_remove(queue, task);
    task_delete(queue->apply, task);
    task_delete_contents(queue->apply, task);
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

/* Calls task_forget for this ID. If the task is still needed, restarts its retention period instead. */
static void task_forget_or_keep(struct queue *queue, uint64_t id)
{
    struct task task;
    CHECK(task_get(queue->apply, id, &task));
    if (task.state == TASK_DEAD) dependants_let_dead_go(queue->apply, &task);
    if (!task_is_needed(&task)) {
        task_forget(queue, &task);
        return;
    }
    struct key key;
    leave_index(queue, &task);
    bool revisits = revisits_dependants(queue, &task);
    task.order = queue->apply->index;
    task.since_ms = queue->apply->time_ms;
    task_index_add(queue->apply, task_state_key(&key, &task));
    if (task.group.size) lookup_add_state(queue, &task);
    task_put(queue->apply, &task);
    if (revisits) dependants_emit(queue->apply, &task);
}

/* Returns the key from which to search for done tasks that may have no result. */
static struct key after_results(const struct queue *queue)
{
    const struct task last = {.queue = queue->name,
                              .state = TASK_DONE,
                              .order = queue->row.results.order,
                              .id = queue->row.results.id};
    struct key key;
    return key_after(task_state_key(&key, &last));
}

/* Loads the first done task after the row's `results`. It ignores the tasks of this entry, because one with a lower ID
 * could still be inserted before them. */
static bool next_after_results(struct queue *queue, struct task *task)
{
    struct key from = after_results(queue);
    uint64_t id;
    if (!queue_next_id(queue->apply, &from, key_named(KEY_TASK_STATE, queue->name).size + 1, &id))
        return false;
    CHECK(task_get(queue->apply, id, task));
    return task->order < queue->apply->index;
}

/* If the task from next_after_results has a result, adds it to the row's `results`, so that no later search visits it. */
static bool joins_results(struct queue *queue, struct task *task)
{
    if (!task->result_kind) {
        struct slice result = task_result(queue->apply, task->id);
        if (result_is_null(result)) return false;
        budget_move(queue->apply, result.size);
        task_usage_mark_result(queue, task);
        task_put(queue->apply, task);
    }
    queue->row.results.order = task->order;
    queue->row.results.id = task->id;
    queue->row.results.count++;
    queue->changed = true;
    return true;
}

void queue_check_results(struct queue *queue)
{
    struct task_scan scan;
    struct task task;
    uint64_t count = 0;
    CHECK(task_scan_begin(&scan, queue->apply, queue->name, TASK_DONE, (struct slice){0}));
    for (; task_scan_next(&scan, &task) && is_among_results(&queue->row, &task); count++)
        CHECK(task.result_kind);
    CHECK(count == queue->row.results.count);
}

/* From level 2 to 10, the limit of waiting tasks also applies to dead tasks. */
static uint64_t kept_max(const struct queue *queue, enum task_state state)
{
    const struct queue_config *config = &queue->config;
    if (state != TASK_DEAD || !rule_holds(queue->apply, RULE_DEAD_TASKS_KEPT)) return config->retain_max;
    if (!config->max_len || rule_holds(queue->apply, RULE_PROMISES_RETAINED)) return UINT64_MAX;
    return config->max_len > config->retain_max ? config->max_len : config->retain_max;
}

/* Whether the queue may keep done tasks above retain_max. */
static bool keeps_more_results(struct queue *queue)
{
    return queue->row.counts[TASK_DONE] > queue->config.retain_max &&
           (!queue->row.config || queue->row.default_retain_max) &&
           rule_holds(queue->apply, RULE_MORE_RESULTS_KEPT);
}

static uint64_t done_kept_by_default(const struct queue *queue)
{
    return queue->row.bytes < QUEUE_RESULTS_BYTES ? QUEUE_RESULTS_KEPT : queue->config.retain_max;
}

/* The results that were passed do not count, so they never displace the newest tasks without a result. */
static void forget_done_without_result(struct queue *queue, uint64_t looks)
{
    const struct queue_row *row = &queue->row;
    struct task task;
    task_usage_infer_retention(queue);
    if (row->retains_done) return;
    for (; looks && row->counts[TASK_DONE] - row->results.count > done_kept_by_default(queue) &&
           next_after_results(queue, &task);
         looks--)
        if (!joins_results(queue, &task)) task_forget_or_keep(queue, task.id);
}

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
    uint64_t looks = added * (shrinks ? SHRINKING_LOOKS : SURPLUS_LOOKS);
    if (more && rule_holds(queue->apply, RULE_PROMISES_RETAINED)) {
        forget_done_without_result(queue, looks);
        return;
    }
    for (; looks; looks--) {
        uint64_t most = more ? done_kept_by_default(queue) : kept_max(queue, state);
        if (queue->row.counts[state] <= most || !queue_next_id(queue->apply, &from, head, &id)) return;
        task_forget_or_keep(queue, id);
    }
}

/* Below level 11, a row does not show whether a retain_dead with the default value was set. */
bool queue_keeps_dead(const struct queue *queue)
{
    return !queue->row.retains_dead && queue->config.retain_dead_ms == queue_config_default.retain_dead_ms &&
           rule_holds(queue->apply, RULE_PROMISES_RETAINED);
}

static uint64_t retained_ms(const struct queue *queue, enum task_state state)
{
    if (state == TASK_DONE) return queue->config.retain_done_ms;
    return state == TASK_DEAD ? queue->config.retain_dead_ms : queue->config.retain_cancelled_ms;
}

static uint64_t needed_ms(const struct task *task)
{
    uint64_t age_ms = task->since_ms - task->enqueued_ms;
    if (age_ms > NEEDED_MAX_MS) return NEEDED_MAX_MS;
    return age_ms > NEEDED_MIN_MS ? age_ms : NEEDED_MIN_MS;
}

/* Finds the oldest task in this state, and the end of its retention. Returns false if there is none. */
static bool oldest(struct queue *queue, enum task_state state, uint64_t *id, uint64_t *until_ms)
{
    struct key from = key_named(KEY_TASK_STATE, queue->name);
    struct task task;
    if (state == TASK_DEAD && queue_keeps_dead(queue)) return false;
    key_byte(&from, (uint8_t)state);
    if (!queue_next_id(queue->apply, &from, from.size, id)) return false;
    CHECK(task_get(queue->apply, *id, &task));
    uint64_t kept_ms = retained_ms(queue, state);
    if (task_is_needed(&task) && kept_ms < needed_ms(&task)) kept_ms = needed_ms(&task);
    *until_ms = task.since_ms + kept_ms;
    return true;
}

void queue_sweep(struct apply *apply, struct slice name)
{
    struct queue queue;
    uint64_t next_ms = 0, until_ms, id;
    uint32_t looked = 0;
    queue_load(&queue, apply, name);
    queue.row.sweep_timer_ms = 0;
    queue.changed = true;
    for (enum task_state state = TASK_DONE; state <= TASK_STATES; state++)
        while (oldest(&queue, state, &id, &until_ms)) {
            if (until_ms > apply->time_ms || looked == thresholds.task_step ||
                budget_moved_over(apply, MOVED_DEFER)) {
                keep_sooner(&next_ms, until_ms);
                break;
            }
            task_forget_or_keep(&queue, id);
            looked++;
        }
    keep_sooner(&next_ms, queue_minutes_forget(&queue));
    if (next_ms) queue_set_timer(&queue, WORK_SWEEP, next_ms > apply->time_ms ? next_ms : apply->time_ms + 1);
    queue_save(&queue);
}

static void evict_or_pin(struct queue *queue, struct task *task)
{
    if (task->dependants && task->evictable) {
        task_usage_set_evictable(queue, task, false);
        task_put(queue->apply, task);
    }
    task_forget_or_keep(queue, task->id);
}

/* Done tasks go last, because their producers may still wait for them. */
void task_usage_evict(struct queue *queue, uint64_t bytes)
{
    static const enum task_state states[] = {TASK_EXPIRED, TASK_CANCELLED, TASK_DONE};
    const uint64_t before = queue->row.bytes;
    task_usage_infer_retention(queue);
    if (task_usage_retains(queue)) {
        queue->changed = true; /* Saving it corrects the quota's counters. */
        return;
    }
    for (size_t i = 0; i < sizeof states / sizeof *states; i++) {
        struct task_scan scan;
        struct task task;
        uint64_t left = queue->row.counts[states[i]];
        if (left > thresholds.evicted_tasks) left = thresholds.evicted_tasks;
        bool spares_results = states[i] == TASK_DONE && rule_holds(queue->apply, RULE_PROMISES_RETAINED);
        CHECK(task_scan_begin(&scan, queue->apply, queue->name, states[i], (struct slice){0}));
        for (; left && queue->row.evictable > queue->row.result_bytes && before - queue->row.bytes < bytes &&
               (spares_results ? next_after_results(queue, &task) : task_scan_next(&scan, &task));
             left--) {
            if (!spares_results || !joins_results(queue, &task)) evict_or_pin(queue, &task);
            if (budget_moved_over(queue->apply, MOVED_DEFER)) break;
        }
    }
}
