#include "coord/primitive/queue/operations/queue_view_task.h"

#include "coord/budget.h"
#include "coord/legacy/details.h"
#include "coord/object/page.h"
#include "coord/primitive/queue/contract/task_view_fields.h"
#include "coord/primitive/queue/operations/queue_search.h"
#include "coord/primitive/queue/rows/queue_error.h"
#include "coord/primitive/queue/rows/queue_index.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/queue_timers.h"
#include "coord/primitive/queue/rows/task_body.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/rows/task_scan.h"
#include "coord/primitive/queue/transitions/task_preview.h"
#include "coord/thresholds.h"

#include <stdlib.h>

enum {
    BYTES_MAX = 1024 * 1024,
    ITEM_BYTES = 1024,
    MANY_TASKS = 100000 /* and this much more is bearable, if need be */
};

static void add_facts(struct apply *apply, struct task_view *view)
{
    const struct task *task = &view->task;
    bool claimed = task->state == TASK_CLAIMED;
    view->id = task_id_text(apply, task->id);
    view->token = claimed ? task->token : 0;
    view->cancel_requested = task_is_stopping(task);
    view->not_before = task_shown_start_ms(apply, task);
}

static struct list texts_of(struct apply *apply, struct list ids)
{
    struct slice *texts = arena_alloc(apply->arena, ids.count * sizeof *texts);
    for (size_t i = 0; i < ids.count; i++) texts[i] = task_id_text(apply, ((const uint64_t *)ids.items)[i]);
    return (struct list){texts, ids.count};
}

static void add_rest(struct apply *apply, struct task_view *view)
{
    const struct task *task = &view->task;
    struct task_body body;
    struct queue queue;
    queue_load(&queue, apply, task->queue);
    task_body(apply, task, &body);
    view->content = body.content;
    view->origin = body.origin;
    view->after = texts_of(apply, body.after);
    view->task.error = task_error(apply, task);
    view->task.history = task_history(apply, task);
    view->result = task_result(apply, task->id);
    view->result_truncated = task->result_kind == RESULT_TRUNCATED;
    view->max_attempts = task->max_attempts ? task->max_attempts : queue.config.max_attempts;
    view->max_losses = task->max_losses ? task->max_losses : queue.config.max_losses;
    view->lease = view->expires_in_ms = task->lease;
    view->by = lease_by(apply, task->lease);
    view->revision = apply->index;
}

void queue_get_task(struct apply *apply, const void *arguments)
{
    const struct task_get_args *args = arguments;
    struct task_view *view = arena_alloc(apply->arena, sizeof *view);
    bool found =
        task_get(apply, task_id_of(args->id), &view->task) && slice_equal(view->task.queue, args->queue);
    if (!found) {
        apply_answer(apply, OUTCOME_TASK_NOT_FOUND, NULL, NULL);
        return;
    }
    task_preview(apply, &view->task);
    add_facts(apply, view);
    add_rest(apply, view);
    bool waits = args->wait_ms && !task_is_terminal(view->task.state);
    apply_answer(apply, waits ? OUTCOME_UNCHANGED : OUTCOME_OK, &task_view_record, view);
}

void queue_watch_task(struct arena *arena, const void *arguments, struct watch_request *request)
{
    const struct task_get_args *args = arguments;
    struct slice name = arena_printf(arena, "%.*s/tasks/%.*s", SLICE_ARGS(args->queue), SLICE_ARGS(args->id));
    watch_scope_add(request, arena, "/queues/", name, false);
}

static bool wanted(struct apply *apply, const struct task_list_args *args, const struct task *task)
{
    return (!args->group.size || slice_equal(args->group, task->group)) &&
           (!args->key.size || slice_equal(args->key, task->key)) &&
           (!args->error.size || slice_equal(args->error, task->error)) &&
           (!args->search.size || task_contains(apply, task, args->search));
}

/* How much of an answer it takes. */
static size_t add_item(struct apply *apply, const struct task_list_args *args, struct task_view *item)
{
    struct task_body body;
    add_facts(apply, item);
    if (args->payload) {
        task_body(apply, &item->task, &body);
        item->content = body.content;
    }
    return ITEM_BYTES + task_content_size(&item->content) + item->task.error.size;
}

/* --- a list of all states ---
 *
 * Between two pages a task may go from a state that was shown to one that is still to come, or the other way
 * round. So pages go by id, which stays, and only within a page by state. The cursor is an id, not that of a
 * scan. Of a queue with few tasks, all ids are looked at. Of a larger one, the tasks behind the cursor,
 * whatever queue they are of; only where none of its own comes for long, its ids after all. */

