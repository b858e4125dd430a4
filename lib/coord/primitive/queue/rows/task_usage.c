#include "coord/primitive/queue/rows/task_usage.h"

#include "coord/level.h"
#include "coord/object/quota_rows.h"
#include "coord/object/storage_space.h"
#include "coord/primitive/queue/contract/queue_settings.h"

/* `bytes` is a difference, modulo 2^64. */
static void count_evictable(struct queue *queue, const struct task *task, uint64_t bytes)
{
    queue->row.evictable += bytes;
    if (task->result_kind) queue->row.result_bytes += bytes;
}

void task_usage_resize(struct queue *queue, struct task *task, uint64_t bytes)
{
    queue->row.bytes += bytes - task->bytes;
    if (task->evictable) count_evictable(queue, task, bytes - task->bytes);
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

void task_usage_infer_retention(struct queue *queue)
{
    const struct queue_config *config = queue->row.config;
    if (!config || !rule_holds(queue->apply, RULE_RETAINED_TASKS_KEPT)) return;
    queue->row.retains_done |= config->retain_done_ms != queue_config_default.retain_done_ms;
    queue->row.retains_cancelled |= config->retain_cancelled_ms != queue_config_default.retain_cancelled_ms;
}

void task_usage_save(struct queue *queue)
{
    struct storage_change of_tasks = {.bytes = task_usage_bytes(queue) - queue->saved_bytes};
    uint64_t bytes = task_usage_saved_bytes(queue, false), evictable = queue->saved_evictable,
             retained = queue->saved_retained;
    CHECK(queue->row.evictable <= queue->row.bytes);
    task_usage_infer_retention(queue);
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

/* `growth` is a difference, modulo 2^64. */
static bool admits_growth(struct queue *queue, uint64_t growth, struct slice *detail)
{
    const struct storage_quota *quota = quota_of(queue);
    *detail = storage_quota_excess(queue->apply, quota, task_usage_saved_bytes(queue, quota->use.level_6),
                                   task_usage_bytes(queue) + growth);
    return !detail->size;
}

/* Dead letters and firings are always accepted, because no client could send them again. */
bool task_usage_admits(struct queue *queue, const struct task_spec *spec, const struct task *replaced,
                       struct slice *detail)
{
    if (spec->is_letter || spec->is_firing || moves_within_quota(queue, spec)) return true;
    uint64_t bytes = TASK_BASE_BYTES + task_content_size(&spec->options.content);
    return admits_growth(queue, bytes - (replaced ? replaced->bytes : 0), detail);
}

bool task_usage_admits_group(struct queue *queue, struct slice *detail)
{
    return admits_growth(queue, GROUP_SETTINGS_BYTES, detail);
}

void task_usage_set_body(struct queue *queue, struct task *task, const struct task_body *body)
{
    if (rule_holds(queue->apply, RULE_TASK_BYTES))
        task_usage_resize(queue, task,
                          TASK_BASE_BYTES + task_content_size(&body->content) + task->error_bytes);
}

void task_usage_add_result(struct queue *queue, struct task *task, struct slice result)
{
    if (task->bytes) task_usage_resize(queue, task, task->bytes + result.size);
}

void task_usage_set_errors(struct queue *queue, struct task *task, uint64_t bytes)
{
    if (task->bytes) task_usage_resize(queue, task, task->bytes - task->error_bytes + bytes);
    task->error_bytes = bytes;
}

void task_usage_remove(struct queue *queue, struct task *task)
{
    task_usage_resize(queue, task, 0);
}

bool task_may_be_evicted(const struct apply *apply, const struct task *task)
{
    return task_is_terminal(task->state) && task->state != TASK_DEAD && rule_holds(apply, RULE_TASKS_EVICTED);
}

void task_usage_set_evictable(struct queue *queue, struct task *task, bool evictable)
{
    if (task->evictable == evictable) return;
    task->evictable = evictable;
    count_evictable(queue, task, evictable ? task->bytes : -task->bytes);
    queue->changed = true;
}

void task_usage_mark_result(struct queue *queue, struct task *task)
{
    task->result_kind = RESULT_WHOLE;
    if (task->evictable) queue->row.result_bytes += task->bytes;
    queue->changed = true;
}

void task_usage_classify(struct queue *queue, struct task *task)
{
    task_usage_set_evictable(queue, task, task_may_be_evicted(queue->apply, task));
}

void task_usage_unpin(struct apply *apply, const struct task *task)
{
    if (task->evictable || !task_may_be_evicted(apply, task)) return;
    struct key tag = {.size = 0};
    key_byte(&tag, USAGE_UNPIN);
    key_number(&tag, task->id);
    work_defer(apply, USAGE_CODE, key_slice(&tag));
}
