#include "coord/primitive/queue/operations/queue_deletion.h"

#include "coord/budget.h"
#include "coord/legacy/details.h"
#include "coord/primitive/queue/rows/queue_deletion_row.h"
#include "coord/primitive/queue/rows/queue_index.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/task_group.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/rows/task_scan.h"
#include "coord/primitive/queue/transitions/queue_bulk.h"
#include "coord/primitive/queue/transitions/queue_dispatch.h"
#include "coord/primitive/queue/transitions/queue_event.h"
#include "coord/primitive/queue/transitions/queue_waiters.h"
#include "coord/primitive/queue/transitions/task_attempt.h"
#include "coord/primitive/queue/transitions/task_former.h"
#include "coord/primitive/queue/transitions/task_retention.h"
#include "coord/thresholds.h"
#include "coord/txn/txn.h"
#include "coord/primitive/queue/transitions/queue_dependencies.h"

/* Returns why the tasks cannot simply be deleted in any order, or an empty slice. */
static struct slice tied(struct queue *queue)
{
    struct task_scan scan;
    struct task task;
    CHECK(task_scan_begin(&scan, queue->apply, queue->name, 0, (struct slice){0}));
    for (struct arena mark = *queue->apply->arena; task_scan_next(&scan, &task);
         arena_rewind(queue->apply->arena, mark))
        if (task.letter_due)
            return SLICE("dead tasks are still being copied to the dead-letter queue; try again");
        else if (task.dependants || task.parents)
            return arena_printf(
                queue->apply->arena,
                DETAIL(queue->apply, OLD_DEPENDENCIES,
                       "task %llu has dependencies or dependent tasks; purge the queue first"),
                (unsigned long long)task.id);
    return (struct slice){0};
}

static void forget_all(struct queue *queue)
{
    struct task_scan scan;
    struct task task;
    CHECK(task_scan_begin(&scan, queue->apply, queue->name, 0, (struct slice){0}));
    while (task_scan_next(&scan, &task)) {
        if (!task_is_terminal(task.state)) task_cancel(queue, &task, SLICE("the queue was deleted"));
        /* The cancellation may already have deleted the task as surplus. */
        if (task_get(queue->apply, task.id, &task)) task_forget(queue, &task);
    }
}

static void forget_minutes(struct queue *queue)
{
    struct apply *apply = queue->apply;
    struct key prefix = key_named(KEY_QUEUE_MINUTE, queue->name);
    struct slice key, value;
    queue->minute = (struct queue_minute){0};
    while (rows_seek(apply->rows, key_slice(&prefix), &key, &value) &&
           slice_starts_with(key, key_slice(&prefix)))
        rows_delete(apply->rows, arena_copy(apply->arena, key));
}

static void respond(struct apply *apply, uint64_t request, enum outcome outcome,
                    const struct queue_deleted *result)
{
    const struct record *shape = result ? &queue_deleted_record : NULL;
    if (request == apply->index)
        apply_answer(apply, outcome, shape, result);
    else
        apply_answer_to(apply, request, outcome, shape, result);
}

static void remove_queue(struct queue *queue, uint64_t request, uint64_t tasks)
{
    struct queue_deleted *result = arena_alloc(queue->apply->arena, sizeof *result);
    queue_waiters_end(queue, OUTCOME_QUEUE_NOT_FOUND);
    forget_all(queue);
    task_groups_forget(queue, UINT64_MAX);
    if (former_is_declared_dead(queue->apply, queue->assume_dead))
        queue_formers_remove(queue, slice_of(NULL, 0));
    *result = (struct queue_deleted){queue->name, tasks, queue_former_wait(queue)};
    forget_minutes(queue);
    queue_emit(queue, QUEUE_REMOVED);
    queue_remove(queue);
    respond(queue->apply, request, OUTCOME_OK, result);
}

/* --- a deletion in steps --- */

static bool is_foreign_and_live(struct queue *queue, uint64_t id)
{
    struct task task;
    return task_get(queue->apply, id, &task) && !task_is_terminal(task.state) &&
           !slice_equal(task.queue, queue->name);
}

