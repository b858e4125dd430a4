/* What is shown of queues. */
#include "base/check.h"
#include "base/min_max.h"
#include "coord/access/configuration_rights.h"
#include "coord/legacy/legacy.h"
#include "coord/level.h"
#include "coord/object/page.h"
#include "coord/primitive/queue/queue_causes.h"
#include "coord/primitive/queue/queue_operations.h"
#include "coord/primitive/queue/queue_turns.h"

enum { MINUTE_MS = 60000, MINUTES_SHOWN = 16 };

/* --- what happened lately --- */

struct minute_view {
    struct queue_window window; /* It comes first, so that both records can share their fields. */
    uint64_t start_ms;
};
enum { WINDOW_FIELDS = 9 };
static const struct field window_fields[] = {
    FIELD(1, UINT, queue_window, enqueued, "enqueued", .about = "Number of tasks that were enqueued."),
    FIELD(2, UINT, queue_window, claimed, "claimed",
          .about = "Number of times a task was dispatched to a worker."),
    FIELD(3, UINT, queue_window, done, "done", .about = "Number of tasks that were completed."),
    FIELD(4, UINT, queue_window, failed, "failed", .about = "Number of attempts that failed."),
    FIELD(5, UINT, queue_window, lost, "lost",
          .about = "Number of attempts that ended because the lease expired or the task timed out."),
    FIELD(6, UINT, queue_window, wait_ms, "wait_ms",
          .about = "Average time in milliseconds from becoming ready to being claimed."),
    FIELD(7, UINT, queue_window, wait_max_ms, "wait_max_ms",
          .about = "Longest time in milliseconds from becoming ready to being claimed."),
    FIELD(8, UINT, queue_window, run_ms, "run_ms",
          .about = "Average time in milliseconds from being claimed to being completed."),
    FIELD(9, UINT, queue_window, run_max_ms, "run_max_ms",
          .about = "Longest time in milliseconds from being claimed to being completed."),
    FIELD(10, TIME, minute_view, start_ms, "start", .about = "Time at which the minute starts."),
};
static const struct record window_record = {"queue_window", sizeof(struct queue_window), window_fields,
                                            WINDOW_FIELDS};
static const struct record minute_record = RECORD("queue_minute", minute_view, window_fields);

struct rates {
    const struct queue_window *one, *five, *fifteen;
};
static const struct field rate_fields[] = {
    FIELD(1, RECORD, rates, one, "1m", .record = &window_record, .about = "Statistics for the last minute."),
    FIELD(2, RECORD, rates, five, "5m", .record = &window_record,
          .about = "Statistics for the last 5 minutes."),
    FIELD(3, RECORD, rates, fifteen, "15m", .record = &window_record,
          .about = "Statistics for the last 15 minutes."),
};
static const struct record rates_record = RECORD("queue_rates", rates, rate_fields);

/* Adds `part` thousandths of that minute. The sums are kept in thousandths until finish_window. */
static void add_minute(struct queue_window *sum, const struct queue_minute *minute, uint64_t part)
{
    sum->enqueued += minute->enqueued * part;
    sum->claimed += minute->claimed * part;
    sum->done += minute->done * part;
    sum->failed += minute->failed * part;
    sum->lost += minute->lost * part;
    sum->wait_ms += minute->wait_ms * part;
    sum->run_ms += minute->run_ms * part;
    sum->wait_max_ms = larger(sum->wait_max_ms, minute->wait_max_ms);
    sum->run_max_ms = larger(sum->run_max_ms, minute->run_max_ms);
}

static void finish_window(struct queue_window *sum)
{
    uint64_t *counts[] = {&sum->enqueued, &sum->claimed, &sum->done, &sum->failed, &sum->lost};
    if (sum->claimed) sum->wait_ms /= sum->claimed;
    if (sum->done) sum->run_ms /= sum->done;
    for (size_t i = 0; i < sizeof counts / sizeof *counts; i++) *counts[i] = (*counts[i] + 999) / 1000;
}

/* Figures are kept by the minute: of the oldest, the part that still lies in the window is taken to be even,
 * and rounded up, so that what happened within the window is never missing. They are part of the state: the
 * answer to a PUT is kept for its Idempotency-Key. */
