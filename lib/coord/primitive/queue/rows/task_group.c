#include "coord/primitive/queue/rows/task_group.h"

enum { ROW_GROUP = 'G', ROW_PAUSED = 'P' };

static const struct field group_fields[] = {
    FIELD(1, UINT, task_group, counts[TASK_SCHEDULED], "scheduled"),
    FIELD(2, UINT, task_group, counts[TASK_BLOCKED], "blocked"),
    FIELD(3, UINT, task_group, counts[TASK_READY], "ready"),
    FIELD(4, UINT, task_group, counts[TASK_CLAIMED], "claimed"),
    FIELD(5, UINT, task_group, counts[TASK_DONE], "done"),
    FIELD(6, UINT, task_group, counts[TASK_DEAD], "dead"),
    FIELD(7, UINT, task_group, counts[TASK_CANCELLED], "cancelled"),
    FIELD(8, UINT, task_group, counts[TASK_EXPIRED], "expired"),
    FIELD(9, UINT, task_group, revision, "revision"),
    FIELD(10, UINT, task_group, renews, "renews"),
    FIELD(11, UINT, task_group, concurrency, "concurrency"),
    FIELD(12, UINT, task_group, rate, "rate"),
    FIELD(13, BOOL, task_group, has_concurrency, "has_concurrency"),
    FIELD(14, BOOL, task_group, has_rate, "has_rate"),
    FIELD(15, BOOL, task_group, paused, "paused"),
};
static const struct record group_record = RECORD("task_group_row", task_group, group_fields);

struct key task_groups_key(struct slice queue, bool only_paused)
{
    struct key key = key_of(KEY_QUEUE_PASS);
    key_byte(&key, only_paused ? ROW_PAUSED : ROW_GROUP);
    key_name(&key, queue);
    return key;
}

static bool is_empty(const struct task_group *group)
{
    for (size_t state = 1; state <= TASK_STATES; state++)
        if (group->counts[state]) return false;
    return !task_group_has_settings(group);
}

void task_group_flush(struct queue *queue)
{
    struct recent_group *recent = &queue->group;
    if (recent->unsaved) {
        struct key key = task_groups_key(queue->name, false);
        key_bytes(&key, recent->name);
        if (is_empty(&recent->row)) {
            rows_delete(queue->apply->rows, key_slice(&key));
            queue->row.group_deleted = queue->apply->index;
            queue->changed = true;
        } else {
            row_put(queue->apply, key_slice(&key), &group_record, &recent->row);
        }
    }
    recent->name.size = 0;
    recent->unsaved = false;
}

struct task_group task_group_get(struct queue *queue, struct slice name)
{
    struct recent_group *recent = &queue->group;
    CHECK(name.size);
    if (slice_equal(recent->name, name)) return recent->row;
    task_group_flush(queue);
    struct key key = task_groups_key(queue->name, false);
    key_bytes(&key, name);
    *recent = (struct recent_group){.name = name};
    row_get(queue->apply, key_slice(&key), &group_record, &recent->row);
    return recent->row;
}

/* Adds the group to the sums in the queue's row, or subtracts it if `sign` is -1. */
static void add_to_queue(struct queue *queue, const struct task_group *group, uint64_t sign)
{
    if (!task_group_has_settings(group)) return;
    queue->row.set_groups += sign;
    queue->row.paused_groups += sign * group->paused;
    if (group->paused) queue->row.paused_ready += sign * group->counts[TASK_READY];
    queue->changed = true;
}

static void mark_paused(struct queue *queue, struct slice name, bool paused)
{
    struct key key = task_groups_key(queue->name, true);
    key_bytes(&key, name);
    if (paused)
        rows_put(queue->apply->rows, key_slice(&key), slice_of(NULL, 0));
    else
        rows_delete(queue->apply->rows, key_slice(&key));
}

void task_group_put(struct queue *queue, struct slice name, const struct task_group *group)
{
    const struct task_group before = task_group_get(queue, name);
    add_to_queue(queue, &before, UINT64_MAX);
    add_to_queue(queue, group, 1);
    if (before.paused != group->paused) mark_paused(queue, name, group->paused);
    queue->group.row = *group;
    queue->group.row.revision = queue->apply->index;
    queue->group.unsaved = true;
}

struct group_limits task_group_limits(struct queue *queue, struct slice name)
{
    struct group_limits limits = {queue->config.group_concurrency, queue->config.group_rate, false};
    if (!queue->row.set_groups || !name.size) return limits;
    const struct task_group group = task_group_get(queue, name);
    if (group.has_concurrency) limits.concurrency = group.concurrency;
    if (group.has_rate) limits.rate = group.rate;
    limits.is_closed = group.paused || group.renews;
    return limits;
}

bool task_group_is_paused(struct queue *queue, struct slice name)
{
    return queue->row.paused_groups && name.size && task_group_get(queue, name).paused;
}

void task_groups_forget(struct queue *queue, uint64_t most)
{
    struct key from = task_groups_key(queue->name, false);
    const size_t head = from.size;
    struct slice key, value;
    task_group_flush(queue);
    for (; most && queue->row.set_groups; most--) {
        CHECK(rows_next(queue->apply->rows, &from, head, &key, &value));
        task_group_put(queue, arena_copy(queue->apply->arena, slice_skip(key, head)),
                       &(struct task_group){0});
    }
    task_group_flush(queue);
}