/* Continues the check. Returns a task of the queue on which another queue depends, or 0. It reads the
 * dependencies of all queues, because their order does not change when tasks do. */
static uint64_t check_dependents(struct queue *queue, struct queue_deletion *deletion)
{
    struct apply *apply = queue->apply;
    struct task parent = {0};
    for (uint32_t looked = 0; looked < thresholds.bulk_tasks; looked++) {
        struct key from = key_numbered(KEY_TASK_AFTER, deletion->parent);
        struct slice key, value;
        key_number(&from, deletion->child);
        bool found = rows_next(apply->rows, &from, 1, &key, &value);
        if (found) {
            key = slice_skip(key, 1);
            CHECK(take_u64be(&key, &deletion->parent) && take_u64be(&key, &deletion->child));
        }
        if (!found || deletion->parent > deletion->last_id) {
            deletion->last_id = 0;
            break;
        }
        if (parent.id != deletion->parent) CHECK(task_get(apply, deletion->parent, &parent));
        if (!slice_equal(parent.queue, queue->name))
            deletion->child = UINT64_MAX;
        else if (is_foreign_and_live(queue, deletion->child++))
            return parent.id;
        if (budget_moved_over(apply, MOVED_DEFER)) break;
    }
    return 0;
}

/* Deletes some tasks. Returns a task on which another queue has come to depend since the check, or 0. Any other
 * task that is still needed only waits for deferred work, so a later step deletes it. */
static uint64_t delete_tasks(struct queue *queue)
{
    static const struct bulk_plan live = {{TASK_CLAIMED, TASK_BLOCKED, TASK_SCHEDULED, TASK_READY},
                                          TASK_READY},
                                  terminal = {.states = {TASK_DONE, TASK_DEAD, TASK_CANCELLED, TASK_EXPIRED}};
    const struct many_args args = {.queue = queue->name, .limit = thresholds.deleted_tasks};
    struct many_result result = {0};
    struct bulk_walk walk;
    struct task task;
    CHECK(bulk_begin(&walk, queue->apply, queue_live(&queue->row) ? live : terminal, &args, &result));
    for (; bulk_next(&walk, &task); result.count++) {
        if (bulk_remove(&walk, queue, &task, SLICE("the queue was deleted"))) continue;
        walk.looked += dependants_let_dead_go(queue->apply, &task);
        struct key from = key_numbered(KEY_TASK_AFTER, task.id);
        uint64_t child;
        if (queue_next_id(queue->apply, &from, from.size, &child) && is_foreign_and_live(queue, child))
            return task.id;
    }
    return 0;
}

static void set_closed(struct queue *queue, const struct queue_deletion *deletion, bool closed)
{
    if (queue->row.deleting == closed) return;
    queue->row.deleting = closed;
    queue->row.paused = closed || deletion->was_paused;
    queue->row.draining = closed || deletion->was_draining;
    queue->row.set_revision = queue->apply->index;
    queue->changed = true;
    queue_emit(queue, QUEUE_SET);
}

static void give_up(struct queue *queue, const struct queue_deletion *deletion, uint64_t needed)
{
    struct apply *apply = queue->apply;
    set_closed(queue, deletion, false);
    if (queue->changed) queue_hand_out(queue);
    queue_save(queue);
    respond(apply, deletion->request, deletion->last_id ? OUTCOME_QUEUE_NOT_EMPTY : OUTCOME_DELETE_INCOMPLETE,
            NULL);
    apply->answers.last->detail =
        arena_printf(apply->arena,
                     "an unfinished task of another queue depends on task %llu; cancel the dependent task or "
                     "let it finish, and repeat the request",
                     (unsigned long long)needed);
}

static void continue_later(struct queue *queue, const struct queue_deletion *deletion)
{
    struct apply *apply = queue->apply;
    struct key rest = {.size = 0};
    key_name(&rest, queue->name);
    queue_deletion_encode(apply, deletion, &rest);
    work_defer(apply, QUEUE_CODE, queue_work_tag(apply, WORK_DELETE, key_slice(&rest)));
    set_closed(queue, deletion, true);
    queue_save(queue);
    apply->unfinished = deletion->request;
    if (deletion->request != apply->index) return;
    if (apply->requested) txn_note(apply, apply->requested, &(struct answer){.outcome = OUTCOME_OK});
    apply_waits(apply);
}

