#include "coord/primitive/queue/transitions/task_add.h"

#include "coord/access/access.h"
#include "coord/budget.h"
#include "coord/legacy/details.h"
#include "coord/primitive/queue/rows/queue_error.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/queue_timers.h"
#include "coord/primitive/queue/rows/task_body.h"
#include "coord/primitive/queue/rows/task_heirs.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/rows/task_usage.h"
#include "coord/primitive/queue/transitions/queue_dependencies.h"
#include "coord/primitive/queue/transitions/queue_dispatch.h"
#include "coord/primitive/queue/transitions/queue_event.h"
#include "coord/primitive/queue/transitions/queue_ready.h"
#include "coord/primitive/queue/transitions/queue_state.h"
#include "coord/primitive/queue/transitions/task_attempt.h"
#include "coord/primitive/queue/transitions/task_debounce.h"
#include "coord/primitive/queue/transitions/task_key.h"
#include "coord/primitive/queue/rows/key_history.h"
#include "coord/primitive/queue/transitions/task_ancestors.h"

/* --- keys --- */

static uint64_t dedup_of(const struct queue *queue, const struct task_options *options)
{
    if (!options->key.size) return DEDUP_OFF;
    return options->dedup ? options->dedup : queue->config.dedup;
}

/* --- times and limits --- */

static uint64_t starts_ms(const struct queue *queue, const struct task_options *options)
{
    return options->delay_ms ? queue->apply->time_ms + options->delay_ms : options->not_before_ms;
}

static void set_start(const struct queue *queue, const struct task_options *options, struct task *task)
{
    task->not_before_ms = starts_ms(queue, options);
    task->by_wall_time =
        !options->delay_ms && options->not_before_ms && rule_holds(queue->apply, RULE_WALL_TIME);
}

static void set_limits(const struct queue *queue, const struct task_options *options, struct task *task)
{
    task->priority = options->priority;
    task->ttl_ms = options->ttl_ms ? options->ttl_ms : queue->config.ttl_ms;
    task->timeout_ms = options->timeout_ms ? options->timeout_ms : queue->config.timeout_ms;
    task->deadline_ms = options->deadline_ms ? queue->apply->time_ms + options->deadline_ms : 0;
    task->max_attempts = options->max_attempts;
    task->max_losses = options->max_losses;
}

/* Returns the reason to cancel the task if one of its parents has already failed, or an empty slice. */
static struct slice add_parents(struct apply *apply, struct task *task, struct list parents)
{
    const uint64_t *ids = parents.items;
    struct slice reason = {0};
    for (size_t i = 0; i < parents.count; i++) {
        uint64_t state;
        after_add(apply, task, ids[i], &state);
        if (task_has_failed(state) && after_failed(apply, task, state) == DEP_FAIL_CANCEL && !reason.size)
            reason = after_reason(apply, ids[i], state);
    }
    return reason;
}

static enum task_state first_state(const struct apply *apply, const struct task *task)
{
    if (task->needs) return TASK_BLOCKED;
    return task_is_to_come(apply, task) ? TASK_SCHEDULED : TASK_READY;
}

/* --- duplicates --- */

static bool sets_start(const struct queue *queue, const struct task_options *options)
{
    return starts_ms(queue, options) || options->explicit_delay;
}

/* The start time stays unless the request sets one. Below level 3, a ready task always stays ready. */
static void replace_start(struct queue *queue, const struct task_options *options, struct task *task)
{
    if (task->attempts || !sets_start(queue, options)) return;
    if (task->state != TASK_READY || rule_holds(queue->apply, RULE_REPLACED_TASKS))
        set_start(queue, options, task);
    debounce_limit_start(queue->apply, options, task);
}

/* Returns whether the task would keep a start time that is not before its new deadline. */
static bool would_be_late(struct queue *queue, const struct task_options *options, const struct task *task)
{
    uint64_t deadline_ms = queue->apply->time_ms + options->deadline_ms;
    bool waits = task->state == TASK_SCHEDULED || (task->state == TASK_BLOCKED && task->not_before_ms &&
                                                   rule_holds(queue->apply, RULE_REPLACEMENTS_NEW));
    return options->deadline_ms && !sets_start(queue, options) && waits && !task->attempts &&
           task->not_before_ms - (task->by_wall_time ? wall_time_ahead_ms(queue->apply->rows) : 0) >=
               deadline_ms &&
           rule_holds(queue->apply, RULE_REPLACED_DEADLINE);
}

