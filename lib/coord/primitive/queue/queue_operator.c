/* What operators do to many tasks at once, some of them an entry: purge and redrive. */
#include "base/check.h"
#include "coord/access/access_later.h"
#include "coord/budget.h"
#include "coord/legacy/details.h"
#include "coord/legacy/legacy.h"
#include "coord/level.h"
#include "coord/primitive/queue/queue_operations.h"
#include "coord/primitive/queue/queue_backlog.h"
#include "coord/primitive/queue/queue_redrive.h"

enum { BUDGET_COPIES = 10000 }; /* The cost of redriving a dead-letter queue in a transaction. */

#define COMMON_FIELDS                                                                                        \
    FIELD(3, TEXT, many_args, group, "group", .max = QUEUE_KEY_MAX,                                          \
          .about = "Select only the tasks of this task group."),                                             \
        FIELD(4, UINT, many_args, limit, "limit", .min = 1, .max = QUEUE_MANY_MAX,                           \
              .initial = QUEUE_MANY_MAX, .about = "Maximum number of tasks to process in this request."),    \
        FIELD(5, TEXT, many_args, cursor, "cursor", .max = 200, .max_first = 60, .max_level = 8,             \
              .about = "Cursor from the previous response, to continue where that request stopped.")

static const struct field purge_fields[] = {
    QUEUE_FIELD(many_args),
    FIELD(2, CHOICE, many_args, state, "state", .choices = task_state_choices,
          .about =
              "Purge only the tasks in this state. If omitted, all tasks except claimed ones are purged."),
    COMMON_FIELDS,
    FIELD(6, BOOL, many_args, dry_run, "dry_run",
          .about = "Count the selected tasks without deleting them. The count is an estimate if tasks have "
                   "dependencies."),
};
const struct record queue_purge_record = RECORD("queue_purge", many_args, purge_fields);

enum redriven { REDRIVE_DEAD = 1, REDRIVE_SCHEDULED };
static const char *const redriven_choices[] = {"dead", "scheduled", NULL};
static const struct field redrive_fields[] = {
    QUEUE_FIELD(many_args),
    FIELD(2, TEXT, many_args, id, "id", .max = 20,
          .about = "ID of a single task to redrive: a dead task, a dead-letter copy, or a task that is "
                   "waiting for its next attempt."),
    COMMON_FIELDS,
    FIELD(6, CHOICE, many_args, which, "state", .choices = redriven_choices, .level = 3,
          .about = "Redrive only within this queue: `dead` retries dead tasks, and `scheduled` retries tasks "
                   "that are waiting for their backoff immediately. If omitted, dead tasks are retried and "
                   "dead-letter copies return to their source queues."),
    FIELD(7, BOOL, many_args, force, "force", .level = 5,
          .about = "Also redrive tasks whose work may be done already, such as a dead task whose dead-letter "
                   "copy has been completed. With `id`, also run a delayed task now."),
};
const struct record queue_redrive_record = RECORD("queue_redrive", many_args, redrive_fields);

#define RESULT_FIELDS(text, phrase, phrase_kept)                                                             \
    FIELD(1, NAME, many_result, queue, "queue", .about = "Name of the queue."),                              \
        FIELD(2, UINT, many_result, count, text, .about = phrase),                                           \
        FIELD(3, UINT, many_result, kept, "kept", .about = phrase_kept),                                     \
        FIELD(4, BOOL, many_result, more, "more",                                                            \
              .about = "Whether tasks remain to be inspected. If so, repeat the request with `cursor`."),    \
        FIELD(5, TEXT, many_result, cursor, "cursor", .flags = FIELD_NULL,                                   \
              .about = "Cursor for the next request, or null if all tasks have been processed.")
static const struct field purged_fields[] = {
    RESULT_FIELDS("purged", "Number of tasks that were deleted.",
                  "Number of selected tasks that were not deleted because of dependencies between tasks."),
};
const struct record queue_purged_record = RECORD("queue_purged", many_result, purged_fields);
static const struct field redriven_fields[] = {
    RESULT_FIELDS("redriven", "Number of tasks that were redriven.",
                  "Number of tasks that could not be redriven, for example because another task holds their "
                  "key, a dependency has failed, or their dead-letter copy is claimed or completed."),
};
const struct record queue_redriven_record = RECORD("queue_redriven", many_result, redriven_fields);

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

/* --- purge --- */

