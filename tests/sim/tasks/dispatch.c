/* See dispatch.h. */
#include "tests/sim/tasks/dispatch.h"

#include "base/memory.h"
#include "base/min_max.h"

/* --- limits --- */

enum scope { OF_QUEUE, OF_GROUP, OF_KEY, SCOPES };
static const char *const scope_names[SCOPES] = {"queue", "group", "key"};

/* A dispatch, and the rates that it has used. */
static struct dispatch {
    struct dispatch *next;
    const struct known_queue *queue;
    struct slice names[SCOPES];
    uint64_t index, at_ms;
} * dispatches;

static struct slice name_in(const struct known_task *task, enum scope scope)
{
    const struct task_options *options = &task->request->options;
    return (struct slice[]){task->queue->name, options->group, options->key}[scope];
}

static const struct known_group *group_of(const struct known_task *task)
{
    return known_group(task->queue, name_in(task, OF_GROUP));
}

static uint64_t group_concurrency(const struct known_task *task)
{
    int64_t own = group_of(task)->concurrency;
    return own < 0 ? task->queue->config.group_concurrency : (uint64_t)own;
}

/* Returns the entry that last changed the settings of the task's queue or group. */
static uint64_t set_index(const struct known_task *task)
{
    return larger(task->queue->set_index, group_of(task)->set_index);
}

static bool has_rate(const struct known_task *task, enum scope scope)
{
    const struct queue_config *config = &task->queue->config;
    int64_t own = group_of(task)->rate;
    return (uint64_t[]){config->rate, own < 0 ? config->group_rate : (uint64_t)own, config->key_rate}[scope];
}

/* The clients set only rates of one task per period. This counts the dispatches after the given entry. */
static bool has_used_rate(const struct known_task *task, enum scope scope, uint64_t after_index)
{
    struct slice name = name_in(task, scope);
    if (!name.size || !has_rate(task, scope)) return false;
    for (struct dispatch *dispatch = dispatches; dispatch; dispatch = dispatch->next)
        if (dispatch->queue == task->queue && slice_equal(dispatch->names[scope], name))
            return dispatch->index > after_index &&
                   machine_now_ms() < dispatch->at_ms + task->queue->config.rate_per_ms;
    return false;
}

static bool is_full(const struct known_task *task, enum scope scope)
{
    const struct queue_config *config = &task->queue->config;
    uint64_t limit =
        (uint64_t[]){config->concurrency, group_concurrency(task), config->key_concurrency}[scope];
    uint64_t claimed = 0;
    struct slice name = name_in(task, scope);
    for (struct known_task *other = known.tasks; other; other = other->next)
        claimed += other->state == TASK_CLAIMED && other->queue == task->queue &&
                   slice_equal(name_in(other, scope), name);
    return name.size && limit && claimed >= limit;
}

static void check_limits(const struct known_task *task, uint64_t index)
{
    struct dispatch *dispatch = memory_new(sizeof *dispatch);
    *dispatch = (struct dispatch){
        .next = dispatches, .queue = task->queue, .index = index, .at_ms = machine_now_ms()};
    PROMISE("pause_holds", !task->queue->paused, "task %llu is claimed in a paused queue", ID(task));
    PROMISE("pause_holds", !group_of(task)->paused, "task %llu is claimed in a paused group", ID(task));
    for (enum scope scope = OF_QUEUE; scope < SCOPES; scope++) {
        PROMISE("concurrency", !is_full(task, scope), "task %llu exceeds the limit of its %s", ID(task),
                scope_names[scope]);
        PROMISE("rate",
                !has_used_rate(task, scope, scope == OF_GROUP ? set_index(task) : task->queue->set_index),
                "task %llu exceeds the rate of its %s", ID(task), scope_names[scope]);
        dispatch->names[scope] = name_in(task, scope);
    }
    dispatches = dispatch;
}

/* --- order --- */

static bool awaits_retry(const struct known_task *task)
{
    return task->claims && (task->state == TASK_READY || task->state == TASK_SCHEDULED);
}

/* New settings reach the tasks in the order in which they became ready, and each can be dispatched from then on. */
static bool may_await_settings(const struct known_task *older, const struct known_task *task)
{
    return task->queue->is_changing && older->ready_index > task->ready_index;
}

