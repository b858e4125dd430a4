/* See settled.h. */
#include "tests/sim/tasks/settled.h"

#include "tests/sim/tasks/known.h"

static void check_counts(const struct known_queue *queue)
{
    uint64_t counts[TASK_STATES + 1] = {0}, total = 0;
    const struct answer *shown = machine_ask("queue.get", "queue=%.*s", SLICE_ARGS(queue->name));

    for (struct known_task *task = known.tasks; task; task = task->next)
        counts[task->state] += task->queue == queue && !task->deleted;
    for (size_t state = 1; state <= TASK_STATES; state++) {
        const char *name = task_state_choices[state - 1];
        PROMISE("counts_agree", view_number(shown->shape, shown->data, name) == counts[state],
                "queue %.*s has a wrong count of %s tasks", SLICE_ARGS(queue->name), name);
        total += counts[state];
    }
    shown = machine_ask("queue.list_tasks", "queue=%.*s limit=%llu", SLICE_ARGS(queue->name),
                        (unsigned long long)total + 1);
    PROMISE("counts_agree",
            view_list(shown->shape, shown->data, "tasks").count == total ||
                view_text(shown->shape, shown->data, "cursor").size,
            "queue %.*s lists a wrong number of tasks", SLICE_ARGS(queue->name));
}

static void check_group(const struct known_queue *queue, const char *group)
{
    uint64_t counts[TASK_STATES + 1] = {0}, total = 0;
    const struct answer *shown =
        machine_ask("queue.get_group", "queue=%.*s group=%s", SLICE_ARGS(queue->name), group);
    for (struct known_task *task = known.tasks; task; task = task->next)
        counts[task->state] +=
            task->queue == queue && !task->deleted && slice_is(task->request->options.group, group);
    for (size_t state = 1; state <= TASK_STATES; state++) {
        const char *name = task_state_choices[state - 1];
        PROMISE("counts_agree", view_number(shown->shape, shown->data, name) == counts[state],
                "group %s of queue %.*s has a wrong count of %s tasks", group, SLICE_ARGS(queue->name), name);
        total += counts[state];
    }
    shown = machine_ask("queue.list_tasks", "queue=%.*s group=%s limit=1000", SLICE_ARGS(queue->name), group);
    PROMISE("counts_agree",
            view_list(shown->shape, shown->data, "tasks").count == total ||
                view_text(shown->shape, shown->data, "cursor").size,
            "group %s of queue %.*s lists a wrong number of tasks", group, SLICE_ARGS(queue->name));
}

static bool holds_key(const struct known_task *task)
{
    return is_unfinished(task) && !task->original && !task->cancel_index && !task->shares_key &&
           (task->request->options.dedup == DEDUP_LIVE || !task->was_claimed);
}

static void check_task(const struct known_task *task)
{
    const struct known_request *request = task->request;
    if (task->original) return;
    PROMISE("dead_task_is_copied",
            task->state != TASK_DEAD || task->deleted || task->copy || !task->queue->config.dead_letter.size,
            "task %llu has no copy", ID(task));
    bool is_late = task->state == TASK_SCHEDULED && !task->claims && request->start_ms <= machine_now_ms();
    PROMISE("max_delay_holds", !is_late || !request->options.max_delay_ms,
            "task %llu is postponed for too long", ID(task));
    PROMISE("own_backoff", !is_late, "task %llu waits beyond its start", ID(task));
    PROMISE("not_after_its_deadline", !is_unfinished(task) || !is_past_deadline(request),
            "task %llu outlives its deadline", ID(task));
    for (struct known_task *other = task->next; other; other = other->next)
        PROMISE("key_is_unique",
                !holds_key(task) || !holds_key(other) || !is_same_work(request, other->request),
                "tasks %llu and %llu hold the same key", ID(task), ID(other));
}

void settled_check(void)
{
    for (struct known_queue *queue = known.queues; queue; queue = queue->next) {
        check_counts(queue);
        check_group(queue, "g");
        check_group(queue, "h");
    }
    for (struct known_task *task = known.tasks; task; task = task->next) check_task(task);
}

/* --- the end --- */

enum { DEPTH_MAX = 20 };

/* A redrive unlinks the copy, so a copy that was completed before it does not count. */
static bool has_completed_copy(const struct known_task *task)
{
    return task->copy && task->copy->state == TASK_DONE;
}

/* Whether a chain of dependencies leads to a task that has failed. A cycle does not. With `is_held`, that task must be
 * able to return. A dead task must have its own reason to stay. */
static bool lacks_dependency(const struct known_request *request, bool is_held, size_t depth)
{
    for (size_t i = 0; i < request->after_count && depth < DEPTH_MAX; i++) {
        const struct known_task *parent = request->after[i];
        if (parent->state == TASK_DONE ||
            (has_completed_copy(parent) && request->options.on_dep_fail == DEP_FAIL_HOLD))
            continue;
        bool may_return = parent->state == TASK_DEAD && !parent->deleted;
        if (is_unfinished(parent) ? lacks_dependency(parent->request, true, depth + 1)
                                  : request->options.on_dep_fail != DEP_FAIL_RUN && (may_return || !is_held))
            return true;
    }
    return false;
}

static bool depends_on(const struct known_task *task, const struct known_task *ancestor, size_t depth)
{
    for (size_t i = 0; i < task->request->after_count && depth < DEPTH_MAX; i++) {
        const struct known_task *parent = task->request->after[i];
        if (parent == ancestor || depends_on(parent, ancestor, depth + 1)) return true;
    }
    return false;
}

/* A holder that waits for the task itself would be a deadlock. */
static bool lacks_key(const struct known_task *task)
{
    for (const struct known_task *other = known.tasks; other; other = other->next)
        if (is_unfinished(other) && !other->original && is_same_work(task->request, other->request) &&
            !depends_on(other, task, 0))
            return true;
    return false;
}

/* A dead task keeps no dependency that was dead when it became due for deletion. */
static bool has_lost_dependency(const struct known_request *request)
{
    for (size_t i = 0; i < request->after_count; i++)
        if (request->after[i]->deleted && request->after[i]->has_failed) return true;
    return false;
}

static bool may_stay(const struct known_task *task, bool forced)
{
    const struct known_request *request = task->request;
    if (task->state == TASK_BLOCKED) return lacks_dependency(request, true, 0);
    if (task->state != TASK_DEAD) return task_is_terminal(task->state);
    return lacks_dependency(request, false, 0) || lacks_key(task) ||
           (!forced && (request->completed || is_past_deadline(request) || is_superseded(request) ||
                        has_lost_dependency(request)));
}

void settled_check_end(bool forced)
{
    for (struct known_task *task = known.tasks; task; task = task->next)
        PROMISE("nothing_is_stuck", task->deleted || task->original || may_stay(task, forced),
                "task %llu stays %s", ID(task), task_state_choices[task->state - 1]);
}
