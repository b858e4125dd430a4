#include "coord/primitive/queue/transitions/task_key.h"

#include "coord/level.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/transitions/queue_dependencies.h"
#include "coord/primitive/queue/transitions/queue_lane.h"
#include "coord/primitive/queue/transitions/task_preview.h"
#include "coord/primitive/queue/rows/key_history.h"

void task_free_key(struct task *task, struct apply *apply)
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
    if (task_is_terminal(shown.state) || task_is_doomed(apply, owner) || task_is_outdated(apply, owner))
        return true;
    return task_is_stopping(owner) && rule_holds(apply, RULE_CANCELLED_TASKS);
}

void task_take_key(struct queue *queue, struct task *task)
{
    struct task before;
    struct key key = key_named(KEY_TASK_KEY, queue->name);
    key_bytes(&key, task->key);
    if (task_key_owner(queue, task->key, &before)) {
        if (before.state == TASK_CLAIMED && former_must_wait(queue->apply, 0)) lane_block_key(queue, &before);
        if (before.state == TASK_CLAIMED && !before.key_order) key_history_adopt(queue->apply, &before);
        task_free_key(&before, queue->apply);
        task_put(queue->apply, &before);
    }
    rows_set_number(queue->apply->rows, key_slice(&key), task->id);
    task->owns_key = true;
}
