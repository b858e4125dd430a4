/* What is shown of tasks. */
#include "base/check.h"
#include "coord/budget.h"
#include "coord/legacy/details.h"
#include "coord/level.h"
#include "coord/object/page.h"
#include "coord/primitive/queue/queue_error.h"
#include "coord/primitive/queue/queue_operations.h"
#include "coord/primitive/queue/queue_search.h"
#include "coord/watch/watch.h"
#include "coord/thresholds.h"
#include "coord/primitive/queue/queue_backlog.h"

#include <stdlib.h>

enum {
    BYTES_MAX = 1024 * 1024,
    ITEM_BYTES = 1024,
    CURSOR_PARTS = 3,
    MANY_TASKS = 100000 /* and this much more is bearable, if need be */
};

/* --- by state --- */

struct slice task_cursor(struct apply *apply, const struct task *task)
{
    return arena_printf(apply->arena, "%llu.%llu.%llu", (unsigned long long)task->state,
                        (unsigned long long)task->order, (unsigned long long)task->id);
}

static bool parse_cursor(struct slice text, uint64_t parts[CURSOR_PARTS])
{
    size_t part = 0, digits = 0;
    memset(parts, 0, CURSOR_PARTS * sizeof *parts);
    for (; text.size; text = slice_skip(text, 1)) {
        uint8_t c = text.data[0];
        if (c == '.' && digits) {
            digits = 0;
            if (++part == CURSOR_PARTS) return false;
        } else if (c >= '0' && c <= '9' && digits++ < 16) {
            parts[part] = parts[part] * 10 + (uint64_t)(c - '0');
        } else {
            return false;
        }
    }
    return part == CURSOR_PARTS - 1 && digits && parts[0] && parts[0] <= TASK_STATES;
}

bool task_scan_begin(struct task_scan *scan, struct apply *apply, struct slice queue, uint64_t state,
                     struct slice cursor)
{
    uint64_t at[CURSOR_PARTS];
    *scan = (struct task_scan){.apply = apply, .from = key_named(KEY_TASK_STATE, queue)};
    scan->head = scan->from.size + (state > 0);
    if (cursor.size && (!parse_cursor(cursor, at) || (state && at[0] != state))) return false;
    if (cursor.size || state) key_byte(&scan->from, (uint8_t)(cursor.size ? at[0] : state));
    if (!cursor.size) return true;
    key_number(&scan->from, at[1]);
    key_number(&scan->from, at[2]);
    scan->from = key_after(key_slice(&scan->from));
    return true;
}

bool task_scan_next(struct task_scan *scan, struct task *task)
{
    uint64_t id;
    if (!queue_next_id(scan->apply, &scan->from, scan->head, &id)) return false;
    CHECK(task_get(scan->apply, id, task));
    scan->looked++;
    return true;
}

/* --- a task --- */

struct task_view {
    struct task task;
    struct task_content content;
    struct slice id, result, origin, by;
    struct list after; /* struct slice */
    uint64_t max_attempts, max_losses, not_before, token, lease, expires_in_ms, revision;
    bool cancel_requested;
};

static const struct field attempt_fields[] = {
    FIELD(1, UINT, attempt, attempt, "attempt", .about = "Number of the attempt, starting at 1."),
    FIELD(2, TEXT, attempt, worker, "worker", .about = "Name of the worker that made the attempt."),
    FIELD(3, UINT, attempt, token, "token", .about = "Fencing token of the attempt."),
    FIELD(4, TIME, attempt, since_ms, "since", .about = "Time at which the attempt started."),
    FIELD(5, TIME, attempt, ended_ms, "ended", .about = "Time at which the attempt ended."),
    FIELD(6, CHOICE, attempt, end, "end", .choices = attempt_end_choices, .about = "How the attempt ended."),
    FIELD(7, TEXT, attempt, error, "error", .flags = FIELD_NULL, .about = "Error that the worker reported."),
};
static const struct record attempt_record = RECORD("queue_attempt", attempt, attempt_fields);