static int compare_ids(const void *left, const void *right)
{
    uint64_t a = *(const uint64_t *)left, b = *(const uint64_t *)right;
    return (a > b) - (a < b);
}

static int compare_places(const void *left, const void *right)
{
    const struct task *a = &((const struct task_view *)left)->task,
                      *b = &((const struct task_view *)right)->task;
    if (a->state != b->state) return a->state < b->state ? -1 : 1;
    if (a->order != b->order) return a->order < b->order ? -1 : 1;
    return compare_ids(&a->id, &b->id);
}

static struct list ids_behind(struct queue *queue, uint64_t after)
{
    uint64_t id, *ids = arena_alloc(queue->apply->arena, queue_count(&queue->row) * sizeof *ids);
    struct key from = key_named(KEY_TASK_STATE, queue->name);
    const size_t head = from.size;
    struct list list = {ids, 0};
    while (queue_next_id(queue->apply, &from, head, &id))
        if (id > after) ids[list.count++] = id;
    if (list.count) qsort(ids, list.count, sizeof *ids, compare_ids);
    return list;
}

/* False: the page is full. */
static bool add_by_id(struct page *page, struct apply *apply, const struct task_list_args *args,
                      const struct task *task, size_t *bytes)
{
    struct task_view *item = (struct task_view *)page->items.items + page->items.count;
    if (page->items.count == args->page.limit || *bytes >= BYTES_MAX) return false;
    if (page->inspected++ && budget_moved_over(apply, MOVED_STOP)) return false;
    *item = (struct task_view){.task = *task};
    item->task.error = task_error(apply, task);
    task_preview(apply, &item->task);
    if (args->state && item->task.state != args->state) return true;
    if (!wanted(apply, args, &item->task)) return true;
    if (args->by_error &&
        !error_groups_add(apply, &((struct task_page *)page)->errors, args->page.limit, &item->task))
        return true;
    *bytes += add_item(apply, args, item);
    page->items.count++;
    return true;
}

static void fill_from_ids(struct page *page, struct queue *queue, const struct task_list_args *args)
{
    struct apply *apply = queue->apply;
    struct list ids = ids_behind(queue, task_id_of(args->page.cursor));
    size_t bytes = 0;
    for (size_t i = 0; i < ids.count; i++) {
        const uint64_t *id = (const uint64_t *)ids.items + i;
        struct task task;
        CHECK(task_get(apply, *id, &task));
        if (i <= thresholds.page_tasks && add_by_id(page, apply, args, &task, &bytes)) continue;
        page->cursor = task_id_text(apply, id[-1]);
        return;
    }
}

/* Looks at no more than so many tasks. False: none of them was of this queue, and there are more. */
static bool fill_from_all(struct page *page, struct queue *queue, const struct task_list_args *args,
                          size_t looks)
{
    struct apply *apply = queue->apply;
    struct key from = key_of(KEY_TASK);
    struct slice key, value;
    uint64_t id = task_id_of(args->page.cursor);
    size_t bytes = 0, own = 0, looked = 0;
    key_number(&from, id + 1);
    while (rows_next(apply->rows, &from, 1, &key, &value)) {
        struct task task;
        struct slice number = slice_skip(key, 1);
        uint64_t next;
        CHECK(take_u64be(&number, &next));
        bool may_be = memmem(value.data, value.size, queue->name.data, queue->name.size);
        bool is_own = may_be && task_get(apply, next, &task) && slice_equal(task.queue, queue->name);
        bool too_large = looked && budget_moved_over(apply, MOVED_STOP);
        if (looked++ == looks || own == thresholds.page_tasks || too_large ||
            (is_own && !add_by_id(page, apply, args, &task, &bytes))) {
            page->cursor = task_id_text(apply, id);
            break;
        }
        own += is_own;
        id = next;
    }
    budget_spend(apply, looked);
    return own || !page->cursor.size;
}

static void fill_by_id(struct page *page, struct queue *queue, const struct task_list_args *args)
{
    uint64_t count = queue_count(&queue->row);
    page->items.items = arena_alloc(queue->apply->arena, args->page.limit * sizeof(struct task_view));
    bool few = count <= thresholds.sorted_tasks, many = count > MANY_TASKS;
    if (few || (!fill_from_all(page, queue, args, many ? MANY_TASKS : thresholds.page_tasks) && !many)) {
        page->cursor = slice_of(NULL, 0);
        if (!few) budget_spend(queue->apply, count);
        fill_from_ids(page, queue, args);
    }
    if (page->items.count)
        qsort(page->items.items, page->items.count, sizeof(struct task_view), compare_places);
}

