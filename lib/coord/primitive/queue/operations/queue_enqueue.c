#include "coord/primitive/queue/operations/queue_enqueue.h"

#include "coord/background/timer_line.h"
#include "coord/budget.h"
#include "coord/legacy/details.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/transitions/queue_dispatch.h"
#include "coord/primitive/queue/transitions/task_add.h"
#include "coord/primitive/queue/transitions/task_debounce.h"

enum { AFTER_TOGETHER_MAX = 10000 };

/* For a duplicate, `other` is the task that owns the key. */
static void refuse(struct queue *queue, enum outcome outcome, const struct enqueued *other,
                   struct slice detail)
{
    struct queue_refusal *refusal = arena_alloc(queue->apply->arena, sizeof *refusal);
    *refusal = (struct queue_refusal){.queue = queue->name,
                                      .id = other->id,
                                      .paused = queue->row.paused,
                                      .draining = queue->row.draining,
                                      .len = queue_length(&queue->row),
                                      .max_len = queue->config.max_len,
                                      .state = other->state};
    apply_answer_detail(queue->apply, outcome, &queue_refused_record, refusal, detail);
}

static const char *senseless(const struct apply *apply, const struct task_options *options)
{
    const char *why = debounce_why_senseless(options);
    if (why) return why;
    uint64_t wait_ms = options->debounce_ms ? options->debounce_ms : options->delay_ms;
    if (options->not_before_ms > wall_time_ms(apply)) wait_ms = options->not_before_ms - wall_time_ms(apply);
    if (options->delay_ms && options->not_before_ms)
        return DETAIL(apply, OLD_TWO_STARTS,
                      "delay and not_before cannot be combined; specify only one of them");
    if (wait_ms > QUEUE_DURATION_MAX_MS)
        return DETAIL(apply, OLD_LATE_START, "not_before must be at most 366 days in the future");
    if (options->deadline_ms && wait_ms >= options->deadline_ms)
        return DETAIL(
            apply, OLD_EARLY_DEADLINE,
            "deadline would pass before the task can be claimed; use a longer deadline or an earlier start");
    if (!options->key.size && (options->dedup || options->duplicate))
        return DETAIL(apply, OLD_DEDUP_KEY, "dedup and duplicate require a key; set key, or omit them");
    if (options->dedup == DEDUP_OFF && options->duplicate)
        return DETAIL(apply, OLD_DEDUP_OFF, "duplicate has no effect with dedup=off; omit one of them");
    return NULL;
}

void queue_enqueue_one(struct apply *apply, const void *arguments)
{
    const struct enqueue_args *args = arguments;
    const char *why = senseless(apply, &args->options);
    struct task_spec spec = {.options = debounce_expand(args->options)};
    struct enqueued *made = arena_alloc(apply->arena, sizeof *made);
    struct slice detail;
    struct queue queue;
    if (why) {
        apply_invalid(apply, slice_text(why));
        return;
    }
    timer_line_catch_up(apply, args->queue, 1);
    queue_load(&queue, apply, args->queue);
    enum outcome outcome = queue_add(&queue, &spec, made, &detail);
    if (!enqueue_succeeded(outcome)) {
        refuse(&queue, outcome, made, detail);
        return;
    }
    apply_answer(apply, outcome, &queue_enqueued_record, made);
    queue_hand_out(&queue);
    queue_save(&queue);
}

/* Replaces references such as "#3" in `after` with the IDs of earlier tasks of the batch. An invalid reference
 * stays, and is later reported as not found. */
static void name_earlier(struct apply *apply, struct task_options *options, const struct enqueued *made,
                         size_t count)
{
    const struct slice *texts = options->after.items;
    struct slice *named = arena_alloc(apply->arena, options->after.count * sizeof *named);
    for (size_t i = 0; i < options->after.count; i++) {
        bool earlier = texts[i].size && texts[i].data[0] == '#';
        uint64_t position = earlier ? task_id_of(slice_skip(texts[i], 1)) : 0;
        named[i] = position && position <= count ? made[position - 1].id : texts[i];
    }
    options->after.items = named;
}