/* A task that keeps its group's slot for a retry also goes before an older task that has become ready. With
 * group_on_fail=skip, a retry has no position. */
static void check_group_order(const struct known_task *task, const struct known_task *older)
{
    const struct known_queue *queue = task->queue;
    bool blocks = queue->config.group_on_fail == GROUP_BLOCK;
    if (group_concurrency(task) != 1 || may_be_overdue(older)) return;
    if (task->claims && (blocks || task->token < set_index(task))) return;
    bool keeps_slot = blocks && awaits_retry(older) && older->token > set_index(task);
    bool is_next = older->state == TASK_READY && !older->claims && !may_await_settings(older, task);
    PROMISE("group_order", !is_next && !keeps_slot, "task %llu passes task %llu", ID(task), ID(older));
}

static bool is_needed(const struct known_task *task)
{
    for (const struct known_task *other = known.tasks; other; other = other->next)
        for (size_t i = 0;
             other->state == TASK_BLOCKED && !other->original && i < other->request->after_count; i++)
            if (other->request->after[i] == task) return true;
    return false;
}

/* The start of a task prevents the retries of older tasks with its key. The order of a group takes precedence. */
static void check_older_version(const struct known_task *task, const struct known_task *older)
{
    const struct known_request *request = task->request;
    if (task->original || older->original || request->options.group.size || older->cancel_index ||
        older->request->options.dedup != DEDUP_WAITING || !is_same_work(request, older->request) ||
        !(older->state == TASK_CLAIMED || awaits_retry(older)))
        return;
    for (const struct known_request *other = known.requests; other != older->request; other = other->next)
        if (other->started && is_same_work(request, other)) return;
    PROMISE("dependant_is_kept", request->number < older->request->number || !is_needed(older),
            "task %llu supersedes task %llu, which has dependants", ID(task), ID(older));
}

/* Tasks without `debounce` may overlap each other, and a debounced task then waits only for the last one. */
static void check_runs_alone(const struct known_task *task, const struct known_task *running)
{
    if (task->original || running->original || !is_same_work(task->request, running->request)) return;
    bool must_wait = task->request->options.debounce_ms;
    for (const struct known_task *other = known.tasks; other; other = other->next)
        if (other != running && !other->original && other->state && other->token >= running->token &&
            is_same_work(task->request, other->request))
            must_wait = false;
    PROMISE("debounced_task_runs_alone", !must_wait && !running->request->options.debounce_ms,
            "task %llu overlaps task %llu", ID(task), ID(running));
}

static void check_other_tasks(const struct known_task *task)
{
    for (struct known_task *other = known.tasks; other; other = other->next) {
        if (!other->state || other == task) continue;
        if (other->id < task->id && in_same_group(task, other)) check_group_order(task, other);
        check_older_version(task, other);
        if (other->state != TASK_CLAIMED) continue;
        check_runs_alone(task, other);
        PROMISE("schedule_does_not_overlap", !in_same_slot(task, other), "task %llu overlaps task %llu",
                ID(task), ID(other));
        PROMISE("completed_once", other->request != task->request, "tasks %llu and %llu run the same request",
                ID(task), ID(other));
    }
}

/* --- the conditions of the request --- */

static void check_dependencies(const struct known_task *task)
{
    const struct known_request *request = task->request;
    for (size_t i = 0; i < request->after_count; i++) {
        const struct known_task *parent = request->after[i];
        if (request->forced && parent->deleted) continue;
        /* A forced redrive and a replacement of a completed dependency do not block its dependents again. */
        if (parent->copy_succeeded && request->number < parent->request->number) continue;
        bool may_fail = request->options.on_dep_fail == DEP_FAIL_RUN;
        PROMISE("dependency_runs_first", has_succeeded(parent) || (may_fail && parent->has_failed),
                "task %llu runs although task %llu is %s", ID(task), ID(parent),
                task_state_choices[parent->state - 1]);
    }
}

