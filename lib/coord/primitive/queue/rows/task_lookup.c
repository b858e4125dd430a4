#include "coord/primitive/queue/rows/task_lookup.h"

#include "coord/level.h"
#include "coord/primitive/queue/rows/queue_index.h"
#include "coord/primitive/queue/rows/task_group.h"

static const uint8_t pending_key[] = {KEY_QUEUE_PASS, 'U'};

struct id_range lookup_pending(struct rows *rows)
{
    struct id_range pending = {0};
    struct slice value;
    if (rows_get(rows, slice_of(pending_key, sizeof pending_key), &value))
        CHECK(take_u64be(&value, &pending.first) && take_u64be(&value, &pending.last) && !value.size);
    return pending;
}

void lookup_set_pending(struct rows *rows, struct id_range pending)
{
    struct key value = {.size = 0};
    key_number(&value, pending.first);
    key_number(&value, pending.last);
    if (pending.last)
        rows_put(rows, slice_of(pending_key, sizeof pending_key), key_slice(&value));
    else
        rows_delete(rows, slice_of(pending_key, sizeof pending_key));
}

bool lookup_is_complete(struct apply *apply)
{
    return rule_holds(apply, RULE_TASK_GROUPS) && !lookup_pending(apply->rows).last;
}

bool lookup_covers(struct apply *apply, const struct task *task)
{
    if (!(task->group.size || task->key.size) || !rule_holds(apply, RULE_TASK_GROUPS)) return false;
    struct id_range pending = lookup_pending(apply->rows);
    return task->id < pending.first || task->id > pending.last;
}

struct key lookup_key(enum lookup_kind kind, struct slice queue, struct slice name)
{
    struct key key = key_of(KEY_QUEUE_PASS);
    key_byte(&key, (uint8_t)kind);
    key_name(&key, queue);
    key_name(&key, name);
    return key;
}

struct key lookup_states(struct apply *apply, struct slice queue, struct slice group)
{
    if (group.size && lookup_is_complete(apply)) return lookup_key(LOOKUP_STATE, queue, group);
    return key_named(KEY_TASK_STATE, queue);
}

static struct slice entry_of(struct key *key, enum lookup_kind kind, const struct task *task)
{
    *key = lookup_key(kind, task->queue, kind == LOOKUP_KEY ? task->key : task->group);
    if (kind == LOOKUP_STATE) {
        key_byte(key, (uint8_t)task->state);
        key_number(key, task->order);
    }
    key_number(key, task->id);
    return key_slice(key);
}

void lookup_add(struct queue *queue, const struct task *task)
{
    struct key key;
    if (!lookup_covers(queue->apply, task)) return;
    if (task->group.size) task_index_add(queue->apply, entry_of(&key, LOOKUP_GROUP, task));
    if (task->key.size) task_index_add(queue->apply, entry_of(&key, LOOKUP_KEY, task));
}

void lookup_remove(struct queue *queue, const struct task *task)
{
    struct key key;
    if (!lookup_covers(queue->apply, task)) return;
    if (task->group.size) CHECK(task_index_remove(queue->apply->rows, entry_of(&key, LOOKUP_GROUP, task)));
    if (task->key.size) CHECK(task_index_remove(queue->apply->rows, entry_of(&key, LOOKUP_KEY, task)));
}

void lookup_add_state(struct queue *queue, const struct task *task)
{
    struct key key;
    if (!lookup_covers(queue->apply, task)) return;
    struct task_group group = task_group_get(queue, task->group);
    task_index_add(queue->apply, entry_of(&key, LOOKUP_STATE, task));
    group.counts[task->state]++;
    task_group_put(queue, task->group, &group);
}

void lookup_remove_state(struct queue *queue, const struct task *task)
{
    struct key key;
    if (!lookup_covers(queue->apply, task)) return;
    struct task_group group = task_group_get(queue, task->group);
    CHECK(task_index_remove(queue->apply->rows, entry_of(&key, LOOKUP_STATE, task)) &&
          group.counts[task->state]);
    group.counts[task->state]--;
    task_group_put(queue, task->group, &group);
}

bool lookup_has(struct apply *apply, const struct task *task)
{
    struct key key;
    if (task->key.size && !task_index_has(apply->rows, entry_of(&key, LOOKUP_KEY, task))) return false;
    return !task->group.size || (task_index_has(apply->rows, entry_of(&key, LOOKUP_GROUP, task)) &&
                                 task_index_has(apply->rows, entry_of(&key, LOOKUP_STATE, task)));
}
