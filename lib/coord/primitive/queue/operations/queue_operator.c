#include "coord/primitive/queue/operations/queue_operator.h"

#include "coord/budget.h"
#include "coord/legacy/details.h"
#include "coord/legacy/legacy.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/rows/task_scan.h"
#include "coord/primitive/queue/transitions/queue_bulk.h"
#include "coord/primitive/queue/transitions/queue_dispatch.h"
#include "coord/primitive/queue/transitions/queue_redrive.h"
#include "coord/primitive/queue/transitions/queue_state.h"
#include "coord/primitive/queue/transitions/task_former.h"
#include "coord/primitive/queue/transitions/task_overdue.h"

enum { BUDGET_COPIES = 10000 }; /* The cost of redriving a dead-letter queue in a transaction. */

static void refuse(struct apply *apply, enum outcome outcome, const char *detail)
{
    apply_reject(apply, outcome, slice_text(detail));
}

static struct many_result *result_of(struct apply *apply, const struct many_args *args)
{
    struct many_result *result = arena_alloc(apply->arena, sizeof *result);
    result->queue = args->queue;
    return result;
}

/* A dry run removes no task, so rounds would count tasks twice. Dead tasks go before the done ones that they keep. */
static struct bulk_plan purge_plan(const struct apply *apply, const struct many_args *args)
{
    if (args->state) return (struct bulk_plan){.states = {(uint8_t)args->state}};
    bool dead_first = rule_holds(apply, RULE_DEAD_SUSPENDED);
    return (struct bulk_plan){{TASK_BLOCKED, TASK_SCHEDULED, TASK_READY, dead_first ? TASK_DEAD : TASK_DONE,
                               dead_first ? TASK_DONE : TASK_DEAD, TASK_CANCELLED, TASK_EXPIRED},
                              args->dry_run ? 0 : TASK_READY};
}

static bool was_claimed_at_start(const struct bulk_position *at, const struct task *task)
{
    const struct attempt *attempts = task->history.items;
    for (size_t i = 0; i < task->history.count; i++)
        if (attempts[i].token < at->start && attempts[i].ended_ms > at->start_ms) return true;
    return false;
}

/* Whether an earlier pass has cancelled the task and counted it as kept. */
static bool was_kept(const struct bulk_walk *walk, const struct task *task)
{
    return walk->plan.round_ends && task->state == TASK_CANCELLED && task->order >= walk->at.start &&
           slice_equal(task->cancel_reason, SLICE("purged"));
}

static void purge_page(struct queue *queue, struct bulk_walk *walk)
{
    struct many_result *result = walk->result;
    struct task task;
    while (bulk_next(walk, &task)) {
        if (was_claimed_at_start(&walk->at, &task)) continue;
        if (was_kept(walk, &task)) {
            /* Only the counts of this response can still be corrected. */
            if (task.order != walk->apply->index || task_is_needed(&task)) continue;
            if (result->kept) result->kept--;
        }
        bool deleted = walk->args->dry_run ? !task_is_terminal(task.state) || !task_is_needed(&task)
                                           : bulk_remove(walk, queue, &task, SLICE("purged"));
        result->count += deleted;
        result->kept += !deleted;
        walk->at.again = 1;
    }
}

void queue_purge(struct apply *apply, const void *arguments)
{
    const struct many_args *args = arguments;
    struct many_result *result = result_of(apply, args);
    struct queue queue;
    struct bulk_walk walk;
    struct task_scan scan;
    if (!queue_require(&queue, apply, args->queue)) return;
    queue.assume_dead = args->assume_dead;
    if (rule_holds(apply, RULE_BULK_SET_FIXED) &&
        bulk_begin(&walk, apply, purge_plan(apply, args), args, result)) {
        purge_page(&queue, &walk);
    } else if (task_scan_begin(&scan, apply, args->queue, args->state, args->cursor)) {
        queue_purge_below_8(&queue, args, &scan, result);
    } else {
        refuse(apply, OUTCOME_SENSELESS,
               DETAIL(apply, OLD_PURGE_CURSOR,
                      "cursor is not valid for this purge; pass the cursor of the previous response, with "
                      "the same state"));
        return;
    }
    if (!args->dry_run) {
        if (args->state == TASK_CLAIMED && former_is_declared_dead(apply, args->assume_dead))
            queue_formers_remove(&queue, args->group);
        queue_hand_out(&queue);
        queue_save(&queue);
    }
    result->former_wait = queue_former_wait(&queue);
    apply_answer(apply, OUTCOME_OK, &queue_purged_record, result);
}

/* A task that is neither dead, scheduled nor terminal counts as redriven, so the request can be repeated.
 * Returns false after responding with an error. */