static void check_request(const struct known_task *task)
{
    const struct known_request *request = task->request;
    check_dependencies(task);
    PROMISE("own_retry_budget", task->failures < request->options.max_attempts,
            "task %llu runs after its last attempt", ID(task));
    PROMISE("not_after_its_deadline", !is_past_deadline(request), "task %llu runs too late", ID(task));
    if (request->forced) return;

    PROMISE("not_before_its_start", machine_now_ms() >= request->start_ms, "task %llu runs too early",
            ID(task));

    PROMISE("completed_once", !request->completed, "task %llu repeats completed work", ID(task));
    for (struct known_request *other = known.requests; other; other = other->next)
        PROMISE("newest_of_a_key_runs_last",
                other->number <= request->number || !other->started || !is_same_work(request, other),
                "task %llu runs payload %.*s after payload %.*s", ID(task),
                SLICE_ARGS(request->options.content.payload), SLICE_ARGS(other->options.content.payload));
}

void dispatch_check(const struct known_task *task, uint64_t index)
{
    PROMISE("cancel_sticks", !task->cancel_index || task->cancel_index == index,
            "task %llu runs after its cancellation", ID(task));
    check_limits(task, index);
    check_other_tasks(task);
    if (!task->original) check_request(task);
}

/* --- what the worker receives --- */

/* A worker completes a task with its payload as the result. */
static void check_inputs(const struct known_task *task, struct list list)
{
    const struct known_request *request = task->request;
    const struct task_input *inputs = list.items;
    for (size_t i = 0; i < request->after_count; i++) {
        const struct known_task *parent = request->after[i];
        if (request->forced && parent->deleted && parent->has_failed) continue;
        size_t at = 0;
        while (at < list.count && known_number(inputs[at].id) != parent->id) at++;
        PROMISE("own_inputs",
                at < list.count && (parent->state != TASK_DONE ||
                                    slice_equal(inputs[at].result, parent->request->options.content.payload)),
                "task %llu lacks the result of task %llu", ID(task), ID(parent));
    }
}

void dispatch_check_content(const struct known_task *task, const struct claimed_task *claim)
{
    const struct known_request *request = task->request;
    const struct task_options *options = &request->options;
    PROMISE("own_payload", slice_equal(claim->content.payload, options->content.payload),
            "task %llu has payload %.*s", ID(task), SLICE_ARGS(claim->content.payload));
    PROMISE("own_options",
            slice_equal(claim->key, options->key) && slice_equal(claim->group, options->group) &&
                claim->priority == options->priority,
            "task %llu has a different key, group or priority", ID(task));
    PROMISE("own_progress", slice_equal(claim->progress, task->progress), "task %llu has checkpoint \"%.*s\"",
            ID(task), SLICE_ARGS(claim->progress));
    PROMISE("own_retry_budget", claim->failures == task->failures && claim->losses <= task->losses,
            "task %llu has a wrong number of failures or losses", ID(task));
    if (task->original) return;

    PROMISE("own_timeout", claim->timeout_ms == options->timeout_ms, "task %llu has a different timeout",
            ID(task));
    PROMISE("own_deadline", claim->deadline_ms == request->deadline_ms, "task %llu has a different deadline",
            ID(task));
    check_inputs(task, claim->inputs);
}

/* --- idle workers --- */

/* A task that has crashed workers may have to wait until it can be delivered alone. */
static bool is_limited(const struct known_task *task)
{
    bool limited = task->losses || group_of(task)->paused;
    for (enum scope scope = OF_QUEUE; scope < SCOPES; scope++)
        limited |= is_full(task, scope) || has_used_rate(task, scope, 0);
    for (struct known_task *other = known.tasks; other; other = other->next) {
        limited |= in_same_slot(task, other) && is_unfinished(other);
        limited |= has_same_key(task, other) &&
                   ((other->state == TASK_CLAIMED &&
                     (other->cancel_index || other->shares_key || was_debounced(other->request))) ||
                    (awaits_retry(other) && task->queue->config.key_concurrency));
    }
    return limited;
}

static bool has_reason_to_wait(const struct known_task *task)
{
    bool waits = is_limited(task);
    for (struct known_task *other = known.tasks; other; other = other->next)
        if (in_same_group(task, other))
            waits |= (other->state == TASK_READY && is_limited(other)) ||
                     (other->state == TASK_SCHEDULED && other->claims);
    return waits;
}

void dispatch_check_idle(const struct known_queue *queue)
{
    if (queue->paused || has_former_worker()) return;
    for (struct known_task *task = known.tasks; task; task = task->next)
        PROMISE("no_idle_worker",
                task->queue != queue || task->state != TASK_READY || has_reason_to_wait(task),
                "task %llu is ready, but is not dispatched", ID(task));
}