/* The fields that a task also has in a list. */
#define ITEM_FIELDS                                                                                          \
    FIELD(1, TEXT, task_view, id, "id", .about = "ID of the task."),                                         \
        FIELD(2, NAME, task_view, task.queue, "queue", .about = "Name of the queue."),                       \
        FIELD(3, CHOICE, task_view, task.state, "state", .choices = task_state_choices,                      \
              .about = "Current state of the task."),                                                        \
        FIELD(4, JSON, task_view, content.payload, "payload",                                                \
              .about = "Payload of the task, as it was enqueued."),                                          \
        FIELD(5, UINT, task_view, task.priority, "priority",                                                 \
              .about = "Priority of the task; 0 is the most urgent."),                                       \
        FIELD(6, TEXT, task_view, task.key, "key", .flags = FIELD_NULL,                                      \
              .about = "Deduplication key of the task."),                                                    \
        FIELD(7, TEXT, task_view, task.group, "group", .flags = FIELD_NULL,                                  \
              .about = "Task group that the task belongs to."),                                              \
        FIELD(8, UINT, task_view, task.attempts, "attempts",                                                 \
              .about = "Number of times the task has been claimed."),                                        \
        FIELD(9, UINT, task_view, task.failures, "failures",                                                 \
              .about = "Number of attempts that a worker reported as failed."),                              \
        FIELD(10, UINT, task_view, task.losses, "losses",                                                    \
              .about = "Number of attempts that ended because the lease expired or the task timed out."),    \
        FIELD(11, UINT, task_view, task.releases, "releases",                                                \
              .about = "Number of attempts that ended without counting against the task's retry budget."),   \
        FIELD(12, TEXT, task_view, task.worker, "worker", .flags = FIELD_NULL,                               \
              .about = "Name of the worker that holds the task or held it last."),                           \
        FIELD(13, TEXT, task_view, task.error, "error", .flags = FIELD_NULL,                                 \
              .about =                                                                                       \
                  "Error reported by the most recent attempt. A dead-letter copy starts with the error of "  \
                  "the original task."),                                                                     \
        FIELD(14, CHOICE, task_view, task.dead_reason, "dead_reason", .choices = dead_reason_choices,        \
              .about =                                                                                       \
                  "Why the task is dead. For a dead-letter copy that has not died itself, why the original " \
                  "task died."),                                                                             \
        FIELD(15, BOOL, task_view, cancel_requested, "cancel_requested",                                     \
              .about = "Whether a client has asked to cancel the task, so that its worker should stop."),    \
        FIELD(16, TEXT, task_view, task.cancel_reason, "cancel_reason", .flags = FIELD_NULL,                 \
              .about = "Reason for the cancellation."),                                                      \
        FIELD(17, TIME, task_view, task.enqueued_ms, "enqueued_at",                                          \
              .about = "Time at which the task was enqueued."),                                              \
        FIELD(18, TIME, task_view, task.since_ms, "since",                                                   \
              .about = "Time at which the task entered its current state."),                                 \
        FIELD(19, TIME, task_view, not_before, "not_before", .flags = FIELD_WALL_TIME,                       \
              .about = "Time at which a scheduled task becomes ready."),                                     \
        FIELD(20, UINT, task_view, token, "token", .flags = FIELD_NULL,                                      \
              .about = "Fencing token of the current claim, or null if the task is not claimed.")