static void take_step(struct queue *queue, struct queue_deletion *deletion)
{
    uint64_t needed = deletion->last_id ? check_dependents(queue, deletion) : 0;
    if (!deletion->last_id) needed = delete_tasks(queue);
    if (!needed && !queue_count(&queue->row)) task_groups_forget(queue, thresholds.deleted_tasks);
    if (needed)
        give_up(queue, deletion, needed);
    else if (queue_count(&queue->row) || queue->row.set_groups)
        continue_later(queue, deletion);
    else
        remove_queue(queue, deletion->request, deletion->tasks);
}

void queue_deletion_deferred(struct apply *apply, struct slice rest)
{
    struct queue queue;
    queue_load(&queue, apply, slice_take_until(&rest, 0));
    struct queue_deletion deletion = queue_deletion_decode(rest, apply->arena);
    CHECK(queue.row.deleting);
    queue.assume_dead = deletion.assume_dead;
    take_step(&queue, &deletion);
}

/* --- the request --- */

bool queue_rejects_while_deleting(const struct queue *queue)
{
    if (queue->row.deleting)
        apply_reject(queue->apply, OUTCOME_QUEUE_NOT_EMPTY,
                     SLICE("the queue is being deleted; wait until the deletion has finished"));
    return queue->row.deleting;
}

/* Removes the former workers of a queue that has been deleted. Returns true, and responds, if there were any. */
static bool ends_only_waits(struct apply *apply, struct slice name)
{
    struct queue queue;
    queue_load(&queue, apply, name);
    if (queue.exists || !queue.row.formers) return false;
    queue_formers_remove(&queue, slice_of(NULL, 0));
    struct queue_deleted *result = arena_alloc(apply->arena, sizeof *result);
    *result = (struct queue_deleted){.queue = name, .former_wait = queue_former_wait(&queue)};
    respond(apply, apply->index, OUTCOME_OK, result);
    return true;
}

void queue_delete(struct apply *apply, const void *arguments)
{
    const struct queue_delete_args *args = arguments;
    struct queue queue;
    if (former_is_declared_dead(apply, args->assume_dead) && ends_only_waits(apply, args->queue)) return;
    if (!queue_require(&queue, apply, args->queue) || queue_rejects_while_deleting(&queue)) return;
    queue.assume_dead = args->assume_dead;
    uint64_t count = queue_count(&queue.row);
    if (queue_live(&queue.row) && !args->force) {
        apply_reject(apply, OUTCOME_QUEUE_NOT_EMPTY, (struct slice){0});
        return;
    }
    struct slice why =
        count > QUEUE_MANY_MAX
            ? arena_printf(
                  apply->arena,
                  DETAIL(apply, OLD_QUEUE_SIZE,
                         "the queue has %llu tasks, but at most %d can be deleted with it; purge it first"),
                  (unsigned long long)count, QUEUE_MANY_MAX)
            : tied(&queue);
    if (!why.size && queue.row.set_groups > QUEUE_MANY_MAX)
        why = SLICE("too many task groups of the queue have settings; delete it outside a transaction");
    bool may_continue = !apply->in_txn && rule_holds(apply, RULE_QUEUE_DELETES_CONTINUE);
    if (may_continue && (why.size || count > thresholds.deleted_tasks))
        take_step(&queue, &(struct queue_deletion){.request = apply->index,
                                                   .tasks = count,
                                                   .assume_dead = args->assume_dead,
                                                   .last_id = task_last_id(apply),
                                                   .was_paused = queue.row.paused,
                                                   .was_draining = queue.row.draining});
    else if (why.size)
        apply_reject(apply, OUTCOME_QUEUE_NOT_EMPTY, why);
    else
        remove_queue(&queue, apply->index, count);
}
