#include "coord/primitive/queue/operations/task_indexing.h"

#include "coord/budget.h"
#include "coord/primitive/queue/rows/queue_index.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/task_group.h"
#include "coord/primitive/queue/rows/task_lookup.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/thresholds.h"

/* Records the first task from pending.first on that remains to be indexed. Returns false if there is none. */
static bool move_to_next(struct apply *apply, struct id_range *pending)
{
    struct key from = key_numbered(KEY_TASK, pending->first);
    if (!queue_next_id(apply, &from, 1, &pending->first) || pending->first > pending->last)
        *pending = (struct id_range){0};
    lookup_set_pending(apply->rows, *pending);
    return pending->last;
}

static void continue_later(struct apply *apply)
{
    work_defer(apply, QUEUE_CODE, queue_work_tag(apply, WORK_INDEX, slice_of(NULL, 0)));
}

void task_indexing_begin(struct apply *apply, uint64_t old_level)
{
    if (!rule_holds(apply, RULE_TASK_GROUPS) ||
        rule_holds(&(struct apply){.level = old_level}, RULE_TASK_GROUPS))
        return;
    if (move_to_next(apply, &(struct id_range){1, task_last_id(apply)})) continue_later(apply);
}

void task_indexing_continue(struct apply *apply)
{
    struct id_range pending = lookup_pending(apply->rows);
    struct queue queue = {.apply = apply};
    struct task task;
    for (uint32_t done = 0; pending.last; done++) {
        if (done == thresholds.measured_tasks || (done && budget_moved_over(apply, MOVED_DEFER))) {
            continue_later(apply);
            break;
        }
        bool exists = task_get(apply, pending.first++, &task);
        move_to_next(apply, &pending);
        if (!exists || !(task.group.size || task.key.size)) continue;
        if (!slice_equal(queue.name, task.queue)) {
            queue_save(&queue);
            queue_load(&queue, apply, task.queue);
        }
        lookup_add(&queue, &task);
        if (task.group.size) lookup_add_state(&queue, &task);
    }
    queue_save(&queue);
}

/* --- verification --- */

static uint64_t count_entries(struct rows *rows, struct key from)
{
    const size_t head = from.size;
    struct slice key, value;
    uint64_t count = 0;
    while (rows_next(rows, &from, head, &key, &value)) count += task_index_row_count(value);
    return count;
}

/* Returns the part of the key that the rows of all queues share. */
static struct key of_all_queues(struct key key)
{
    key.size = 2;
    return key;
}

/* Returns the number of tasks that the group counts. */
static uint64_t check_group(struct queue *queue, struct slice name, struct queue_row *sums)
{
    const struct task_group group = task_group_get(queue, name);
    struct key paused = task_groups_key(queue->name, true);
    uint64_t tasks = 0;
    for (size_t state = 1; state <= TASK_STATES; state++) {
        struct key entries = lookup_key(LOOKUP_STATE, queue->name, name);
        key_byte(&entries, (uint8_t)state);
        CHECK(group.counts[state] == count_entries(queue->apply->rows, entries));
        tasks += group.counts[state];
    }
    key_bytes(&paused, name);
    CHECK(queue->exists && (tasks || task_group_has_settings(&group)));
    CHECK(group.paused == rows_has(queue->apply->rows, key_slice(&paused)));
    sums->set_groups += task_group_has_settings(&group);
    sums->paused_groups += group.paused;
    if (group.paused) sums->paused_ready += group.counts[TASK_READY];
    return tasks;
}

static void check_groups(struct apply *apply, uint64_t tasks)
{
    const struct slice none = {0};
    struct slice key, value;
    uint64_t groups = 0, paused = 0;
    for (struct key queues = key_of(KEY_QUEUE); rows_next(apply->rows, &queues, 1, &key, &value);) {
        struct queue queue;
        struct queue_row sums = {0};
        arena_reset(apply->arena);
        queue_load(&queue, apply, arena_copy(apply->arena, slice_skip(key, 1)));
        struct key from = task_groups_key(queue.name, false);
        for (const size_t head = from.size; rows_next(apply->rows, &from, head, &key, &value); groups++)
            tasks -= check_group(&queue, arena_copy(apply->arena, slice_skip(key, head)), &sums);
        CHECK(queue.row.set_groups == sums.set_groups && queue.row.paused_groups == sums.paused_groups &&
              queue.row.paused_ready == sums.paused_ready);
        paused += sums.paused_groups;
    }
    CHECK(!tasks && groups == rows_count(apply->rows, of_all_queues(task_groups_key(none, false))));
    CHECK(paused == rows_count(apply->rows, of_all_queues(task_groups_key(none, true))));
}

void task_indexing_check(struct apply *apply)
{
    const struct slice none = {0};
    uint64_t id, with_group = 0, with_key = 0;
    for (struct key from = key_of(KEY_TASK); queue_next_id(apply, &from, 1, &id); arena_reset(apply->arena)) {
        struct task task;
        CHECK(task_get(apply, id, &task));
        if (!lookup_covers(apply, &task)) continue;
        CHECK(lookup_has(apply, &task));
        with_group += task.group.size > 0;
        with_key += task.key.size > 0;
    }
    CHECK(with_key == count_entries(apply->rows, of_all_queues(lookup_key(LOOKUP_KEY, none, none))));
    CHECK(with_group == count_entries(apply->rows, of_all_queues(lookup_key(LOOKUP_GROUP, none, none))));
    CHECK(with_group == count_entries(apply->rows, of_all_queues(lookup_key(LOOKUP_STATE, none, none))));
    check_groups(apply, with_group);
}
