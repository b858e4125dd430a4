#include "coord/primitive/queue/operations/queue_view_worker.h"

#include "base/min_max.h"
#include "coord/access/access.h"
#include "coord/budget.h"
#include "coord/object/page.h"
#include "coord/primitive/queue/contract/worker_view_fields.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_worker.h"
#include "coord/primitive/queue/rows/task_scan.h"
#include "coord/thresholds.h"

/* Every worker with a name in the requested range, up to and including `end`. */
struct roster {
    struct worker_view **workers; /* Ordered by name. There is space for one more than `max`. */
    size_t count, max;
    struct slice end; /* Empty if no worker follows. */
};

/* Returns the worker or NULL, and sets *at to the position at which the name belongs. */
static struct worker_view *find(const struct roster *roster, struct slice name, size_t *at)
{
    *at = 0;
    for (size_t end = roster->count; *at < end;) {
        size_t middle = (*at + end) / 2;
        if (slice_compare(roster->workers[middle]->worker, name) < 0)
            *at = middle + 1;
        else
            end = middle;
    }
    return *at < roster->count && slice_equal(roster->workers[*at]->worker, name) ? roster->workers[*at]
                                                                                  : NULL;
}

static struct worker_view *insert(struct apply *apply, struct roster *roster, struct slice name, size_t at)
{
    struct worker_view *view = arena_alloc(apply->arena, sizeof *view);
    view->worker = name;
    memmove((void *)(roster->workers + at + 1), (void *)(roster->workers + at),
            (roster->count - at) * sizeof(struct worker_view *));
    roster->workers[at] = view;
    if (roster->count < roster->max)
        roster->count++;
    else
        roster->end = roster->workers[roster->count - 1]->worker;
    return view;
}

/* A filter inspects more workers than the page holds, so that those that are gone do not hide the others. */
static struct roster read_statistics(struct apply *apply, const struct worker_list_args *args)
{
    struct page_args range = args->page;
    if (args->state) range.limit = larger(range.limit, thresholds.page_names);
    struct page *page = page_new(apply, &range, key_named(KEY_WORKER, args->queue), 0);
    struct roster roster = {.workers =
                                arena_alloc(apply->arena, (range.limit + 1) * sizeof(struct worker_view *)),
                            .max = range.limit};
    for (struct slice name; page_next(page, &name); page->items.count++)
        worker_load(apply, args->queue, name, &insert(apply, &roster, name, roster.count)->row);
    roster.end = page->cursor;
    if (args->state) budget_spend(apply, roster.count);
    return roster;
}

static void set_state(struct worker_view *view, enum worker_state state, uint64_t since_ms)
{
    view->state = state;
    view->since_ms = since_ms;
}

static bool is_in_range(const struct roster *roster, const struct page_args *range, struct slice name)
{
    return slice_compare(name, range->cursor) > 0 && slice_starts_with(name, range->prefix) &&
           (!roster->end.size || slice_compare(name, roster->end) <= 0);
}

/* Claims are stored in order of arrival, so the first one of each worker is its oldest. */
static void add_waiting(struct queue *queue, const struct page_args *range, struct roster *roster)
{
    struct apply *apply = queue->apply;
    struct queue_waiter claim;
    uint8_t position[sizeof claim.arrived];
    struct slice place = {0};
    for (struct arena mark = *apply->arena; queue_waiter_next(queue, &place, &claim); mark = *apply->arena) {
        budget_spend(apply, 1);
        place = slice_of(memcpy(position, place.data, sizeof position), sizeof position);
        size_t at;
        struct worker_view *view = find(roster, claim.worker, &at);
        if (!view && is_in_range(roster, range, claim.worker))
            view = insert(apply, roster, claim.worker, at);
        else
            arena_rewind(apply->arena, mark);
        if (view && !view->state && !view->row.claimed)
            set_state(view, WORKER_WAITING, worker_waiting_since(&view->row, claim.since_ms));
    }
}

/* The scan begins with the oldest claim, so it finds the stuck workers even if it ends early. */
static void find_oldest_tasks(struct queue *queue, const struct roster *roster)
{
    struct task_scan scan;
    struct task task;
    size_t missing = 0, at;
    for (size_t i = 0; i < roster->count; i++) missing += roster->workers[i]->row.claimed > 0;
    task_scan_begin(&scan, queue->apply, queue->name, TASK_CLAIMED, (struct slice){0});
    const struct arena mark = *queue->apply->arena;
    while (missing && scan.looked < thresholds.page_tasks && !budget_moved_over(queue->apply, MOVED_STOP) &&
           task_scan_next(&scan, &task)) {
        budget_spend(queue->apply, 1);
        struct worker_view *view = find(roster, task.worker, &at);
        arena_rewind(queue->apply->arena, mark);
        if (!view || view->state) continue;
        set_state(view, WORKER_WORKING, task.claimed_ms);
        missing--;
    }
}

