/* See events.h. */
#include "tests/sim/tasks/events.h"

#include "base/check.h"
#include "coord/primitive/queue/contract/queue_events.h"
#include "coord/primitive/queue/queue.h"
#include "coord/primitive/schedule/schedule.h"
#include "coord/thresholds.h"
#include "tests/sim/tasks/dispatch.h"

/* What the current entry is. */
static struct entry {
    const struct apply *apply;
    uint64_t index;
    bool purges, redrives, forces, names_task;
} entry;

/* The names of the queues have one letter, so the path of a task is "/queues/q/tasks/ID". */
static struct known_task *task_of(const struct event *event)
{
    struct known_queue *queue = known_queue(slice_of(event->path.data + strlen("/queues/"), 1));
    return known_task(known_number(slice_skip(event->path, strlen("/queues/q/tasks/"))), queue);
}

/* A redrive with `force` or by ID overrides a deadline that has passed. */
static void follow_redrive(struct known_request *request)
{
    request->forced |= entry.forces;
    if ((entry.forces || entry.names_task) && is_past_deadline(request)) request->deadline_ms = 0;
}

/* --- new tasks --- */

/* A redrive has created the task from a copy whose original was deleted. The runs of a schedule share their
 * payload, so only the copies that this entry cancels are candidates. */
static void follow_return(struct known_task *task, struct slice payload)
{
    CHAIN_EACH (event, &entry.apply->events, link) {
        if (event->primitive != &queue_primitive || event->kind->code != QUEUE_TASK_CANCELLED) continue;
        const struct known_task *copy = task_of(event);
        struct known_task *original = copy->original;
        if (!original || !original->deleted || original->copy != copy ||
            !slice_equal(copy->request->options.content.payload, payload))
            continue;
        original->copy = NULL;
        task->schedule = original->schedule;
        task->request = copy->request;
        follow_redrive(task->request);
        /* The new task has the settings of its queue. With `force`, it also runs without its dependencies. */
        if (entry.forces) task->request->after_count = 0;
        task->request->options.max_attempts = task->queue->config.max_attempts;
        task->request->options.timeout_ms = task->request->options.ttl_ms = 0;
        return;
    }
    sim_fail("own_payload: a redrive creates task %llu without returning a copy", ID(task));
}

/* Finds the request of a task that no enqueue has created. Only its origin and its payload are read. */
static void identify(struct known_task *task)
{
    const struct answer *shown =
        machine_ask("queue.get_task", "queue=%.*s id=%llu", SLICE_ARGS(task->queue->name), ID(task));
    PROMISE("nothing_vanishes", shown->outcome == OUTCOME_OK, "new task %llu cannot be read", ID(task));
    struct slice origin = view_text(shown->shape, shown->data, "origin");
    if (slice_is(task->queue->name, DEAD_LETTERS)) {
        task->original = known_task(known_number(slice_skip(origin, strlen("q/"))), NULL);
        task->original->copy = task;
        task->request = task->original->request;
    } else if (entry.redrives) {
        follow_return(task, view_text(shown->shape, shown->data, "payload"));
    } else {
        CHECK(slice_starts_with(origin, SLICE("@")));
        task->schedule = known_schedule(slice_skip(origin, 1));
        task->request = known_add_request(task->schedule->queue, &task->schedule->options);
    }
}

/* A later step is no duplicate of an earlier one, so both may have the same key. */
static void follow_shared_key(struct known_task *task)
{
    for (struct known_task *other = known.tasks; other; other = other->next) {
        if (other == task || !is_unfinished(other) || other->original ||
            !is_same_work(task->request, other->request))
            continue;
        if (task->request->after_count || other->request->after_count || (task->schedule && other->schedule))
            task->shares_key = other->shares_key = true;
        other->shares_key |= task->request->options.debounce_ms && other->state == TASK_CLAIMED;
    }
}

static void follow_replacement(struct known_task *task)
{
    task->request = task->replacement;
    task->replacement = NULL;
    task->progress = (struct slice){0};
    task->was_claimed = false;
    task->claims = task->failures = task->losses = 0;
}