static void store_replaced(struct queue *queue, struct task *task)
{
    task_store(queue, task);
    if (rule_holds(queue->apply, RULE_REPLACED_TOLD)) task_emit(queue, task, QUEUE_TASK_REPLACED);
}

/* A ready task may become scheduled again, or get a different rank. */
static void replace_place(struct queue *queue, const struct task_options *options, struct task *task,
                          uint64_t priority_before)
{
    if (!task->attempts && starts_ms(queue, options) && task_is_to_come(queue->apply, task)) {
        task->expires_ms = 0;
        task_enter(queue, task, TASK_SCHEDULED);
        return;
    }
    if (task->priority != priority_before)
        task_rank_again(queue, task);
    else if (task->stage == STAGE_READY && task_remove_ready(queue, task))
        task_put_ready(queue, task);
    store_replaced(queue, task);
}

/* Starts a scheduled task. One that was already due keeps its position among the due timers. */
static void start_replaced(struct queue *queue, struct task *task, const struct task *before)
{
    if (task_start_in_order(queue, task) == TASK_READY) {
        task_enter(queue, task, TASK_READY);
        return;
    }
    if (!task_is_to_come(queue->apply, before)) {
        task->not_before_ms = before->not_before_ms;
        task->by_wall_time = before->by_wall_time;
    }
    store_replaced(queue, task);
}

/* The token stays, because it must increase, and so does the wait for a former worker. */
static void forget_attempts(struct queue *queue, struct task *task)
{
    if (!task->attempts && !task->history.count) return;
    if (task->attempts) task->not_before_ms = task->expires_ms = 0;
    if (task->long_errors) task_delete_errors(queue->apply, task->id);
    task_usage_set_errors(queue, task, 0);
    task->attempts = task->failures = task->losses = task->releases = task->doubts = task->lost_ms = 0;
    task->long_error = task->long_errors = task->redriven_after = 0;
    task->worker = task->progress = task->error = (struct slice){0};
    task->history = (struct list){0};
}

/* `parents` is empty if they stay. */
static void replace_body(struct queue *queue, const struct task_spec *spec, struct list parents,
                         struct task *task)
{
    struct apply *apply = queue->apply;
    struct task_body body;
    task_body_peek(apply, task, &body);
    budget_move(apply, task_content_size(&body.content));
    body.content = spec->options.content;
    if (parents.count) body.after = parents;
    if (!rule_holds(apply, RULE_REPLACEMENTS_NEW)) body.origin = spec->origin;
    task_put_body(apply, task, &body);
    task_usage_set_body(queue, task, &body);
}

/* Returns the parents of a task that depends on them anew, or none if its dependencies stay as they are. */
static struct list parents_to_set(struct apply *apply, const struct task_options *options,
                                  struct list parents, const struct task *task)
{
    if (!rule_holds(apply, RULE_REPLACEMENTS_NEW)) return (struct list){0};
    if (parents.count || !options->on_dep_fail || !task->parents) return parents;
    struct task runs_anyway = *task;
    runs_anyway.on_dep_fail = DEP_FAIL_RUN;
    CHECK(after_known(apply, &runs_anyway, &parents));
    return parents;
}

/* Gives the task another group or other parents, or ends its backoff. It loses its position. */
static void replace_anew(struct queue *queue, const struct task_options *options, struct list parents,
                         struct task *task)
{
    uint64_t state_before = task->state;
    if (parents.count) task->on_dep_fail = options->on_dep_fail ? options->on_dep_fail : DEP_FAIL_CANCEL;
    struct slice over = add_parents(queue->apply, task, parents);
    task->expires_ms = 0;
    task_begin_again(queue, task, options->group.size ? options->group : task->group,
                     first_state(queue->apply, task));
    if (task->state == state_before) task_emit(queue, task, QUEUE_TASK_REPLACED);
    if (over.size) task_cancel(queue, task, over);
}

/* The task keeps its ID and, if it can, its position among the tasks of its priority. Below RULE_REPLACEMENTS_NEW, it
 * also keeps its group, its dependencies and what its attempts have left. */