/* Derives the remaining states from the statistics alone. Returns whether a worker is gone. */
static bool settle_others(const struct roster *roster, uint64_t now_ms)
{
    bool any_gone = false;
    for (size_t i = 0; i < roster->count; i++) {
        struct worker_view *view = roster->workers[i];
        if (view->state) continue;
        uint64_t idle_ms = worker_idle_since(&view->row, now_ms);
        if (view->row.claimed)
            set_state(view, WORKER_WORKING, view->row.last_ms);
        else if (idle_ms)
            set_state(view, WORKER_WAITING, idle_ms);
        else
            set_state(view, WORKER_GONE, worker_seen_ms(&view->row));
        any_gone |= view->state == WORKER_GONE;
    }
    return any_gone;
}

static bool is_visible_sibling(struct apply *apply, struct slice name)
{
    struct queue queue;
    queue_load(&queue, apply, name);
    return queue.row.served_any &&
           (!apply->restricted ||
            identity_may(apply->identity, MAY_READ, access_path(apply->arena, "/queues/", name), false));
}

/* A claim on several queues leaves all of them when one serves it, so its worker seems gone in the others. */
static void find_in_other_queues(struct apply *apply, const struct roster *roster)
{
    struct key from = key_of(KEY_WORKER);
    struct worker_row row;
    struct slice key;
    for (uint64_t left = QUEUE_WORKERS_MAX + thresholds.page_names;
         left && row_next(apply, &from, 1, &key, &worker_row_record, &row); left--) {
        budget_spend(apply, 1);
        struct slice worker = slice_skip(key, 1), name = slice_take_until(&worker, 0);
        size_t at;
        struct worker_view *view = find(roster, worker, &at);
        if (!view || view->state != WORKER_GONE) continue;
        bool is_later = row.last_ms > view->since_ms;
        if ((!row.claimed && !is_later) || !is_visible_sibling(apply, arena_copy(apply->arena, name)))
            continue;
        bool is_busy = row.claimed || worker_idle_since(&row, apply->time_ms) == row.last_ms;
        set_state(view, is_busy ? WORKER_WORKING : WORKER_GONE, row.last_ms);
    }
}

static bool shares_workers(const struct queue *queue)
{
    return queue->row.had_claim_any || queue->row.served_any;
}

void queue_workers_touches(struct footprint *footprint, const void *arguments)
{
    const struct worker_list_args *args = arguments;
    struct queue queue;
    footprint->rows += BUDGET_PAGE + (args->state ? thresholds.page_names : 0);
    if (!footprint->reading || !args->queue.size || args->queue.size > UINT8_MAX) return;
    queue_load(&queue, footprint->reading, args->queue);
    footprint->rows += queue_waiting(&queue) + lesser(queue.row.counts[TASK_CLAIMED], thresholds.page_tasks) +
                       (shares_workers(&queue) ? QUEUE_WORKERS_MAX : 0);
}

void queue_list_workers(struct apply *apply, const void *arguments)
{
    const struct worker_list_args *args = arguments;
    struct queue queue;
    if (!queue_require(&queue, apply, args->queue)) return;
    struct roster roster = read_statistics(apply, args);
    if (rule_holds(apply, RULE_WORKER_STATES)) {
        add_waiting(&queue, &args->page, &roster);
        find_oldest_tasks(&queue, &roster);
        bool any_gone = settle_others(&roster, apply->time_ms);
        if (any_gone && shares_workers(&queue)) find_in_other_queues(apply, &roster);
    }
    struct worker_view *views = arena_alloc(apply->arena, args->page.limit * sizeof *views);
    struct page *page = arena_alloc(apply->arena, sizeof *page);
    *page = (struct page){.items = {views, 0}, .cursor = roster.end, .revision = apply->index};
    for (size_t i = 0; i < roster.count; i++) {
        if (args->state && roster.workers[i]->state != args->state) continue;
        if (page->items.count == args->page.limit) {
            page->cursor = views[page->items.count - 1].worker;
            break;
        }
        views[page->items.count++] = *roster.workers[i];
    }
    apply_answer(apply, OUTCOME_OK, &worker_list_record, page);
}
