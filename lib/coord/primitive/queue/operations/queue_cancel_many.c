#include "coord/primitive/queue/operations/queue_cancel_many.h"

#include "coord/budget.h"
#include "coord/primitive/queue/rows/queue_index.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/task_group.h"
#include "coord/primitive/queue/rows/task_lookup.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/transitions/queue_dispatch.h"
#include "coord/primitive/queue/transitions/task_attempt.h"
#include "coord/primitive/queue/transitions/task_former.h"
#include "coord/primitive/queue/transitions/task_overdue.h"
#include "coord/primitive/queue/transitions/task_preview.h"
#include "coord/thresholds.h"

#include <stdlib.h>

/* A set of IDs that includes those of the group's unfinished tasks. */
struct candidates {
    struct list ids;   /* If `items` is set: exactly those, in ascending order. */
    struct key prefix; /* Otherwise, the index of the group's tasks, or all tasks while that is incomplete. */
};

/* Few unfinished tasks are found by their states, so that the finished ones cost nothing. */
static struct candidates candidates_of(struct queue *queue, const struct cancel_many_args *args)
{
    struct apply *apply = queue->apply;
    if (!lookup_is_complete(apply)) return (struct candidates){.prefix = key_of(KEY_TASK)};
    const struct task_group group = task_group_get(queue, args->group);
    uint64_t live = task_group_live(&group);
    if (live > args->limit)
        return (struct candidates){.prefix = lookup_key(LOOKUP_GROUP, queue->name, args->group)};
    uint64_t *ids = arena_alloc(apply->arena, (live + 1) * sizeof *ids);
    struct key from = lookup_key(LOOKUP_STATE, queue->name, args->group);
    const size_t head = from.size;
    for (size_t i = 0; i < live; i++)
        CHECK(task_index_next(apply->rows, &from, head, &ids[i])); /* They come first. */
    qsort(ids, live, sizeof *ids, task_ids_compare);
    return (struct candidates){.ids = {ids, live}};
}

/* Returns the highest ID below `bound`, or 0. */
static uint64_t candidate_before(struct rows *rows, struct candidates *candidates, uint64_t bound)
{
    struct key entry = candidates->prefix;
    struct slice key, value;
    uint64_t id;
    if (candidates->ids.items) {
        const uint64_t *ids = candidates->ids.items;
        while (candidates->ids.count && ids[candidates->ids.count - 1] >= bound) candidates->ids.count--;
        return candidates->ids.count ? ids[candidates->ids.count - 1] : 0;
    }
    key_number(&entry, bound);
    if (entry.bytes[0] == KEY_TASK) {
        if (!rows_seek_back(rows, key_slice(&entry), &key, &value) || key.data[0] != KEY_TASK) return 0;
    } else {
        if (!task_index_previous(rows, &entry, candidates->prefix.size)) return 0;
        key = key_slice(&entry);
    }
    key = slice_skip(key, candidates->prefix.size);
    CHECK(take_u64be(&key, &id));
    return id;
}

static void cancel(struct queue *queue, const struct cancel_many_args *args, struct task *task,
                   struct cancel_many_result *result)
{
    uint64_t grace_ms = args->assume_dead == ASSUME_DEAD ? 0 : args->grace_ms;
    if (args->dry_run)
        task_preview(queue->apply, task);
    else
        task_end_if_overdue(queue, task);
    if (task_is_terminal(task->state)) return;
    if (task->state == TASK_CLAIMED && grace_ms)
        result->requested++;
    else
        result->cancelled++;
    if (!args->dry_run) task_ask_to_cancel(queue, task, args->reason, grace_ms);
}

static void cancel_page(struct queue *queue, const struct cancel_many_args *args, uint64_t bound,
                        struct cancel_many_result *result)
{
    struct apply *apply = queue->apply;
    struct candidates candidates = candidates_of(queue, args);
    struct task task;
    for (uint64_t id, looked = 0, selected = 0; (id = candidate_before(apply->rows, &candidates, bound));
         bound = id) {
        result->more = looked == thresholds.bulk_tasks || (looked && budget_moved_over(apply, MOVED_STOP));
        looked++;
        bool is_selected = !result->more && task_get(apply, id, &task) && !task_is_terminal(task.state) &&
                           slice_equal(task.group, args->group) && slice_equal(task.queue, queue->name);
        if (is_selected && selected++ == args->limit) result->more = true;
        if (result->more) {
            result->cursor = task_id_text(apply, bound);
            return;
        }
        if (is_selected) cancel(queue, args, &task, result);
    }
}

void queue_cancel_many(struct apply *apply, const void *arguments)
{
    const struct cancel_many_args *args = arguments;
    struct cancel_many_result *result = arena_alloc(apply->arena, sizeof *result);
    uint64_t bound = args->cursor.size ? task_id_of(args->cursor) : UINT64_MAX;
    struct queue queue;
    if (!queue_require(&queue, apply, args->queue)) return;
    if (!bound) {
        apply_invalid(
            apply,
            SLICE("cursor is not valid for this cancellation; pass the cursor of the previous response"));
        return;
    }
    queue.assume_dead = args->assume_dead;
    result->queue = args->queue;
    cancel_page(&queue, args, bound, result);
    if (!args->dry_run) {
        if (args->assume_dead == ASSUME_DEAD) queue_formers_remove(&queue, args->group);
        queue_hand_out(&queue);
        queue_save(&queue);
    }
    apply_answer(apply, OUTCOME_OK, &queue_cancelled_many_record, result);
}