static const struct queue_window *window_of(struct queue *queue, uint64_t minutes)
{
    struct apply *apply = queue->apply;
    if (!rule_holds(apply, RULE_QUEUE_RATES)) return queue_window_below_2(queue, minutes);
    struct queue_window *sum = arena_alloc(apply->arena, sizeof *sum);
    uint64_t now = apply->time_ms / MINUTE_MS + 1, left = MINUTE_MS - apply->time_ms % MINUTE_MS;
    uint64_t oldest = (left * 1000 + MINUTE_MS - 1) / MINUTE_MS;
    for (uint64_t back = 0; back <= minutes && back < now; back++) {
        struct queue_minute minute;
        if (queue_minute_get(apply, queue->name, now - back, &minute))
            add_minute(sum, &minute, back == minutes ? oldest : 1000);
    }
    finish_window(sum);
    return sum;
}

static const struct rates *rates_of(struct queue *queue)
{
    struct rates *rates = arena_alloc(queue->apply->arena, sizeof *rates);
    *rates = (struct rates){window_of(queue, 1), window_of(queue, 5), window_of(queue, 15)};
    return rates;
}

static struct list minutes_of(struct queue *queue)
{
    struct apply *apply = queue->apply;
    struct minute_view *views = arena_alloc(apply->arena, MINUTES_SHOWN * sizeof *views);
    uint64_t now = apply->time_ms / MINUTE_MS + 1;
    size_t count = now < MINUTES_SHOWN ? now : MINUTES_SHOWN;
    for (size_t i = 0; i < count; i++) {
        uint64_t number = now - (count - 1 - i);
        struct queue_minute minute;
        if (queue_minute_get(apply, queue->name, number, &minute))
            add_minute(&views[i].window, &minute, 1000);
        finish_window(&views[i].window);
        views[i].start_ms = (number - 1) * MINUTE_MS;
    }
    return (struct list){views, count};
}

/* --- a queue --- */

static const struct field total_fields[] = {
    FIELD(1, UINT, queue_row, enqueued, "enqueued", .about = "Number of tasks that were enqueued."),
    FIELD(2, UINT, queue_row, deduplicated, "deduplicated",
          .about = "Number of tasks that were not created because another task held their key."),
    FIELD(3, UINT, queue_row, claimed, "claimed",
          .about = "Number of times a task was dispatched to a worker."),
    FIELD(4, UINT, queue_row, done, "done", .about = "Number of tasks that were completed."),
    FIELD(5, UINT, queue_row, failed, "failed", .about = "Number of attempts that failed."),
    FIELD(6, UINT, queue_row, lost, "lost",
          .about = "Number of attempts that ended because the lease expired or the task timed out."),
    FIELD(7, UINT, queue_row, released, "released", .about = "Number of attempts that were released."),
    FIELD(8, UINT, queue_row, dead, "dead", .about = "Number of times a task became dead."),
};
static const struct record totals_record = RECORD("queue_totals", queue_row, total_fields);

struct queue_view {
    struct slice name;
    struct queue_row row;
    struct queue_config config;
    uint64_t waiting, length, oldest_ready_ms, oldest_claimed_ms;
    const struct queue_row *totals;
    const struct rates *rates;
    const struct queue_config *shown_config;
    struct list minutes;   /* struct minute_view */
    struct list causes;    /* struct queue_cause */
    struct list overrides; /* struct slice */
    struct list rights;
};
#define COUNT(position, state, text, phrase)                                                                 \
    FIELD(position, UINT, queue_view, row.counts[state], text, .about = phrase)