static const struct field task_fields[] = {
    ITEM_FIELDS,
    FIELD(21, LEASE, task_view, lease, "lease", .about = "Lease that the current claim is attached to."),
    FIELD(22, REMAINING, task_view, expires_in_ms, "expires_in_ms", .flags = FIELD_NULL,
          .about = "Milliseconds until the current claim expires unless it is renewed."),
    FIELD(23, JSON, task_view, result, "result",
          .about = "Result that the worker reported when it completed the task."),
    FIELD(24, JSON, task_view, task.progress, "progress",
          .about = "Progress that a worker reported most recently."),
    FIELD(25, UINT, task_view, max_attempts, "max_attempts",
          .about = "Number of failed or lost attempts after which the task is dead."),
    FIELD(26, UINT, task_view, max_losses, "max_losses",
          .about = "Number of lost attempts after which the task is dead."),
    FIELD(27, TEXTS, task_view, after, "after", .about = "IDs of the tasks that this task depends on."),
    FIELD(28, UINT, task_view, task.needs, "needs",
          .about = "Number of dependencies that this task is still waiting for."),
    FIELD(29, CHOICE, task_view, task.on_dep_fail, "on_dep_fail", .choices = dep_fail_choices,
          .about = "What happens to this task if a dependency is dead, cancelled or expired."),
    FIELD(30, UINT, task_view, task.dependants, "dependants",
          .about = "Number of unfinished tasks that depend on this task."),
    FIELD(31, TEXT, task_view, origin, "origin", .flags = FIELD_NULL,
          .about = "Source of the task: QUEUE/ID for a dead-letter copy, or @NAME for a schedule. It is null "
                   "for other tasks."),
    FIELD(32, TIME, task_view, task.expires_ms, "expires",
          .about = "Time at which the task expires if it has never been claimed."),
    FIELD(33, TIME, task_view, task.deadline_ms, "deadline",
          .about = "Time at which the task becomes dead if it has not finished."),
    FIELD(34, UINT, task_view, task.timeout_ms, "timeout_ms",
          .about = "Maximum duration of one attempt in milliseconds, or 0 for no limit."),
    FIELD(35, LIST, task_view, task.history, "history", .record = &attempt_record,
          .about = "The last 8 attempts that have ended, newest first. A dead-letter copy starts with the "
                   "history of the original task."),
    FIELD(36, UINT, task_view, revision, "revision", .about = "Revision of the state that was read."),
    FIELD(37, TEXT, task_view, by, "by", .flags = FIELD_NULL, .level = 3,
          .about =
              "Identity that holds the claim, or null if the task is not claimed or access control was off."),
    FIELD(38, JSON, task_view, content.headers, "headers", .flags = FIELD_STRING_MAP, .level = 6,
          .about = "Headers of the task. The field is omitted if there are none."),
    TASK_CONTENT_FIELDS(task_view, content) /* 50 to 59 */
};
const struct record task_view_record = RECORD("task", task_view, task_fields);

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
    view->max_attempts = task->max_attempts ? task->max_attempts : queue.config.max_attempts;
    view->max_losses = task->max_losses ? task->max_losses : queue.config.max_losses;
    view->lease = view->expires_in_ms = task->lease;
    view->by = lease_by(apply, task->lease);
    view->revision = apply->index;
}

struct get_args {
    struct slice queue, id;
    uint64_t wait_ms;
};
static const struct field get_fields[] = {
    QUEUE_FIELD(get_args),
    FIELD(2, NAME, get_args, id, "id", .flags = FIELD_REQUIRED, .max = 20, .about = "ID of the task."),
    FIELD(
        3, DURATION, get_args, wait_ms, "wait", .max = 10 * 60 * 1000,
        .about =
            "How long to wait for the task to finish. If it has not finished by then, the response is 304."),
};
const struct record task_get_record = RECORD("task_get", get_args, get_fields);

void queue_get_task(struct apply *apply, const void *arguments)
{
    const struct get_args *args = arguments;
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
    const struct get_args *args = arguments;
    struct slice name = arena_printf(arena, "%.*s/tasks/%.*s", SLICE_ARGS(args->queue), SLICE_ARGS(args->id));
    watch_scope_add(request, arena, "/queues/", name, false);
}

/* --- tasks --- */

enum { ORDER_OLDEST = 1, ORDER_NEWEST };
static const char *const order_choices[] = {"oldest", "newest", NULL};

