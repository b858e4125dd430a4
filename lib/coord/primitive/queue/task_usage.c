#include "coord/primitive/queue/task_usage.h"

#include "base/hash.h"
#include "coord/budget.h"
#include "coord/object/quota_rows.h"

enum {
    TASK_BASE_BYTES = 128, /* This stands for a task's metadata, so that a quota also limits empty tasks. */
    MIGRATED_PER_ENTRY = 500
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
    return TASK_BASE_BYTES + task_body_size(&body) + result_size + task->error_bytes;
}

static void resize(struct queue *queue, struct task *task, uint64_t bytes)
{
    queue->row.bytes += bytes - task->bytes;
    queue->changed = true;
    task->bytes = bytes;
}

static const struct storage_quota *quota_of(struct queue *queue)
{
    if (!queue->quota_known) queue->quota = storage_quota_of(queue->apply, "/queues/", queue->name);
    queue->quota_known = true;
    return &queue->quota;
}

void task_usage_save(struct queue *queue)
{
    if (queue->row.bytes != queue->saved_bytes)
        storage_quota_count(queue->apply, quota_of(queue), queue->saved_bytes, queue->row.bytes);
    queue->saved_bytes = queue->row.bytes;
    queue->quota_known = false;
}

bool task_usage_has_quota(struct queue *queue)
{
    return quota_of(queue)->use.name.size > 0;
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

/* A dead letter is always accepted, because no client could send it again. */
bool task_usage_admits(struct queue *queue, const struct task_spec *spec, const struct task *replaced,
                       struct slice *detail)
{
    if (spec->is_letter || moves_within_quota(queue, spec)) return true;
    uint64_t bytes = TASK_BASE_BYTES + spec->payload.size + spec->headers.size;
    *detail = storage_quota_excess(queue->apply, quota_of(queue), queue->saved_bytes,
                                   queue->row.bytes + bytes - (replaced ? replaced->bytes : 0));
    return !detail->size;
}

void task_usage_set_body(struct queue *queue, struct task *task, const struct task_body *body)
{
    if (rule_holds(queue->apply, RULE_TASK_BYTES))
        resize(queue, task, TASK_BASE_BYTES + task_body_size(body) + task->error_bytes);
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
    work_defer(apply, USAGE_CODE, key_slice(&tag));
}

void task_usage_begin_migration(struct apply *apply)
{
    struct key from = key_of(KEY_TASK);
    uint64_t first;
    if (!rule_holds(apply, RULE_TASK_BYTES) || !task_usage_is_complete(apply->rows) ||
        !queue_next_id(apply, &from, 1, &first))
        return;
    rows_set_number(apply->rows, slice_of(migration_key, sizeof migration_key), task_last_id(apply));
    migrate_later(apply, first);
}

static void migrate_task(struct apply *apply, uint64_t id)
{
    struct task task;
    struct queue queue;
    CHECK(task_get(apply, id, &task));
    if (task.bytes) return;
    queue_load(&queue, apply, task.queue);
    resize(&queue, &task, stored_bytes(apply, &task));
    task_put(apply, &task);
    queue_save(&queue);
}

void task_usage_migrate(struct apply *apply, struct slice position)
{
    struct slice key = slice_of(migration_key, sizeof migration_key);
    struct key from = key_with(KEY_TASK, position);
    uint64_t id, last = rows_number(apply->rows, key);
    for (size_t done = 0; queue_next_id(apply, &from, 1, &id) && id <= last; done++) {
        if (done == MIGRATED_PER_ENTRY || (done && budget_moved_over(apply, MOVED_DEFER))) {
            migrate_later(apply, id);
            return;
        }
        migrate_task(apply, id);
    }
    rows_delete(apply->rows, key);
}

/* Each queue's bytes are weighted with a hash of its name, so that one sum checks all queues. */
void task_usage_check(struct apply *apply)
{
    uint64_t id, balance = 0;
    struct slice key, value;
    for (struct key from = key_of(KEY_TASK); queue_next_id(apply, &from, 1, &id);) {
        struct task task;
        CHECK(task_get(apply, id, &task) && (!task.bytes || task.bytes == stored_bytes(apply, &task)));
        balance += task.bytes * hash_bytes(HASH_BEGIN, task.queue);
    }
    for (struct key from = key_of(KEY_QUEUE); rows_next(apply->rows, &from, 1, &key, &value);) {
        struct queue queue;
        queue_load(&queue, apply, slice_skip(key, 1));
        balance -= queue.row.bytes * hash_bytes(HASH_BEGIN, queue.name);
    }
    CHECK(!balance);
}