#define FIGURES                                                                                              \
    FIELD(1, NAME, queue_view, name, "queue", .about = "Name of the queue."),                                \
        COUNT(2, TASK_SCHEDULED, "scheduled",                                                                \
              "Number of tasks that are waiting for their start time or for a retry."),                      \
        COUNT(3, TASK_BLOCKED, "blocked", "Number of tasks that are waiting for their dependencies."),       \
        COUNT(4, TASK_READY, "ready",                                                                        \
              "Number of tasks that are waiting for a worker, or for a concurrency or rate limit."),         \
        COUNT(5, TASK_CLAIMED, "claimed", "Number of tasks that workers currently hold."),                   \
        COUNT(6, TASK_DONE, "done", "Number of done tasks that are still retained."),                        \
        COUNT(7, TASK_DEAD, "dead", "Number of dead tasks that are still retained."),                        \
        COUNT(8, TASK_CANCELLED, "cancelled", "Number of cancelled tasks that are still retained."),         \
        COUNT(9, TASK_EXPIRED, "expired", "Number of expired tasks that are still retained."),               \
        FIELD(10, UINT, queue_view, oldest_ready_ms, "oldest_ready_ms",                                      \
              .about = "How many milliseconds the oldest ready task has been ready."),                       \
        FIELD(11, UINT, queue_view, oldest_claimed_ms, "oldest_claimed_ms",                                  \
              .about = "Age of the oldest current claim in milliseconds."),                                  \
        FIELD(12, BOOL, queue_view, row.paused, "paused",                                                    \
              .about = "Whether the queue is paused, so that it dispatches no tasks."),                      \
        FIELD(13, BOOL, queue_view, row.draining, "draining",                                                \
              .about = "Whether the queue is draining, so that it rejects new tasks."),                      \
        FIELD(14, UINT, queue_view, waiting, "waiting_claims",                                               \
              .about = "Number of claim requests that are waiting for a task."),                             \
        FIELD(15, UINT, queue_view, length, "length",                                                        \
              .about = "Number of scheduled, blocked and ready tasks, which `max_len` limits.")

#define CREATED                                                                                              \
    FIELD(19, TIME, queue_view, row.created_ms, "created", .about = "Time at which the queue was created."), \
        FIELD(20, UINT, queue_view, row.revision, "revision",                                                \
              .about = "Revision of the last change to the queue.")
static const struct field view_fields[] = {
    FIGURES,
    FIELD(16, RECORD, queue_view, totals, "totals", .record = &totals_record,
          .about = "Totals since the queue was created."),
    FIELD(17, RECORD, queue_view, rates, "rates", .record = &rates_record,
          .about = "Statistics for the last 1, 5 and 15 minutes."),
    FIELD(18, RECORD, queue_view, shown_config, "config", .record = &queue_config_record,
          .about = "Settings of the queue."),
    CREATED,
    FIELD(
        21, LIST, queue_view, minutes, "minutes", .flags = FIELD_ON_REQUEST, .level = 5,
        .record = &minute_record,
        .about =
            "Statistics for each of the last 16 minutes, oldest first. The last minute is still in progress. "
            "Present only with `minutes=true`."),
    FIELD(22, LIST, queue_view, causes, "causes", .flags = FIELD_ON_REQUEST, .level = 6,
          .record = &queue_cause_record,
          .about = "Why tasks are waiting, most important first. Present only with `causes=true`, and only "
                   "if there is a cause."),
    FIELD(23, TEXTS, queue_view, overrides, "overrides", .flags = FIELD_ON_REQUEST, .level = 8,
          .about = "Which of `retain_done`, `retain_cancelled`, `retain_max` and `group_order` were set "
                   "explicitly. Present only with `overrides=true`, and only if there is one."),
    FIELD(24, LIST, queue_view, rights, "rights", .flags = FIELD_ON_REQUEST, .level = 9,
          .record = &configuration_rights_record,
          .about = "A list with one item: the permissions with which dead tasks are copied, if `dead_letter` "
                   "is set. Present only in the response to a `GET` while access control is on."),
};
const struct record queue_view_record = RECORD("queue", queue_view, view_fields);

uint64_t queue_oldest_ms(struct queue *queue, enum task_state state)
{
    struct task_scan scan;
    struct task task;
    if (!queue->row.counts[state]) return 0;
    CHECK(task_scan_begin(&scan, queue->apply, queue->name, state, (struct slice){0}));
    CHECK(task_scan_next(&scan, &task));
    return queue->apply->time_ms > task.since_ms ? queue->apply->time_ms - task.since_ms : 0;
}

