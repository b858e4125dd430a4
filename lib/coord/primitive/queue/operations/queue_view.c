#include "coord/primitive/queue/operations/queue_view.h"

#include "base/min_max.h"
#include "coord/access/configuration_rights.h"
#include "coord/legacy/legacy.h"
#include "coord/object/page.h"
#include "coord/primitive/queue/operations/queue_causes.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_turns.h"
#include "coord/primitive/queue/rows/task_scan.h"
#include "coord/primitive/queue/transitions/task_retention.h"

enum { MINUTE_MS = 60000, MINUTES_SHOWN = 16 };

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

static const struct queue_rates *rates_of(struct queue *queue)
{
    struct queue_rates *rates = arena_alloc(queue->apply->arena, sizeof *rates);
    *rates = (struct queue_rates){window_of(queue, 1), window_of(queue, 5), window_of(queue, 15)};
    return rates;
}

static struct list minutes_of(struct queue *queue)
{
    struct apply *apply = queue->apply;
    struct queue_minute_view *views = arena_alloc(apply->arena, MINUTES_SHOWN * sizeof *views);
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

static struct list overrides_of(const struct queue *queue)
{
    struct slice *names = arena_alloc(queue->apply->arena, 5 * sizeof *names);
    size_t count = 0;
    if (queue->row.retains_done) names[count++] = SLICE("retain_done");
    if (queue->row.retains_cancelled) names[count++] = SLICE("retain_cancelled");
    if (!queue_keeps_dead(queue) && rule_holds(queue->apply, RULE_PROMISES_RETAINED)) names[count++] = SLICE("retain_dead");
    if (queue->row.config && !queue->row.default_retain_max) names[count++] = SLICE("retain_max");
    if (queue->config.group_order) names[count++] = SLICE("group_order");
    return (struct list){names, count};
}

void queue_get(struct apply *apply, const void *arguments)
{
    const struct queue_get_args *args = arguments;
    struct queue queue;
    if (!queue_require(&queue, apply, args->queue)) return;
    struct queue_view *view = queue_shown(&queue);
    view->rights = configuration_rights_shown(apply, queue.row.dead_letter_by, queue.config.dead_letter);
    if (args->minutes) view->minutes = minutes_of(&queue);
    if (args->overrides) view->overrides = overrides_of(&queue);
    if (args->causes) view->causes = queue_causes(&queue);
    apply_answer(apply, OUTCOME_OK, &queue_view_record, view);
}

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