struct list_args {
    struct page_args page;
    struct slice queue, group, key, search, error;
    uint64_t state, order;
    bool payload, by_error;
};
static const struct field list_args_fields[] = {
    QUEUE_FIELD(list_args),
    FIELD(2, CHOICE, list_args, state, "state", .choices = task_state_choices,
          .about = "List only the tasks in this state."),
    FIELD(3, TEXT, list_args, group, "group", .max = QUEUE_KEY_MAX,
          .about = "List only the tasks of this task group."),
    FIELD(4, TEXT, list_args, key, "key", .max = QUEUE_KEY_MAX,
          .about = "List only the tasks with this deduplication key."),
    FIELD(5, BOOL, list_args, payload, "payload",
          .about = "Include the payload and the headers of each task."),
    PAGE_LIMIT(6, "Maximum number of tasks to return. A page has fewer if the tasks are large."),
    PAGE_CURSOR(7, 60),
    FIELD(8, CHOICE, list_args, order, "order", .level = 5, .choices = order_choices, .initial = ORDER_OLDEST,
          .about =
              "With `newest`, the tasks that entered their current state most recently come first, across "
              "all listed states. A task that changes state between two pages may then be missed."),
    FIELD(9, TEXT, list_args, search, "search", .level = 6, .max = QUEUE_SEARCH_MAX,
          .about = "List only the tasks whose error, worker, key, group or JSON payload contains this "
                   "string, ignoring ASCII case."),
    FIELD(10, TEXT, list_args, error, "error", .level = 6, .flags = FIELD_LINES, QUEUE_ERROR_SIZE,
          .about = "List only the tasks with exactly this error."),
    FIELD(11, BOOL, list_args, by_error, "by_error", .level = 6,
          .about = "Count the selected tasks by error in `errors`, and list only one example of each error "
                   "in `tasks`."),
};
const struct record task_list_args_record = RECORD("task_list_args", list_args, list_args_fields);

static const struct field item_fields[] = {
    ITEM_FIELDS,
    FIELD(21, JSON, task_view, content.headers, "headers", .flags = FIELD_STRING_MAP, .level = 6,
          .about = "Headers of the task, if it has any and `payload` was requested."),
    TASK_CONTENT_FIELDS(task_view, content) /* 50 to 59 */
};
static const struct record item_record = RECORD("task_item", task_view, item_fields);

struct task_page {
    struct page page;
    struct list errors;
};
static const struct field page_fields[] = {
    PAGE_FIELDS("tasks", item_record,
                "The tasks, ordered within the page by state and then by when they entered it, unless "
                "`order` is `newest`. Payloads are "
                "null unless requested."),
    FIELD(4, LIST, task_page, errors, "errors", .flags = FIELD_ON_REQUEST, .level = 6,
          .record = &error_group_record,
          .about = "With `by_error`, the errors of this page, most frequent first. Add up the pages to get "
                   "totals. The field is omitted if there are none."),
};
const struct record task_list_record = RECORD("tasks", task_page, page_fields);

static bool wanted(struct apply *apply, const struct list_args *args, const struct task *task)
{
    return (!args->group.size || slice_equal(args->group, task->group)) &&
           (!args->key.size || slice_equal(args->key, task->key)) &&
           (!args->error.size || slice_equal(args->error, task->error)) &&
           (!args->search.size || task_contains(apply, task, args->search));
}

/* How much of an answer it takes. */
static size_t add_item(struct apply *apply, const struct list_args *args, struct task_view *item)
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
static bool add_by_id(struct page *page, struct apply *apply, const struct list_args *args,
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

static void fill_from_ids(struct page *page, struct queue *queue, const struct list_args *args)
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
static bool fill_from_all(struct page *page, struct queue *queue, const struct list_args *args, size_t looks)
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

static void fill_by_id(struct page *page, struct queue *queue, const struct list_args *args)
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
static bool goes_by_id(const struct queue *queue, const struct list_args *args)
{
    if (args->state || !rule_holds(queue->apply, RULE_TASKS_LISTED_BY_ID)) return false;
    return !args->page.cursor.size || task_id_of(args->page.cursor);
}

/* --- a list of one state --- */

static void fill(struct page *page, struct task_scan *scan, const struct list_args *args)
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
static bool fill_newest(struct page *page, struct apply *apply, const struct list_args *args)
{
    uint64_t at[CURSOR_PARTS] = {args->state, UINT64_MAX, UINT64_MAX}, state;
    struct place next[TASK_STATES + 1] = {{0}};
    struct task task, previous = {0};
    size_t bytes = 0, looked = 0;
    if (args->page.cursor.size && !parse_cursor(args->page.cursor, at)) return false;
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
static bool fill_page(struct page *page, struct queue *queue, const struct list_args *args)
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
    const struct list_args *args = arguments;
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
