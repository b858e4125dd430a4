/* Deletes a queue with its tasks. */
#include "coord/legacy/details.h"
#include "coord/level.h"
#include "coord/primitive/queue/queue_operations.h"

struct delete_args {
    struct slice queue;
    bool force;
};
static const struct field delete_fields[] = {
    QUEUE_FIELD(delete_args),
    FIELD(2, BOOL, delete_args, force, "force",
          .about = "Cancel unfinished tasks, so that a queue that is not empty can be deleted."),
};
const struct record queue_delete_record = RECORD("queue_delete", delete_args, delete_fields);

struct deleted {
    struct slice queue;
    uint64_t tasks;
};
static const struct field deleted_fields[] = {
    FIELD(1, NAME, deleted, queue, "queue", .about = "Name of the queue."),
    FIELD(2, UINT, deleted, tasks, "tasks", .about = "Number of tasks that were deleted with the queue."),
};
const struct record queue_deleted_record = RECORD("queue_deleted", deleted, deleted_fields);

/* Empty: none of its tasks has to wait for others before it can go. */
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
        /* those over that it kept too many of may have gone with it */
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

void queue_delete(struct apply *apply, const void *arguments)
{
    const struct delete_args *args = arguments;
    struct queue queue;
    if (!queue_require(&queue, apply, args->queue)) return;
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
    if (why.size) {
        apply_reject(apply, OUTCOME_QUEUE_NOT_EMPTY, why);
        return;
    }
    queue_waiters_end(&queue, OUTCOME_QUEUE_NOT_FOUND);
    forget_all(&queue);
    forget_minutes(&queue);
    queue_emit(&queue, QUEUE_REMOVED);
    queue_remove(&queue);
    struct deleted *result = arena_alloc(apply->arena, sizeof *result);
    *result = (struct deleted){args->queue, count};
    apply_answer(apply, OUTCOME_OK, &queue_deleted_record, result);
}