static bool redrive_one(struct redrive *redrive, const struct many_args *args)
{
    struct apply *apply = redrive->queue->apply;
    struct slice source = {0};
    struct task task;
    if (!task_get(apply, task_id_of(args->id), &task) || !slice_equal(task.queue, args->queue)) {
        apply_answer(apply, OUTCOME_TASK_NOT_FOUND, NULL, NULL);
        return false;
    }
    if (task_is_terminal(task.state) && task.state != TASK_DEAD) {
        refuse(apply, OUTCOME_TASK_OVER,
               DETAIL(apply, OLD_NOT_DEAD,
                      "the task is done, cancelled or expired, and only dead tasks can be redriven; enqueue "
                      "a new task instead"));
        return false;
    }
    if (rule_holds(apply, RULE_DEAD_LETTERS_LINKED)) source = dead_letter_source(redrive, &task);
    if (source.size && !redrive_may_return_to(apply, source)) return false;
    if (source.size)
        redrive_count(redrive, &task, dead_letter_redrive_copy(redrive, &task));
    else if (task.state == TASK_SCHEDULED && !task.attempts && args->force &&
             rule_holds(apply, RULE_DELAY_SKIPPED))
        redrive_start_now(redrive, &task);
    else if (task.state == TASK_DEAD || task.state == TASK_SCHEDULED)
        redrive_in_place(redrive, &task);
    return true;
}

/* Claimed copies cannot be redriven. They come last, so that their workers have time to release them. */
static struct bulk_plan redrive_plan(enum task_state state, bool with_copies)
{
    if (!with_copies) return (struct bulk_plan){.states = {(uint8_t)state}};
    return (struct bulk_plan){{TASK_SCHEDULED, TASK_READY, TASK_DEAD, TASK_CLAIMED}, TASK_DEAD};
}

/* Redrives the copies and the queue's own dead tasks. Returns the name of a source queue that the caller may not
 * manage, or an empty slice. */
static struct slice redrive_with_copies(struct redrive *redrive, struct bulk_walk *walk)
{
    struct task task;
    while (bulk_next(walk, &task)) {
        struct slice source = dead_letter_source(redrive, &task);
        bool unchanged = task.order <= walk->at.start;
        if (!source.size) {
            if (task.state == TASK_DEAD && unchanged) redrive_in_place(redrive, &task);
        } else if (!redrive_may_return_to(walk->apply, source)) {
            return source;
        } else if (dead_letter_redrive_copy(redrive, &task)) {
            walk->result->count++;
            walk->at.again = 1;
        } else if (unchanged || task.state == TASK_CLAIMED) { /* Each round would count the others. */
            redrive_count(redrive, &task, false);
        }
    }
    return (struct slice){0};
}

/* Returns false after responding with an error. The request then has no effect. */
static bool redrive_page(struct redrive *redrive, struct bulk_walk *walk, bool with_copies)
{
    struct apply *apply = walk->apply;
    struct task task;
    redrive->looked = &walk->looked;
    if (!with_copies) {
        while (bulk_next(walk, &task)) redrive_in_place(redrive, &task);
        return true;
    }
    if (!apply->restricted || apply->in_txn) return !redrive_with_copies(redrive, walk).size;
    struct apply before = *apply;
    rows_savepoint(apply->rows);
    struct slice forbidden = redrive_with_copies(redrive, walk);
    if (!forbidden.size) {
        rows_savepoint_end(apply->rows, true);
        return true;
    }
    apply_roll_back(apply, &before); /* This also drops the error response. */
    return redrive_may_return_to(apply, forbidden);
}

void queue_redrive(struct apply *apply, const void *arguments)
{
    const struct many_args *args = arguments;
    struct queue queue;
    struct bulk_walk walk;
    struct task_scan scan = {0};
    struct many_result *result = result_of(apply, args);
    struct redrive redrive = {.queue = &queue,
                              .result = result,
                              .looked = &scan.looked,
                              .force = args->force,
                              .by_id = args->id.size};
    if (args->id.size) task_catch_up(apply, args->queue, task_id_of(args->id));
    if (!queue_require(&queue, apply, args->queue)) return;
    if (args->id.size && args->which) {
        refuse(apply, OUTCOME_SENSELESS, "id and state cannot be combined; specify only one of them");
        return;
    }
    bool with_copies = !args->which && dead_letter_is_target(&queue);
    enum task_state state = args->which == REDRIVE_SCHEDULED ? TASK_SCHEDULED : TASK_DEAD;
    bool fixed = rule_holds(apply, RULE_BULK_SET_FIXED) &&
                 bulk_begin(&walk, apply, redrive_plan(state, with_copies), args, result);
    if (!fixed && !task_scan_begin(&scan, apply, args->queue, with_copies ? 0 : state, args->cursor)) {
        refuse(apply, OUTCOME_SENSELESS,
               DETAIL(apply, OLD_REDRIVE_CURSOR,
                      "cursor is not valid for this redrive; pass the cursor of the previous response, with "
                      "the same state"));
        return;
    }
    if (args->id.size) {
        if (!redrive_one(&redrive, args)) return;
    } else if (fixed) {
        if (!redrive_page(&redrive, &walk, with_copies)) return;
    } else if (with_copies) {
        if (!redrive_dead_letters_below_8(&redrive, args, &scan, result)) return;
    } else {
        redrive_state_below_8(&redrive, args, &scan, result);
    }
    if (with_copies) budget_spend(apply, BUDGET_COPIES);
    dead_letter_redrive_end(&redrive);
    queue_hand_out(&queue);
    queue_save(&queue);
    apply_answer(apply, OUTCOME_OK, &queue_redriven_record, result);
}