static void replace(struct queue *queue, const struct task_spec *spec, struct list parents, struct task *task)
{
    struct apply *apply = queue->apply;
    const struct task before = *task;
    bool is_new = rule_holds(apply, RULE_REPLACEMENTS_NEW);
    bool changes_group = spec->options.group.size && !slice_equal(spec->options.group, task->group);
    parents = parents_to_set(apply, &spec->options, parents, task);
    if (parents.count && task->parents) parents_let_all_go(apply, task);
    if (is_new) forget_attempts(queue, task);
    task->is_spared = task->schedule.size;
    key_history_renew(apply, task);
    replace_body(queue, spec, parents, task);
    set_limits(queue, &spec->options, task);
    if (rule_holds(apply, RULE_REPLACED_DEDUP)) task->dedup = dedup_of(queue, &spec->options);
    if (task->state == TASK_READY || task->expires_ms)
        task->expires_ms = task->ttl_ms ? apply->time_ms + task->ttl_ms : 0;
    replace_start(queue, &spec->options, task);
    if (is_new && (parents.count || changes_group || (before.attempts && task->state == TASK_SCHEDULED)))
        replace_anew(queue, &spec->options, parents, task);
    else if (task->state == TASK_SCHEDULED && !task_is_to_come(apply, task))
        start_replaced(queue, task, &before);
    else if (task->state == TASK_READY && rule_holds(apply, RULE_REPLACED_TASKS))
        replace_place(queue, &spec->options, task, before.priority);
    else
        store_replaced(queue, task);
}

static enum outcome answer_duplicate(struct queue *queue, const struct task_spec *spec, struct list parents,
                                     struct task *owner, struct enqueued *made, struct slice *detail)
{
    made->id = task_id_text(queue->apply, owner->id);
    made->state = owner->state;
    if (spec->options.duplicate == DUPLICATE_REJECT) return OUTCOME_TASK_DUPLICATE;
    if (spec->options.duplicate == DUPLICATE_REPLACE && would_be_late(queue, &spec->options, owner)) {
        *detail = SLICE("deadline would pass before the existing task with this key can be claimed; use a "
                        "longer deadline, or also set delay or not_before");
        return OUTCOME_SENSELESS;
    }
    if (spec->options.duplicate == DUPLICATE_REPLACE && owner->state != TASK_CLAIMED) {
        if (parents.count && owner->schedule.size) {
            *detail = SLICE("after cannot apply, because the task with this key belongs to a schedule; omit "
                            "after, or use another key");
            return OUTCOME_SENSELESS;
        }
        if (!task_usage_admits(queue, spec, owner, detail)) return OUTCOME_STORAGE_QUOTA;
        replace(queue, spec, parents, owner);
        if (spec->options.debounce_ms) debounce_make_exclusive(queue, owner);
        made->replaced = true;
    }
    queue->row.deduplicated++;
    queue->changed = true;
    made->state = owner->state;
    made->deduplicated = true;
    return OUTCOME_OK;
}

/* --- one task --- */

static bool stands_before(const uint64_t *parents, size_t count, uint64_t id)
{
    for (size_t i = 0; i < count; i++)
        if (parents[i] == id) return true;
    return false;
}

/* A worker receives the results of its task's parents, so the caller needs access to each parent. */
static bool may_need(const struct apply *apply, const struct task *task)
{
    if (!apply->restricted) return true;
    struct slice path = arena_printf(apply->arena, "/queues/%.*s/tasks/%llu", SLICE_ARGS(task->queue),
                                     (unsigned long long)task->id);
    return identity_may(apply->identity, MAY_READ, path, false) ||
           identity_may(apply->identity, MAY_USE, path, false);
}

/* Parses the IDs of the parents, and drops duplicates. Returns false if one is unknown or hidden from the caller. */
static bool read_parents(struct apply *apply, struct list after, struct list *parents, struct slice *detail)
{
    const struct slice *texts = after.items;
    uint64_t *ids = after.count ? arena_alloc(apply->arena, after.count * sizeof *ids) : NULL;
    *parents = (struct list){ids, 0};
    for (size_t i = 0; i < after.count; i++) {
        uint64_t id = task_id_of(texts[i]);
        struct task task;
        if (!task_get(apply, id, &task) || !may_need(apply, &task)) {
            *detail = arena_printf(
                apply->arena,
                DETAIL(
                    apply, OLD_NO_DEPENDENCY,
                    "after: there is no task \"%.*s\"; it may have been deleted after its retention period"),
                SLICE_ARGS(texts[i]));
            return false;
        }
        if (!stands_before(ids, parents->count, id)) ids[parents->count++] = id;
    }
    return true;
}

/* Returns whether the new task duplicates the owner of its key. An owner that must end before the new task
 * starts is not a duplicate, and passes the key on. */
