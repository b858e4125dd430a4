#include "coord/primitive/queue/task_usage.h"

#include "base/hash.h"
#include "coord/budget.h"
#include "coord/object/quota_rows.h"
#include "coord/object/storage_space.h"
#include "coord/thresholds.h"

enum {
    TASK_BASE_BYTES = 128, /* This stands for a task's metadata, so that a quota also limits empty tasks. */
};

static const uint8_t migration_key[] = {KEY_USAGE, USAGE_OF_TASKS};

/* Returns the size that a stored task should count as. */
static uint64_t stored_bytes(struct apply *apply, const struct task *task)
{
    struct task_body body;
    struct slice result = {0};
    struct key key = key_numbered(KEY_TASK_RESULT, task->id);
    task_body_peek(apply, task, &body);
    size_t result_size =
        task->state == TASK_DONE && rows_get(apply->rows, key_slice(&key), &result) ? result.size : 0;
    budget_move(apply, result_size);
    return TASK_BASE_BYTES + task_content_size(&body.content) + result_size + task->error_bytes;
}

static void resize(struct queue *queue, struct task *task, uint64_t bytes)
{
    queue->row.bytes += bytes - task->bytes;
    if (task->evictable) queue->row.evictable += bytes - task->bytes;
    queue->changed = true;
    task->bytes = bytes;
}

static const struct storage_quota *quota_of(struct queue *queue)
{
    if (!queue->quota_known) queue->quota = storage_quota_of(queue->apply, "/queues/", queue->name);
    queue->quota_known = true;
    return &queue->quota;
}

uint64_t task_usage_saved_bytes(const struct queue *queue, bool level_6)
{
    return queue->saved_bytes || level_6 || !queue->saved_settings ? queue->saved_bytes : STORAGE_ROW_BYTES;
}

/* Below level 8, only its value shows that a retention was set. */
static void infer_retention(struct queue *queue)
{
    const struct queue_config *config = queue->row.config;
    if (!config || !rule_holds(queue->apply, RULE_RETAINED_TASKS_KEPT)) return;
    queue->row.retains_done |= config->retain_done_ms != queue_config_default.retain_done_ms;
    queue->row.retains_cancelled |= config->retain_cancelled_ms != queue_config_default.retain_cancelled_ms;
}

void task_usage_save(struct queue *queue)
{
    struct storage_change of_tasks = {.bytes = queue->row.bytes - queue->saved_bytes};
    uint64_t bytes = task_usage_saved_bytes(queue, false), evictable = queue->saved_evictable,
             retained = queue->saved_retained;
    CHECK(queue->row.evictable <= queue->row.bytes);
    infer_retention(queue);
    task_usage_mark_saved(queue);
    struct storage_change change = {.bytes = task_usage_saved_bytes(queue, false) - bytes,
                                    .evictable = queue->saved_evictable - evictable,
                                    .retained = queue->saved_retained - retained};
    if (change.bytes || change.evictable || change.retained)
        storage_quota_count(queue->apply, quota_of(queue), quota_of(queue)->use.level_6 ? of_tasks : change);
    queue->quota_known = false;
}

bool task_usage_exceeds_quota(struct queue *queue)
{
    const struct storage_quota_use *use = &quota_of(queue)->use;
    return use->bytes > use->max_bytes;
}

static bool moves_within_quota(struct queue *queue, const struct task_spec *spec)
{
    return spec->moved_from.size &&
           slice_equal(quota_of(queue)->use.name,
                       storage_quota_of(queue->apply, "/queues/", spec->moved_from).use.name);
}

/* Dead letters and firings are always accepted, because no client could send them again. */
bool task_usage_admits(struct queue *queue, const struct task_spec *spec, const struct task *replaced,
                       struct slice *detail)
{
    if (spec->is_letter || spec->is_firing || moves_within_quota(queue, spec)) return true;
    uint64_t bytes = TASK_BASE_BYTES + task_content_size(&spec->options.content);
    const struct storage_quota *quota = quota_of(queue);
    *detail = storage_quota_excess(queue->apply, quota, task_usage_saved_bytes(queue, quota->use.level_6),
                                   queue->row.bytes + bytes - (replaced ? replaced->bytes : 0));
    return !detail->size;
}

void task_usage_set_body(struct queue *queue, struct task *task, const struct task_body *body)
{
    if (rule_holds(queue->apply, RULE_TASK_BYTES))
        resize(queue, task, TASK_BASE_BYTES + task_content_size(&body->content) + task->error_bytes);
}

void task_usage_add_result(struct queue *queue, struct task *task, struct slice result)
{
    if (task->bytes && result.size) resize(queue, task, task->bytes + result.size);
}

void task_usage_set_errors(struct queue *queue, struct task *task, uint64_t bytes)
{
    if (task->bytes) resize(queue, task, task->bytes - task->error_bytes + bytes);
    task->error_bytes = bytes;
}

void task_usage_remove(struct queue *queue, struct task *task)
{
    resize(queue, task, 0);
}

/* --- eviction --- */

static bool may_be_evicted(const struct apply *apply, const struct task *task)
{
    return task_is_terminal(task->state) && task->state != TASK_DEAD && rule_holds(apply, RULE_TASKS_EVICTED);
}

static void set_evictable(struct queue *queue, struct task *task, bool evictable)
{
    if (task->evictable == evictable) return;
    task->evictable = evictable;
    queue->row.evictable += evictable ? task->bytes : -task->bytes;
    queue->changed = true;
}

void task_usage_classify(struct queue *queue, struct task *task)
{
    set_evictable(queue, task, may_be_evicted(queue->apply, task));
}