static struct queue_view figures_of(struct queue *queue)
{
    const uint64_t *counts = queue->row.counts;
    return (struct queue_view){.name = queue->name,
                               .row = queue->row,
                               .config = queue->config,
                               .waiting = queue_waiting(queue),
                               .length = counts[TASK_SCHEDULED] + counts[TASK_BLOCKED] + counts[TASK_READY],
                               .oldest_ready_ms = queue_oldest_ms(queue, TASK_READY),
                               .oldest_claimed_ms = queue_oldest_ms(queue, TASK_CLAIMED)};
}

const void *queue_item(struct apply *apply, struct slice name)
{
    struct queue_view *view = arena_alloc(apply->arena, sizeof *view);
    struct queue queue;
    queue_load(&queue, apply, name);
    *view = figures_of(&queue);
    return view;
}

struct queue_view *queue_shown(struct queue *queue)
{
    struct queue_view *view = arena_alloc(queue->apply->arena, sizeof *view);
    *view = figures_of(queue);
    view->totals = &view->row;
    if (rule_holds(queue->apply, RULE_GROUP_ORDER_KEPT)) view->config.group_order = turns_order(queue);
    view->shown_config = &view->config;
    view->rates = rates_of(queue);
    return view;
}

struct get_args {
    struct slice queue;
    bool minutes, causes, overrides;
};
static const struct field get_fields[] = {
    QUEUE_FIELD(get_args),
    FIELD(2, BOOL, get_args, minutes, "minutes", .level = 5,
          .about = "Whether to include the statistics of each of the last 16 minutes."),
    FIELD(3, BOOL, get_args, causes, "causes", .level = 6,
          .about = "Whether to explain why tasks are waiting."),
    FIELD(4, BOOL, get_args, overrides, "overrides", .level = 8,
          .about = "Whether to list the explicit settings that behave differently when they are omitted."),
};
const struct record queue_get_record = RECORD("queue_get", get_args, get_fields);

static struct list overrides_of(const struct queue *queue)
{
    struct slice *names = arena_alloc(queue->apply->arena, 4 * sizeof *names);
    size_t count = 0;
    if (queue->row.retains_done) names[count++] = SLICE("retain_done");
    if (queue->row.retains_cancelled) names[count++] = SLICE("retain_cancelled");
    if (queue->row.config && !queue->row.default_retain_max) names[count++] = SLICE("retain_max");
    if (queue->config.group_order) names[count++] = SLICE("group_order");
    return (struct list){names, count};
}

void queue_get(struct apply *apply, const void *arguments)
{
    const struct get_args *args = arguments;
    struct queue queue;
    if (!queue_require(&queue, apply, args->queue)) return;
    struct queue_view *view = queue_shown(&queue);
    view->rights = configuration_rights_shown(apply, queue.row.dead_letter_by, queue.config.dead_letter);
    if (args->minutes) view->minutes = minutes_of(&queue);
    if (args->overrides) view->overrides = overrides_of(&queue);
    if (args->causes) view->causes = queue_causes(&queue);
    apply_answer(apply, OUTCOME_OK, &queue_view_record, view);
}

/* --- lists --- */

static const struct field list_args_fields[] = {
    PAGE_PREFIX(2),
    PAGE_LIMIT(3, "Maximum number of items to return."),
    PAGE_CURSOR(4, 255),
};
const struct record queue_list_args_record = RECORD("queue_list_args", page_args, list_args_fields);

static const struct field item_fields[] = {FIGURES, CREATED};
const struct record queue_item_record = RECORD("queue_item", queue_view, item_fields);
static const struct field list_fields[] = {
    PAGE_FIELDS("queues", queue_item_record, "The items, ordered by name.")};
const struct record queue_list_record = RECORD("queues", page, list_fields);

void queue_list(struct apply *apply, const void *arguments)
{
    struct page *page = page_new(apply, arguments, key_of(KEY_QUEUE), sizeof(struct queue_view));
    struct queue_view *views = page->items.items;
    struct queue queue;
    struct slice name;
    while (page_next(page, &name)) {
        queue_load(&queue, apply, name);
        if (queue.exists) views[page->items.count++] = figures_of(&queue);
    }
    apply_answer(apply, OUTCOME_OK, &queue_list_record, page);
}