static bool is_there(struct queue *queue, const struct task_spec *spec, struct list parents,
                     struct task *owner)
{
    struct apply *apply = queue->apply;
    if (dedup_of(queue, &spec->options) == DEDUP_OFF || !task_key_owner(queue, spec->options.key, owner) ||
        task_gives_key_up(apply, owner))
        return false;
    if (spec->options.debounce_ms && owner->state == TASK_CLAIMED) return false;
    if (spec->follows_runs && slice_equal(spec->schedule, owner->schedule)) return false;
    if (rule_holds(apply, RULE_NEWEST_OF_KEY)) return !ancestors_include(apply, parents, owner);
    return !(rule_holds(apply, RULE_KEY_PASSES_TO_CHILD) &&
             stands_before(parents.items, parents.count, owner->id));
}

static const struct letter_source *conditions_of(struct apply *apply, const struct task *original,
                                                 bool had_parents)
{
    if (!rule_holds(apply, RULE_DEAD_SUSPENDED)) return NULL;
    struct letter_source *source = arena_alloc(apply->arena, sizeof *source);
    *source = (struct letter_source){original->deadline_ms, original->dedup,
                                     had_parents && !original->schedule.size, original->schedule};
    return source;
}

static void inherit_failure(struct queue *queue, struct task *copy, const struct task *original)
{
    key_history_add_copy(queue->apply, original, copy);
    copy->original = original->id;
    task_copy_errors(queue->apply, copy, original);
    copy->dead_reason = original->dead_reason;
    copy->history = original->history;
    heir_add(queue->apply, original, copy);
    queue->row.has_copies = true;
}

static void make(struct queue *queue, const struct task_spec *spec, struct list parents,
                 struct enqueued *made)
{
    struct apply *apply = queue->apply;
    uint64_t dedup = dedup_of(queue, &spec->options);
    struct task task = {.id = spec->id ? spec->id : task_new_id(apply),
                        .queue = queue->name,
                        .key = spec->options.key,
                        .group = spec->options.group,
                        .schedule = spec->schedule,
                        .owns_key = dedup != DEDUP_OFF,
                        .dedup = spec->options.key.size ? dedup : 0,
                        .on_dep_fail =
                            spec->options.on_dep_fail ? spec->options.on_dep_fail : DEP_FAIL_CANCEL};
    struct task_body body = {spec->options.content, parents, spec->origin,
                             spec->is_letter,       NULL,    spec->nominal_ms};
    if (spec->original) body.source = conditions_of(apply, spec->original, spec->had_parents);
    if (spec->original) inherit_failure(queue, &task, spec->original);
    set_start(queue, &spec->options, &task);
    set_limits(queue, &spec->options, &task);
    struct slice over = add_parents(apply, &task, parents);
    enum task_state state = first_state(apply, &task);
    if (task.owns_key) task_take_key(queue, &task);
    task_begin(queue, &task, &body, state);
    if (spec->options.debounce_ms) debounce_make_exclusive(queue, &task);
    if (over.size) task_cancel(queue, &task, over);
    made->id = task_id_text(apply, task.id);
    made->state = task.state;
}

enum outcome queue_add(struct queue *queue, const struct task_spec *spec, struct enqueued *made,
                       struct slice *detail)
{
    struct list parents;
    struct task owner;
    *made = (struct enqueued){.queue = queue->name};
    *detail = slice_of(NULL, 0);
    bool letter = spec->is_letter &&
                  rule_holds(queue->apply, RULE_DEAD_LETTERS_IN_DRAIN); /* No client could send it again. */
    if (queue->row.deleting)
        *detail = SLICE("the queue is being deleted; retry when the deletion has finished");
    if (queue->row.deleting || (queue->row.draining && !letter)) return OUTCOME_QUEUE_DRAINING;
    if (!read_parents(queue->apply, spec->options.after, &parents, detail)) return OUTCOME_TASK_NOT_FOUND;
    if (debounce_confuses_names(queue, &spec->options, parents, made, detail)) return OUTCOME_TASK_DUPLICATE;
    if (is_there(queue, spec, parents, &owner))
        return answer_duplicate(queue, spec, parents, &owner, made, detail);
    if (queue->config.max_len && queue_length(&queue->row) >= queue->config.max_len)
        return OUTCOME_QUEUE_FULL;
    if (!task_usage_admits(queue, spec, NULL, detail)) return OUTCOME_STORAGE_QUOTA;
    make(queue, spec, parents, made);
    return OUTCOME_CREATED;
}

enum outcome queue_enqueue(struct apply *apply, struct slice name, const struct task_spec *spec,
                           struct enqueued *made, struct slice *detail)
{
    struct queue queue;
    queue_load(&queue, apply, name);
    enum outcome outcome = queue_add(&queue, spec, made, detail);
    if (!enqueue_succeeded(outcome)) return outcome;
    queue_hand_out(&queue);
    queue_save(&queue);
    return outcome;
}