static void evict_or_pin(struct queue *queue, struct task *task)
{
    if (task->dependants && task->evictable) {
        set_evictable(queue, task, false);
        task_put(queue->apply, task);
    }
    task_forget_or_keep(queue, task->id);
}

/* Done tasks go last, because they have results. */
void task_usage_evict(struct queue *queue, uint64_t bytes)
{
    static const enum task_state states[] = {TASK_EXPIRED, TASK_CANCELLED, TASK_DONE};
    const uint64_t before = queue->row.bytes;
    infer_retention(queue);
    if (task_usage_retains(queue)) {
        queue->changed = true; /* Saving it corrects the quota's counters. */
        return;
    }
    for (size_t i = 0; i < sizeof states / sizeof *states; i++) {
        struct task_scan scan;
        struct task task;
        uint64_t left = queue->row.counts[states[i]];
        if (left > thresholds.evicted_tasks) left = thresholds.evicted_tasks;
        CHECK(task_scan_begin(&scan, queue->apply, queue->name, states[i], (struct slice){0}));
        for (; left && queue->row.evictable && before - queue->row.bytes < bytes &&
               task_scan_next(&scan, &task);
             left--) {
            evict_or_pin(queue, &task);
            if (budget_moved_over(queue->apply, MOVED_DEFER)) break;
        }
    }
}

/* Brings the size and the class of a stored task up to date. */
static void recount_task(struct apply *apply, uint64_t id)
{
    struct task task;
    struct queue queue;
    if (!task_get(apply, id, &task) || (task.bytes && task.evictable == may_be_evicted(apply, &task))) return;
    queue_load(&queue, apply, task.queue);
    if (!task.bytes) resize(&queue, &task, stored_bytes(apply, &task));
    task_usage_classify(&queue, &task);
    task_put(apply, &task);
    queue_save(&queue);
}

void task_usage_unpin(struct apply *apply, const struct task *task)
{
    if (task->evictable || !may_be_evicted(apply, task)) return;
    struct key tag = {.size = 0};
    key_byte(&tag, USAGE_UNPIN);
    key_number(&tag, task->id);
    work_defer(apply, USAGE_CODE, key_slice(&tag));
}

void task_usage_unpin_deferred(struct apply *apply, struct slice rest)
{
    uint64_t id;
    CHECK(take_u64be(&rest, &id));
    recount_task(apply, id);
}

/* --- the migration --- */

bool task_usage_is_complete(struct rows *rows)
{
    return !rows_has(rows, slice_of(migration_key, sizeof migration_key));
}

static void migrate_later(struct apply *apply, uint64_t id)
{
    struct key tag = {.size = 0};
    key_byte(&tag, USAGE_OF_TASKS);
    key_number(&tag, id);
    if (rule_holds(apply, RULE_TASKS_EVICTED)) key_number(&tag, apply->level);
    work_defer(apply, USAGE_CODE, key_slice(&tag));
}

/* From level 7, a new pass replaces the unfinished pass of a lower level. */
void task_usage_begin_migration(struct apply *apply)
{
    struct key from = key_of(KEY_TASK);
    uint64_t first;
    if (rule_holds(apply, RULE_TASKS_EVICTED))
        rows_delete(apply->rows, slice_of(migration_key, sizeof migration_key));
    if (!rule_holds(apply, RULE_TASK_BYTES) || !task_usage_is_complete(apply->rows) ||
        !queue_next_id(apply, &from, 1, &first))
        return;
    rows_set_number(apply->rows, slice_of(migration_key, sizeof migration_key), task_last_id(apply));
    migrate_later(apply, first);
}

void task_usage_migrate(struct apply *apply, struct slice position)
{
    struct slice key = slice_of(migration_key, sizeof migration_key);
    uint64_t id, level, last = rows_number(apply->rows, key);
    CHECK(take_u64be(&position, &id));
    if (rule_holds(apply, RULE_TASKS_EVICTED) && (!take_u64be(&position, &level) || level != apply->level))
        return;
    struct key from = key_numbered(KEY_TASK, id);
    for (size_t done = 0; queue_next_id(apply, &from, 1, &id) && id <= last; done++) {
        if (done == thresholds.measured_tasks || (done && budget_moved_over(apply, MOVED_DEFER))) {
            migrate_later(apply, id);
            return;
        }
        recount_task(apply, id);
    }
    rows_delete(apply->rows, key);
}

/* Each queue's bytes are weighted with a hash of its name, so that one sum checks all queues. */
void task_usage_check(struct apply *apply)
{
    uint64_t id, balance = 0, evictable = 0;
    struct slice key, value;
    for (struct key from = key_of(KEY_TASK); queue_next_id(apply, &from, 1, &id);) {
        struct task task;
        CHECK(task_get(apply, id, &task) && (!task.bytes || task.bytes == stored_bytes(apply, &task)));
        balance += task.bytes * hash_bytes(HASH_BEGIN, task.queue);
        CHECK(!task.evictable || (task_is_terminal(task.state) && task.state != TASK_DEAD));
        if (task.evictable) evictable += task.bytes * hash_bytes(HASH_BEGIN, task.queue);
    }
    for (struct key from = key_of(KEY_QUEUE); rows_next(apply->rows, &from, 1, &key, &value);) {
        struct queue queue;
        queue_load(&queue, apply, slice_skip(key, 1));
        balance -= queue.row.bytes * hash_bytes(HASH_BEGIN, queue.name);
        evictable -= queue.row.evictable * hash_bytes(HASH_BEGIN, queue.name);
    }
    CHECK(!balance && !evictable);
}