/* --- reasons --- */

static bool has_failed_dependency(const struct known_request *request)
{
    for (size_t i = 0; i < request->after_count; i++) {
        const struct known_task *parent = request->after[i];
        if (parent->has_failed && request->options.on_dep_fail != DEP_FAIL_RUN) return true;
    }
    return false;
}

static void check_cancellation(const struct known_task *task)
{
    const struct known_request *request = task->request;
    bool has_reason =
        task->original ? entry.redrives : has_failed_dependency(request) || is_superseded(request);
    PROMISE("nothing_vanishes", has_reason || task->cancel_index || entry.purges,
            "task %llu is cancelled without a reason", ID(task));
}

static void check_death(const struct known_task *task, uint64_t reason)
{
    const struct known_request *request = task->request;
    if (task->original) return;
    PROMISE("no_early_deadline", reason != DEAD_DEADLINE || is_past_deadline(request),
            "task %llu dies before its deadline", ID(task));
    PROMISE("own_retry_budget",
            reason != DEAD_FAILURES || task->failures + task->losses >= request->options.max_attempts,
            "task %llu dies with attempts left", ID(task));
}

static void check_expiry(const struct known_task *task)
{
    const struct known_request *request = task->request;
    uint64_t ttl_ms = request->options.ttl_ms;
    PROMISE("no_early_deadline", ttl_ms && !task->claims && machine_now_ms() >= request->at_ms + ttl_ms,
            "task %llu expires too early", ID(task));
}

static void follow_deletion(struct known_task *task)
{
    const struct queue_config *config = &task->queue->config;
    bool may_go = task->state != TASK_DEAD || config->retain_dead_ms != queue_config_default.retain_dead_ms;
    PROMISE("nothing_vanishes", task_is_terminal(task->state) && (may_go || entry.purges),
            "task %llu is deleted", ID(task));
    task->deleted = true;
}

/* --- changes of state --- */

static void follow_state(struct known_task *task, uint64_t state, const struct task_event *event)
{
    PROMISE("finished_is_final",
            !task->deleted && (task->state == TASK_DEAD || !task_is_terminal(task->state)),
            "task %llu changes after its end", ID(task));
    if (task->state == TASK_CLAIMED) {
        task->failures += event->outcome == ATTEMPT_FAILED;
        task->losses += event->outcome == ATTEMPT_LOST || event->outcome == ATTEMPT_TIMEOUT;
    }
    if (task->state == TASK_DEAD && !task_is_terminal(state)) {
        PROMISE("finished_is_final", entry.redrives, "task %llu returns without a redrive", ID(task));
        task->claims = task->failures = task->losses = 0;
        task->copy = NULL;
    }
    bool is_redriven = task->state == TASK_DEAD || (task->state == TASK_SCHEDULED && entry.names_task);
    if (is_redriven && !task_is_terminal(state) && !task->original) follow_redrive(task->request);

    if (state == TASK_CLAIMED) {
        dispatch_check(task, entry.index);
        mark(MARK_TASK_CLAIMED);
        task->claims++;
        task->was_claimed = true;
        task->token = entry.index;
        task->request->started |= !task->original;
    }
    if (state == TASK_READY) task->ready_index = entry.index;
    if (state == TASK_DONE) task->request->completed = true;
    if (state == TASK_DONE && task->original) task->original->copy_succeeded = true;
    if (state == TASK_DEAD) check_death(task, event->dead_reason);
    if (state == TASK_CANCELLED) check_cancellation(task);
    if (state == TASK_EXPIRED) check_expiry(task);
    task->has_failed |= task_is_terminal(state) && state != TASK_DONE;
    task->state = state;
}