/* Older nodes know no such cursor, and keep what a transaction has listed. */
static bool goes_by_id(const struct queue *queue, const struct task_list_args *args)
{
    if (args->state || !rule_holds(queue->apply, RULE_TASKS_LISTED_BY_ID)) return false;
    return !args->page.cursor.size || task_id_of(args->page.cursor);
}

/* --- a list of one state --- */

static void fill(struct page *page, struct task_scan *scan, const struct task_list_args *args)
{
    struct task_view *items = arena_alloc(scan->apply->arena, args->page.limit * sizeof *items);
    struct task task, before = {0};
    size_t bytes = 0;
    page->items.items = items;
    while (task_scan_next(scan, &task)) {
        if (scan->looked > thresholds.page_tasks || !add_by_id(page, scan->apply, args, &task, &bytes)) {
            page->cursor = task_cursor(scan->apply, &before);
            return;
        }
        before = task;
    }
}

/* --- newest first ---
 *
 * Each state has an index ordered by (order, id). A page merges these indexes backwards, so its cost does not
 * depend on the number of tasks. */

struct place {
    uint64_t order, id; /* An id of 0 means that there is no such task. */
};

static struct place place_before(struct apply *apply, struct slice queue, uint64_t state, struct place bound)
{
    struct key before = key_named(KEY_TASK_STATE, queue);
    struct place place = {0};
    key_byte(&before, (uint8_t)state);
    const size_t head = before.size;
    key_number(&before, bound.order);
    key_number(&before, bound.id);
    if (task_index_previous(apply->rows, &before, head)) {
        struct slice key = slice_skip(key_slice(&before), head);
        CHECK(take_u64be(&key, &place.order) && take_u64be(&key, &place.id));
    }
    return place;
}

/* Returns the state whose next task is the newest, or 0 if no task is left. */
static uint64_t newest_state(const struct place next[TASK_STATES + 1])
{
    uint64_t best = 0;
    for (uint64_t state = 1; state <= TASK_STATES; state++)
        if (next[state].order > next[best].order ||
            (next[state].order == next[best].order && next[state].id > next[best].id))
            best = state;
    return best;
}

/* Returns false if the cursor is invalid. */
static bool fill_newest(struct page *page, struct apply *apply, const struct task_list_args *args)
{
    uint64_t at[TASK_CURSOR_PARTS] = {args->state, UINT64_MAX, UINT64_MAX}, state;
    struct place next[TASK_STATES + 1] = {{0}};
    struct task task, previous = {0};
    size_t bytes = 0, looked = 0;
    if (args->page.cursor.size && !task_cursor_parse(args->page.cursor, at)) return false;
    if (args->state && at[0] != args->state) return false;
    page->items.items = arena_alloc(apply->arena, args->page.limit * sizeof(struct task_view));
    for (state = 1; state <= TASK_STATES; state++)
        if (!args->state || state == args->state)
            next[state] = place_before(apply, args->queue, state, (struct place){at[1], at[2]});
    while ((state = newest_state(next))) {
        CHECK(task_get(apply, next[state].id, &task));
        if (looked++ == thresholds.page_tasks || !add_by_id(page, apply, args, &task, &bytes)) {
            page->cursor = task_cursor(apply, &previous);
            break;
        }
        previous = task;
        next[state] = place_before(apply, args->queue, state, next[state]);
    }
    return true;
}

/* Returns false if the cursor is invalid. */
static bool fill_page(struct page *page, struct queue *queue, const struct task_list_args *args)
{
    struct task_scan scan;
    if (args->order == ORDER_NEWEST) return fill_newest(page, queue->apply, args);
    if (goes_by_id(queue, args))
        fill_by_id(page, queue, args);
    else if (task_scan_begin(&scan, queue->apply, args->queue, args->state, args->page.cursor))
        fill(page, &scan, args);
    else
        return false;
    return true;
}

void queue_list_tasks(struct apply *apply, const void *arguments)
{
    const struct task_list_args *args = arguments;
    struct queue queue;
    struct task_page *result = arena_alloc(apply->arena, sizeof *result);
    struct page *page = &result->page;
    queue_load(&queue, apply, args->queue);
    page->revision = apply->index;
    if (!queue.exists) {
        apply_answer(apply, OUTCOME_QUEUE_NOT_FOUND, NULL, NULL);
    } else if (!fill_page(page, &queue, args)) {
        apply_invalid(apply, slice_text(DETAIL(apply, OLD_TASKS_CURSOR,
                                               "cursor is not valid for this list; pass the cursor of the "
                                               "previous page, with the same state")));
    } else {
        error_groups_rank(result->errors);
        apply_answer(apply, OUTCOME_OK, &task_list_record, result);
    }
}
