#include "coord/primitive/queue/operations/queue_view_task.h"

#include "base/min_max.h"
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
#include "coord/primitive/queue/rows/task_group.h"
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
    view->nominal_ms = body.nominal_ms;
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

static bool is_in_time(struct apply *apply, const struct task_list_args *args, const struct task *task)
{
    if (!args->enqueued_after_ms && !args->enqueued_before_ms) return true;
    uint64_t at_ms = task->enqueued_ms + wall_time_ahead_ms(apply->rows);
    return at_ms >= args->enqueued_after_ms &&
           (!args->enqueued_before_ms || at_ms < args->enqueued_before_ms);
}

static bool wanted(struct apply *apply, const struct task_list_args *args, const struct task *task)
{
    return (!args->group.size || slice_equal(args->group, task->group)) &&
           (!args->key.size || slice_equal(args->key, task->key)) && is_in_time(apply, args, task) &&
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
    return ITEM_BYTES + task_content_size(&item->content) + item->task.error.size +
           (rule_holds(apply, RULE_TASK_GROUPS) ? item->task.progress.size : 0);
}

/* --- a list of all states ---
 *
 * Between two pages a task may go from a state that was shown to one that is still to come, or the other way
 * round. So pages go by id, which stays, and only within a page by state. The cursor is an id, not that of a
 * scan. A group or key has an index by ID. A queue has none, so a page scans the tasks of all queues after the
 * cursor. If that finds too few of the queue's own tasks, the page sorts the queue's IDs instead. */

static int compare_places(const void *left, const void *right)
{
    const struct task *a = &((const struct task_view *)left)->task,
                      *b = &((const struct task_view *)right)->task;
    if (a->state != b->state) return a->state < b->state ? -1 : 1;
    if (a->order != b->order) return a->order < b->order ? -1 : 1;
    return task_ids_compare(&a->id, &b->id);
}