/* A dry run removes no task, so rounds would count tasks twice. */
static struct bulk_plan purge_plan(const struct many_args *args)
{
    if (args->state) return (struct bulk_plan){.states = {(uint8_t)args->state}};
    return (struct bulk_plan){
        {TASK_BLOCKED, TASK_SCHEDULED, TASK_READY, TASK_DONE, TASK_DEAD, TASK_CANCELLED, TASK_EXPIRED},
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
    if (rule_holds(apply, RULE_BULK_SET_FIXED) && bulk_begin(&walk, apply, purge_plan(args), args, result)) {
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
        queue_hand_out(&queue);
        queue_save(&queue);
    }
    apply_answer(apply, OUTCOME_OK, &queue_purged_record, result);
}

/* --- redrive --- */

/* A task that is live has its key for itself, if any is to. */
static bool take_key(struct queue *queue, struct task *task)
{
    struct task owner;
    if (!task->key.size || task->dedup == DEDUP_OFF) return true;
    if (task_key_owner(queue, task->key, &owner) && !task_gives_key_up(queue->apply, &owner)) return false;
    task_take_key(queue, task);
    return true;
}

/* One that was tried, and waits to be tried again. It keeps its counts. */
static void try_now(struct queue *queue, struct task *task, struct many_result *result)
{
    if (!task->attempts || lane_rate_wait_ms(queue, task, LANE_GROUP) ||
        !rule_holds(queue->apply, RULE_RETRIES_NOW))
        return;
    task_enter(queue, task, TASK_READY);
    result->count++;
}

/* What one that died before it was begun needs: it may have waited for that. False: in vain. *looked: at so
 * many. */
static bool needs_again(struct apply *apply, const struct task *task, struct list *parents, uint64_t *looked)
{
    *parents = (struct list){0};
    if (task->attempts || !rule_holds(apply, RULE_NEEDED_AGAIN)) return true;
    bool in_vain = !after_known(apply, task, parents);
    *looked += parents->count;
    return !in_vain;
}

bool task_revive(struct queue *queue, struct task *task, uint64_t *looked)
{
    struct list parents;
    uint64_t state;
    if (queue->row.deleting || task->parents || !needs_again(queue->apply, task, &parents, looked) ||
        !take_key(queue, task))
        return false;
    for (size_t i = 0; i < parents.count; i++)
        after_add(queue->apply, task, ((const uint64_t *)parents.items)[i], &state);
    if (task->deadline_ms <= queue->apply->time_ms) task->deadline_ms = 0;
    task->failures = task->losses = task->doubts = task->expires_ms = task->copy = 0;
    if (!task->original) task->dead_reason = 0;
    task->copy_completed = false;
    task_enter(queue, task, task->needs ? TASK_BLOCKED : TASK_READY);
    return true;
}

void redrive_count(struct many_result *result, bool redriven)
{
    result->count += redriven;
    result->kept += !redriven;
}

void redrive_in_place(struct redrive *redrive, struct task *task, struct many_result *result)
{
    if (task->state == TASK_SCHEDULED)
        try_now(redrive->queue, task, result);
    else
        redrive_count(result, dead_letter_redrive_original(redrive, task));
}

/* Returning a copy redrives a task of the source queue, so it needs the same right as a redrive there. */
bool redrive_may_return_to(struct apply *apply, struct slice source)
{
    return access_allows(apply, MAY_MANAGE, access_path(apply->arena, "/queues/", source));
}

/* A task that is neither dead, scheduled nor terminal counts as redriven, so the request can be repeated.
 * Returns false after responding with an error. */
static bool redrive_one(struct redrive *redrive, const struct many_args *args, struct many_result *result)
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
        redrive_count(result, dead_letter_redrive_copy(redrive, &task));
    else if (task.state == TASK_SCHEDULED && !task.attempts && args->force &&
             rule_holds(apply, RULE_DELAY_SKIPPED)) {
        task_enter(redrive->queue, &task, TASK_READY);
        result->count++;
    } else if (task.state == TASK_DEAD || task.state == TASK_SCHEDULED)
        redrive_in_place(redrive, &task, result);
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
            if (task.state == TASK_DEAD && unchanged) redrive_in_place(redrive, &task, walk->result);
        } else if (!redrive_may_return_to(walk->apply, source)) {
            return source;
        } else if (dead_letter_redrive_copy(redrive, &task)) {
            walk->result->count++;
            walk->at.again = 1;
        } else if (unchanged || task.state == TASK_CLAIMED) { /* Each round would count the others. */
            walk->result->kept++;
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
        while (bulk_next(walk, &task)) redrive_in_place(redrive, &task, walk->result);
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
    struct redrive redrive = {.queue = &queue, .looked = &scan.looked, .force = args->force};
    struct many_result *result = result_of(apply, args);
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
        if (!redrive_one(&redrive, args, result)) return;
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
