#include "coord/primitive/queue/operations/task_recount.h"

#include "base/hash.h"
#include "coord/budget.h"
#include "coord/object/quota_rows.h"
#include "coord/primitive/queue/rows/queue_index.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/task_body.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/rows/task_usage.h"
#include "coord/thresholds.h"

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

/* Brings the size and the class of a stored task up to date. */
static void recount_task(struct apply *apply, uint64_t id)
{
    struct task task;
    struct queue queue;
    if (!task_get(apply, id, &task) || (task.bytes && task.evictable == task_may_be_evicted(apply, &task)))
        return;
    queue_load(&queue, apply, task.queue);
    if (!task.bytes) task_usage_resize(&queue, &task, stored_bytes(apply, &task));
    task_usage_classify(&queue, &task);
    task_put(apply, &task);
    queue_save(&queue);
}

void task_usage_unpin_deferred(struct apply *apply, struct slice rest)
{
    uint64_t id;
    CHECK(take_u64be(&rest, &id));
    recount_task(apply, id);
}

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
    uint64_t id, balance = 0, evictable = 0, results = 0;
    struct slice key, value;
    for (struct key from = key_of(KEY_TASK); queue_next_id(apply, &from, 1, &id);) {
        struct task task;
        CHECK(task_get(apply, id, &task) && (!task.bytes || task.bytes == stored_bytes(apply, &task)));
        balance += task.bytes * hash_bytes(HASH_BEGIN, task.queue);
        CHECK(!task.evictable || (task_is_terminal(task.state) && task.state != TASK_DEAD));
        if (task.evictable) evictable += task.bytes * hash_bytes(HASH_BEGIN, task.queue);
        if (task.evictable && task.result_kind) results += task.bytes * hash_bytes(HASH_BEGIN, task.queue);
    }
    for (struct key from = key_of(KEY_QUEUE); rows_next(apply->rows, &from, 1, &key, &value);) {
        struct queue queue;
        queue_load(&queue, apply, slice_skip(key, 1));
        balance -= queue.row.bytes * hash_bytes(HASH_BEGIN, queue.name);
        evictable -= queue.row.evictable * hash_bytes(HASH_BEGIN, queue.name);
        results -= queue.row.result_bytes * hash_bytes(HASH_BEGIN, queue.name);
    }
    CHECK(!balance && !evictable && !results);
}