static struct list ids_within(struct queue *queue, struct id_range range)
{
    uint64_t id, *ids = arena_alloc(queue->apply->arena, queue_count(&queue->row) * sizeof *ids);
    struct key from = key_named(KEY_TASK_STATE, queue->name);
    const size_t head = from.size;
    struct list list = {ids, 0};
    while (queue_next_id(queue->apply, &from, head, &id))
        if (id >= range.first && id <= range.last) ids[list.count++] = id;
    if (list.count) qsort(ids, list.count, sizeof *ids, task_ids_compare);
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

static void fill_from_ids(struct page *page, struct queue *queue, const struct task_list_args *args,
                          struct id_range range)
{
    struct apply *apply = queue->apply;
    struct list ids = ids_within(queue, range);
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

/* Returns the number of tasks that it has inspected. */
static size_t fill_from_lookup(struct page *page, struct apply *apply, const struct task_list_args *args,
                               struct id_range range)
{
    struct key from = args->key.size ? lookup_key(LOOKUP_KEY, args->queue, args->key)
                                     : lookup_key(LOOKUP_GROUP, args->queue, args->group);
    const size_t head = from.size;
    size_t bytes = 0, looked = 0;
    key_number(&from, range.first);
    for (uint64_t id, previous = 0; task_index_next(apply->rows, &from, head, &id) && id <= range.last;
         previous = id) {
        struct task task;
        CHECK(task_get(apply, id, &task));
        if (looked++ < thresholds.page_tasks && add_by_id(page, apply, args, &task, &bytes)) continue;
        page->cursor = task_id_text(apply, previous);
        break;
    }
    return looked;
}

enum scan_end {
    SCAN_COMPLETE, /* The page is full, or is the last one. */
    SCAN_SHORT,    /* The scan has reached a limit. */
    SCAN_FOREIGN   /* The same, and all of its tasks were of other queues. */
};

/* Inspects at most `looks` tasks of all queues. */
static enum scan_end fill_from_all(struct page *page, struct queue *queue, const struct task_list_args *args,
                                   struct id_range range, size_t looks)
{
    struct apply *apply = queue->apply;
    struct key from = key_numbered(KEY_TASK, range.first);
    struct slice key, value;
    enum scan_end end = SCAN_COMPLETE;
    size_t bytes = 0, own = 0, looked = 0;
    for (uint64_t id = range.first - 1, next; rows_next(apply->rows, &from, 1, &key, &value); id = next) {
        struct task task;
        struct slice number = slice_skip(key, 1);
        CHECK(take_u64be(&number, &next));
        if (next > range.last) break;
        bool may_be = memmem(value.data, value.size, queue->name.data, queue->name.size);
        bool is_own = may_be && task_get(apply, next, &task) && slice_equal(task.queue, queue->name);
        bool too_large = looked && budget_moved_over(apply, MOVED_STOP);
        if (looked++ == looks || own == thresholds.page_tasks || too_large)
            end = own ? SCAN_SHORT : SCAN_FOREIGN;
        if (end != SCAN_COMPLETE || (is_own && !add_by_id(page, apply, args, &task, &bytes))) {
            page->cursor = task_id_text(apply, id);
            break;
        }
        own += is_own;
    }
    budget_spend(apply, looked);
    return end;
}

/* Returns false if the page must be filled from the queue's sorted IDs instead. A small queue gets full pages, so it
 * tries a scan only for as long as sorting would take, and only if the scan would skip none of its tasks. */
static bool fill_by_scan(struct page *page, struct queue *queue, const struct task_list_args *args,
                         struct id_range range)
{
    uint64_t count = queue_count(&queue->row);
    bool many = count > MANY_TASKS;
    if (count > thresholds.sorted_tasks) {
        if (fill_from_all(page, queue, args, range, many ? MANY_TASKS : thresholds.page_tasks) !=
                SCAN_FOREIGN ||
            many)
            return true;
        budget_spend(queue->apply, count);
        return false;
    }
    if (args->search.size || args->error.size || args->by_error ||
        !rule_holds(queue->apply, RULE_TASK_GROUPS))
        return false;
    if (fill_from_all(page, queue, args, range, count) == SCAN_COMPLETE) return true;
    page->items.count = page->inspected = 0;
    return false;
}

static void fill_by_id(struct page *page, struct queue *queue, const struct task_list_args *args,
                       struct id_range range)
{
    struct apply *apply = queue->apply;
    range.first = larger(range.first, task_id_of(args->page.cursor) + 1);
    page->items.items = arena_alloc(apply->arena, args->page.limit * sizeof(struct task_view));
    if ((args->group.size || args->key.size) && lookup_is_complete(apply)) {
        budget_spend(apply, fill_from_lookup(page, apply, args, range));
    } else if (!fill_by_scan(page, queue, args, range)) {
        page->cursor = slice_of(NULL, 0);
        fill_from_ids(page, queue, args, range);
    }
    if (page->items.count)
        qsort(page->items.items, page->items.count, sizeof(struct task_view), compare_places);
}

/* A list of one state goes by ID only if that inspects fewer tasks. Its cursor shows how it began. Below
 * RULE_TASKS_LISTED_BY_ID, nodes know no such cursor. */
static bool goes_by_id(struct queue *queue, const struct task_list_args *args, struct id_range range)
{
    if (!rule_holds(queue->apply, RULE_TASKS_LISTED_BY_ID)) return false;
    bool by_key = args->key.size && lookup_is_complete(queue->apply);
    if (args->state && !by_key && !args->enqueued_after_ms && !args->enqueued_before_ms) return false;
    if (args->page.cursor.size) return task_id_of(args->page.cursor);
    if (!args->state) return true;
    bool by_group = args->group.size && lookup_is_complete(queue->apply);
    uint64_t count =
        by_group ? task_group_get(queue, args->group).counts[args->state] : queue->row.counts[args->state];
    return count && (by_key || lesser(range.last, task_last_id(queue->apply)) < range.first + count);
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

static struct place place_before(struct apply *apply, const struct key *prefix, uint64_t state,
                                 struct place bound)
{
    struct key before = *prefix;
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

static int compare_recency(const void *left, const void *right)
{
    const struct place *a = left, *b = right;
    return a->order != b->order ? task_ids_compare(&a->order, &b->order) : task_ids_compare(&a->id, &b->id);
}

/* The tasks that remain to be listed. */
struct newest {
    struct key prefix;                  /* Of the indexes of the states. */
    struct place next[TASK_STATES + 1]; /* The next task of each state. */
    struct list places; /* If `items` is set, these struct place replace `next`. The newest is last. */
};

/* The index of a key is ordered by ID, so its tasks are sorted unless they are too many. */
static struct list places_of_key(struct apply *apply, const struct task_list_args *args,
                                 struct id_range range, struct place bound)
{
    struct key from = lookup_key(LOOKUP_KEY, args->queue, args->key);
    const size_t head = from.size;
    size_t total = 0, count = 0;
    uint64_t id;
    key_number(&from, range.first);
    for (struct key at = from; task_index_next(apply->rows, &at, head, &id) && id <= range.last;)
        if (++total > thresholds.page_tasks) return (struct list){0};
    struct place *places = arena_alloc(apply->arena, (total + 1) * sizeof *places);
    budget_spend(apply, total);
    for (struct arena mark = *apply->arena; total; total--, arena_rewind(apply->arena, mark)) {
        struct task task;
        if (budget_moved_over(apply, MOVED_DEFER)) return (struct list){0};
        CHECK(task_index_next(apply->rows, &from, head, &id) && task_get(apply, id, &task));
        places[count] = (struct place){task.order, id};
        count += (!args->state || task.state == args->state) && compare_recency(&places[count], &bound) < 0;
    }
    qsort(places, count, sizeof *places, compare_recency);
    return (struct list){places, count};
}

/* Returns 0 if no task is left. */
static uint64_t take_newest(struct apply *apply, struct newest *newest)
{
    struct list *places = &newest->places;
    if (places->items) return places->count ? ((const struct place *)places->items)[--places->count].id : 0;
    uint64_t state = newest_state(newest->next), id = newest->next[state].id;
    if (state) newest->next[state] = place_before(apply, &newest->prefix, state, newest->next[state]);
    return id;
}

/* Whether this task and all that entered their states before it were enqueued too early. A ready task that was returned
 * has an earlier since_ms than its entry. */
static bool is_past_range(struct apply *apply, const struct task_list_args *args, const struct task *task)
{
    return args->enqueued_after_ms && task->state != TASK_READY &&
           task->since_ms + wall_time_ahead_ms(apply->rows) < args->enqueued_after_ms;
}

/* Returns false if the cursor is invalid. */
static bool fill_newest(struct page *page, struct apply *apply, const struct task_list_args *args,
                        struct id_range range)
{
    uint64_t at[TASK_CURSOR_PARTS] = {args->state, UINT64_MAX, UINT64_MAX};
    struct newest newest = {.prefix = lookup_states(apply, args->queue, args->group)};
    struct task task, previous = {0};
    size_t bytes = 0, looked = 0;
    if (args->page.cursor.size && !task_cursor_parse(args->page.cursor, at)) return false;
    if (args->state && at[0] != args->state) return false;
    const struct place bound = {at[1], at[2]};
    page->items.items = arena_alloc(apply->arena, args->page.limit * sizeof(struct task_view));
    if (args->key.size && lookup_is_complete(apply)) newest.places = places_of_key(apply, args, range, bound);
    for (uint64_t state = 1; !newest.places.items && state <= TASK_STATES; state++)
        if (!args->state || state == args->state)
            newest.next[state] = place_before(apply, &newest.prefix, state, bound);
    for (uint64_t id; (id = take_newest(apply, &newest)); previous = task) {
        CHECK(task_get(apply, id, &task));
        if (is_past_range(apply, args, &task)) break;
        if (looked++ == thresholds.page_tasks || !add_by_id(page, apply, args, &task, &bytes)) {
            page->cursor = task_cursor(apply, &previous);
            break;
        }
    }
    return true;
}

/* Returns false if the cursor is invalid. */
static bool fill_page(struct page *page, struct queue *queue, const struct task_list_args *args)
{
    const struct id_range range =
        task_ids_enqueued(queue->apply, args->enqueued_after_ms, args->enqueued_before_ms);
    struct task_scan scan;
    if (args->order == ORDER_NEWEST) return fill_newest(page, queue->apply, args, range);
    if (goes_by_id(queue, args, range))
        fill_by_id(page, queue, args, range);
    else if (task_scan_begin_group(&scan, queue->apply, args->queue, args->group, args->state,
                                   args->page.cursor))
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
    } else if (args->enqueued_before_ms && args->enqueued_after_ms > args->enqueued_before_ms) {
        apply_invalid(apply,
                      SLICE("enqueued_after is later than enqueued_before, so no task can match; swap them"));
    } else if (!fill_page(page, &queue, args)) {
        apply_invalid(apply, slice_text(DETAIL(apply, OLD_TASKS_CURSOR,
                                               "cursor is not valid for this list; pass the cursor of the "
                                               "previous page, with the same state")));
    } else {
        error_groups_rank(result->errors);
        apply_answer(apply, OUTCOME_OK, &task_list_record, result);
    }
}