static void follow_task(const struct event *event)
{
    const struct task_event *data = event->data;
    uint64_t code = event->kind->code;
    if (code == QUEUE_SET || code == QUEUE_GROUP_CHANGED) return;
    struct known_task *task = task_of(event);
    sim_trace("    # entry %llu: task %llu of %.*s: %s", (unsigned long long)entry.index, ID(task),
              SLICE_ARGS(task->queue->name), event->kind->name);

    if (!task->state) task->made_index = entry.index;
    if (!task->request) identify(task);
    if (task->state && task->state != TASK_CLAIMED && task->replacement) follow_replacement(task);
    if (slice_is(data->reason, "its schedule fired again") && !task->cancel_index) {
        task->cancel_index = entry.index;
        task->needs_successor = true;
    }
    bool cancels = code == QUEUE_TASK_CANCELLED || code == QUEUE_TASK_CANCEL_REQUESTED;
    if (cancels && task->selected_index == entry.index && !task->cancel_index)
        task->cancel_index = entry.index;
    if (code <= TASK_STATES) follow_state(task, code, data);
    if (is_unfinished(task) && !task->original) follow_shared_key(task);
    if (code == QUEUE_TASK_FORGOTTEN) follow_deletion(task);
}

/* --- schedules --- */

static bool is_running(const struct known_task *task)
{
    for (struct known_claim *claim = known.claims; claim; claim = claim->next)
        if (claim->task == task) return true;
    return task->state == TASK_CLAIMED;
}

/* One run can set aside only a limited number of tasks in former queues. */
static void check_skipped_run(const struct event *event)
{
    const struct known_schedule *schedule = known_schedule(slice_skip(event->path, strlen("/schedules/")));
    if (view_number(event->kind->kept, event->data, "outcome") != RUN_SKIPPED_OVERLAP) return;
    bool is_blocked = false;
    size_t unfinished = 0;
    for (struct known_task *task = known.tasks; task; task = task->next) {
        if (task->schedule != schedule) continue;
        unfinished += is_unfinished(task);
        is_blocked |= is_running(task) || (is_unfinished(task) && task->queue == schedule->queue) ||
                      unfinished > thresholds.task_step;
    }
    sim_trace("    # entry %llu: schedule %.*s skips a run", (unsigned long long)entry.index,
              SLICE_ARGS(schedule->name));
    PROMISE("schedule_keeps_running", is_blocked && view_number(event->kind->kept, event->data, "nominal"),
            "schedule %.*s skips a manual run, or one that no task blocks", SLICE_ARGS(schedule->name));
}

static void check_successor(struct known_task *task)
{
    bool found = false;
    for (struct known_task *other = known.tasks; other; other = other->next)
        found |= task->schedule && other->schedule == task->schedule && is_unfinished(other) &&
                 !other->cancel_index;
    PROMISE("schedule_cancels_only_for_a_successor", found, "task %llu has no successor", ID(task));
    task->needs_successor = false;
}

void events_follow_entry(const struct apply *apply, const struct command *command)
{
    const struct operation *operation = command->operation;
    entry = (struct entry){.apply = apply,
                           .index = apply->index,
                           .purges = strcmp(operation->name, "queue.purge") == 0,
                           .redrives = strcmp(operation->name, "queue.redrive") == 0};
    entry.forces = entry.redrives && view_bool(operation->args, command->args, "force");
    entry.names_task = entry.redrives && view_text(operation->args, command->args, "id").size;
    CHAIN_EACH (event, &apply->events, link) {
        if (event->primitive == &queue_primitive) follow_task(event);
        if (event->primitive == &schedule_primitive && event->kind->code == SCHEDULE_SKIPPED)
            check_skipped_run(event);
    }

    for (struct known_task *task = known.tasks; task; task = task->next) {
        PROMISE("nothing_vanishes", task->state, "no event reports task %llu", ID(task));
        if (task->replacement) follow_replacement(task);
        if (task->needs_successor) check_successor(task);
        PROMISE("cancel_sticks",
                !task->cancel_index || task->state == TASK_CLAIMED || task->state == TASK_CANCELLED ||
                    task->state == TASK_DONE,
                "task %llu is %s after its cancellation", ID(task), task_state_choices[task->state - 1]);
    }
}
