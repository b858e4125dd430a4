/* Purges and redrives at old cluster feature levels. See README.md before you change anything. */
#include "coord/legacy/legacy.h"

#include "coord/budget.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/rows/task_scan.h"
#include "coord/primitive/queue/transitions/queue_redrive.h"
#include "coord/primitive/queue/transitions/task_attempt.h"
#include "coord/primitive/queue/transitions/task_retention.h"
#include "coord/thresholds.h"

/* Returns true, and sets the cursor, if the request must leave the next task to another request. */
static bool is_enough(const struct many_args *args, struct task_scan *scan, const struct task *before,
                      struct many_result *result)
{
    bool too_large = before->id && budget_moved_over(scan->apply, MOVED_STOP);
    if (result->count + result->kept < args->limit && scan->looked <= thresholds.bulk_tasks && !too_large)
        return false;
    result->more = true;
    result->cursor = task_cursor(scan->apply, before);
    return true;
}

/* --- purge --- */

/* Whether this entry cancelled the task, and kept it for dependents that it has deleted since. */
static bool is_free_by_now(const struct apply *apply, const struct task *task)
{
    return task_is_terminal(task->state) && task->order == apply->index &&
           rule_holds(apply, RULE_NEEDED_AGAIN);
}

static void purge(struct queue *queue, struct task *task, struct many_result *result)
{
    uint64_t id = task->id;
    if (result->kept && is_free_by_now(queue->apply, task)) result->kept--;
    if (!task_is_terminal(task->state)) task_cancel(queue, task, SLICE("purged"));
    bool there = task_get(queue->apply, id, task);
    if (there && task_is_needed(task)) {
        result->kept++;
        return;
    }
    if (there) task_forget(queue, task);
    result->count++;
}

static void count(const struct task *task, struct many_result *result)
{
    if (task_is_terminal(task->state) && task_is_needed(task))
        result->kept++;
    else
        result->count++;
}

static bool is_to_go(const struct many_args *args, const struct apply *apply, const struct task *task)
{
    bool seen = task_is_terminal(task->state) && task->order == apply->index && task_is_needed(task);
    return !seen && (args->state || task->state != TASK_CLAIMED) &&
           (!args->group.size || slice_equal(args->group, task->group));
}

void queue_purge_below_8(struct queue *queue, const struct many_args *args, struct task_scan *scan,
                         struct many_result *result)
{
    struct task task, before = {0};
    while (task_scan_next(scan, &task)) {
        if (is_enough(args, scan, &before, result)) return;
        before = task;
        if (!is_to_go(args, queue->apply, &task)) continue;
        if (args->dry_run)
            count(&task, result);
        else
            purge(queue, &task, result);
    }
}

/* --- redrive --- */

static bool is_in_group(const struct many_args *args, const struct task *task)
{
    return !args->group.size || slice_equal(args->group, task->group);
}

void redrive_state_below_8(struct redrive *redrive, const struct many_args *args, struct task_scan *scan,
                           struct many_result *result)
{
    struct task task, before = {0};
    while (task_scan_next(scan, &task)) {
        if (is_enough(args, scan, &before, result)) return;
        before = task;
        if (is_in_group(args, &task)) redrive_in_place(redrive, &task);
    }
}

/* --- redrive of a dead-letter queue --- */

struct selected {
    uint64_t id;
    bool is_copy;
};

/* Scans the live tasks and then the dead ones. The done tasks between them are skipped. */
static bool next_live_or_dead(struct task_scan *scan, struct slice queue, struct task *task)
{
    if (!task_scan_next(scan, task)) return false;
    if (task->state != TASK_DONE) return task->state <= TASK_DEAD;
    uint64_t looked = scan->looked;
    CHECK(task_scan_begin(scan, scan->apply, queue, TASK_DEAD, (struct slice){0}));
    scan->looked = looked;
    return task_scan_next(scan, task);
}

/* Selects the copies and the queue's own dead tasks. It changes no task, so that a request without the right
 * to one of the source queues has no effect. Returns false after responding with that error. */
static bool select_tasks(struct redrive *redrive, const struct many_args *args, struct task_scan *scan,
                         struct list *batch, struct many_result *result)
{
    struct selected *items = arena_alloc(scan->apply->arena, args->limit * sizeof *items);
    struct task task, before = {0};
    *batch = (struct list){items, 0};
    while (next_live_or_dead(scan, args->queue, &task)) {
        bool too_large =
            before.id && budget_moved_over(scan->apply, MOVED_DEFER); /* The rest is for the redrives. */
        if (batch->count == args->limit || scan->looked > thresholds.bulk_tasks || too_large) {
            result->more = true;
            result->cursor = task_cursor(scan->apply, &before);
            break;
        }
        before = task;
        if (!is_in_group(args, &task)) continue;
        struct slice source = dead_letter_source(redrive, &task);
        if (source.size && !redrive_may_return_to(scan->apply, source)) return false;
        if (source.size || task.state == TASK_DEAD)
            items[batch->count++] = (struct selected){task.id, source.size > 0};
    }
    return true;
}

bool redrive_dead_letters_below_8(struct redrive *redrive, const struct many_args *args,
                                  struct task_scan *scan, struct many_result *result)
{
    struct list batch;
    struct task task, before = {0};
    if (!select_tasks(redrive, args, scan, &batch, result)) return false;
    const struct selected *items = batch.items;
    scan->looked = 0; /* From here on it counts dependencies, of which each task can have 1,000. */
    for (size_t i = 0; i < batch.count; i++) {
        if (!task_get(scan->apply, items[i].id, &task)) continue;
        if (is_enough(args, scan, &before, result)) break;
        before = task;
        if (items[i].is_copy)
            redrive_count(redrive, &task, dead_letter_redrive_copy(redrive, &task));
        else
            redrive_in_place(redrive, &task);
    }
    return true;
}