/* Returns false if a task is rejected, and sets *which to its position. The caller must roll back the others. */
static bool add_all(struct queue *queue, const struct enqueue_many_args *args, struct enqueued *made,
                    enum outcome *outcome, struct slice *detail, size_t *which)
{
    const struct enqueue_args *items = args->tasks.items;
    uint64_t last_id = task_last_id(queue->apply), created = 0;
    for (size_t i = 0; i < args->tasks.count; i++) {
        struct task_spec spec = {.options = debounce_expand(items[i].options), .id = last_id + created + 1};
        if (spec.options.after.count) name_earlier(queue->apply, &spec.options, made, i);
        *which = i;
        *outcome = queue_add(queue, &spec, &made[i], detail);
        if (enqueue_succeeded(*outcome) && i && budget_moved_over(queue->apply, MOVED_REJECT))
            *outcome = OUTCOME_BUDGET_EXCEEDED;
        if (!enqueue_succeeded(*outcome)) return false;
        created += *outcome == OUTCOME_CREATED;
    }
    task_set_last_id(queue->apply, last_id + created);
    *outcome = created ? OUTCOME_CREATED : OUTCOME_OK;
    return true;
}

static struct slice naming(struct apply *apply, size_t which, struct slice detail)
{
    return arena_printf(apply->arena, DETAIL(apply, OLD_BATCH_TASK, "task #%zu of the batch: %.*s"),
                        which + 1, SLICE_ARGS(detail));
}

static const char *rejection_text(const struct apply *apply, enum outcome outcome)
{
    if (outcome == OUTCOME_QUEUE_FULL) return "the queue is full; retry later, or raise its max_len";
    if (outcome == OUTCOME_BUDGET_EXCEEDED)
        return "the tasks that the batch replaces or depends on are too large in total, so nothing was "
               "enqueued; split the batch";
    if (outcome == OUTCOME_QUEUE_DRAINING)
        return DETAIL(apply, OLD_DRAINING,
                      "the queue is draining and accepts no new tasks until it is resumed");
    return DETAIL(apply, OLD_TASK_KEY, "an unfinished task already has this key");
}

static void refuse_all(struct apply *apply, const struct enqueue_many_args *args, enum outcome outcome,
                       const struct enqueued *other, struct slice detail)
{
    struct queue queue;
    struct task task;
    bool known =
        task_get(apply, task_id_of(other->id), &task); /* A task of this batch has been rolled back. */
    queue_load(&queue, apply, args->queue);
    refuse(&queue, outcome, known ? other : &(struct enqueued){.state = 0}, detail);
}

static bool makes_sense(struct apply *apply, const struct enqueue_many_args *args)
{
    const struct enqueue_args *items = args->tasks.items;
    size_t needed = 0;
    if (args->separable && apply->in_txn)
        return apply_invalid(apply, SLICE("separable is not allowed in a transaction; omit it"));
    if (!args->tasks.count)
        apply_invalid(apply,
                      slice_text(DETAIL(apply, OLD_NO_TASKS, "tasks is empty; specify at least one task")));
    for (size_t i = 0; i < args->tasks.count; i++) {
        const char *why = senseless(apply, &items[i].options);
        needed += items[i].options.after.count;
        if (needed > AFTER_TOGETHER_MAX)
            why = DETAIL(apply, OLD_AFTER_SIZE,
                         "the after lists of the batch have more than 10,000 IDs in total; split the batch");
        if (!why) continue;
        return apply_invalid(apply, naming(apply, i, slice_text(why)));
    }
    return args->tasks.count;
}

/* A transaction rolls back all of its changes itself after an error. */
static void take_back(struct apply *apply, const struct apply *before)
{
    if (!apply->in_txn) apply_roll_back(apply, before);
}

void queue_enqueue_many(struct apply *apply, const void *arguments)
{
    const struct enqueue_many_args *args = arguments;
    struct enqueued_many *result = arena_alloc(apply->arena, sizeof *result);
    struct enqueued *made = arena_alloc(apply->arena, args->tasks.count * sizeof *made);
    struct slice detail;
    struct queue queue;
    enum outcome outcome;
    size_t which;
    if (!makes_sense(apply, args)) return;
    timer_line_catch_up(apply, args->queue, args->tasks.count);
    struct apply before = *apply;
    if (!apply->in_txn) rows_savepoint(apply->rows);
    queue_load(&queue, apply, args->queue);
    if (!add_all(&queue, args, made, &outcome, &detail, &which)) {
        take_back(apply, &before);
        if (!detail.size) detail = slice_text(rejection_text(apply, outcome));
        refuse_all(apply, args, outcome, &made[which], naming(apply, which, detail));
        return;
    }
    if (!apply->in_txn) rows_savepoint_end(apply->rows, true);
    *result = (struct enqueued_many){{made, args->tasks.count}};
    apply_answer(apply, outcome, &queue_enqueued_many_record, result);
    queue_hand_out(&queue);
    queue_save(&queue);
}
