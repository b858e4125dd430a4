/* queue.list_workers. */
#include "coord/object/page.h"
#include "coord/primitive/queue/queue_operations.h"

struct worker_args {
    struct page_args page;
    struct slice queue;
};
static const struct field worker_args_fields[] = {
    QUEUE_FIELD(worker_args),
    PAGE_PREFIX(2),
    PAGE_LIMIT(3, "Maximum number of items to return."),
    PAGE_CURSOR(4, 255),
};
const struct record worker_list_args_record = RECORD("worker_list_args", worker_args, worker_args_fields);

struct worker_view {
    struct slice worker;
    struct worker_row row;
};
static const struct field worker_fields[] = {
    FIELD(1, TEXT, worker_view, worker, "worker", .about = "Name that the worker gave in its claims."),
    FIELD(2, UINT, worker_view, row.claimed, "claimed",
          .about = "Number of tasks that the worker currently holds."),
    FIELD(3, UINT, worker_view, row.attempts, "attempts",
          .about = "Number of times a task was dispatched to the worker."),
    FIELD(4, UINT, worker_view, row.done, "done", .about = "Number of tasks that were completed."),
    FIELD(5, UINT, worker_view, row.failed, "failed", .about = "Number of attempts that failed."),
    FIELD(6, UINT, worker_view, row.lost, "lost",
          .about = "Number of attempts that ended because the lease expired or the task timed out."),
    FIELD(7, UINT, worker_view, row.released, "released", .about = "Number of attempts that were released."),
    FIELD(8, UINT, worker_view, row.run_ms, "run_ms",
          .about = "Total duration in milliseconds of the worker's attempts that have ended."),
    FIELD(9, TIME, worker_view, row.last_ms, "last",
          .about = "Time at which the worker last claimed a task or ended an attempt."),
};
static const struct record worker_record = RECORD("queue_worker", worker_view, worker_fields);
static const struct field workers_fields[] = {
    PAGE_FIELDS("workers", worker_record, "The items, ordered by name.")};
const struct record worker_list_record = RECORD("queue_workers", page, workers_fields);

void queue_list_workers(struct apply *apply, const void *arguments)
{
    const struct worker_args *args = arguments;
    struct queue queue;
    struct slice name;
    if (!queue_require(&queue, apply, args->queue)) return;
    struct page *page =
        page_new(apply, &args->page, key_named(KEY_WORKER, args->queue), sizeof(struct worker_view));
    struct worker_view *views = page->items.items;
    while (page_next(page, &name)) {
        struct worker_view *view = &views[page->items.count++];
        view->worker = name;
        worker_load(apply, args->queue, name, &view->row);
    }
    apply_answer(apply, OUTCOME_OK, &worker_list_record, page);
}
