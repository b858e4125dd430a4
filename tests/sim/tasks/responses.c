/* See responses.h. */
#include "tests/sim/tasks/responses.h"

#include "base/check.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "coord/coord.h"
#include "coord/primitive/queue/contract/task_group_fields.h"
#include "coord/primitive/schedule/schedule.h"
#include "coord/txn/txn.h"
#include "tests/sim/tasks/dispatch.h"
#include "tests/sim/tasks/events.h"

/* --- enqueues --- */

/* `batch` has the responses to which "#1" and so on refer. */
static void add_dependencies(struct known_request *request, struct list after, const struct enqueued *batch)
{
    CHECK(after.count <= AFTER_MAX);
    for (size_t i = 0; i < after.count; i++) {
        struct slice id = ((const struct slice *)after.items)[i];
        if (slice_starts_with(id, SLICE("#"))) id = batch[known_number(slice_skip(id, 1)) - 1].id;
        request->after[request->after_count++] = known_task(known_number(id), NULL);
    }
}

static const struct known_request *latest_request(const struct known_task *task)
{
    return task->replacement ? task->replacement : task->request;
}

static bool waits_for(const struct known_request *request, const struct known_task *awaited)
{
    for (size_t i = 0; i < request->after_count; i++) {
        const struct known_task *parent = request->after[i];
        bool is_blocked = parent->state == TASK_BLOCKED || !parent->state;
        if (parent == awaited || (is_blocked && waits_for(latest_request(parent), awaited))) return true;
    }
    return false;
}

/* A replacement keeps the group, the dependencies and the start time that it does not specify. */
static void inherit(struct known_request *request, const struct known_request *old)
{
    if (!request->options.group.size) request->options.group = old->options.group;
    if (request->start_ms == request->at_ms && !old->started && !old->forced)
        request->start_ms = old->start_ms;
    if (request->after_count) return;
    memcpy(request->after, old->after, sizeof request->after);
    request->after_count = old->after_count;
    if (!request->options.on_dep_fail) request->options.on_dep_fail = old->options.on_dep_fail;
}

static void follow_enqueue(struct known_queue *queue, const struct task_options *options,
                           const struct enqueued *response, const struct enqueued *batch)
{
    struct known_task *task = known_task(known_number(response->id), response->deduplicated ? NULL : queue);
    struct known_request *request = known_add_request(queue, options);
    add_dependencies(request, options->after, batch);
    if (!response->deduplicated) {
        task->request = request;
        return;
    }

    mark(MARK_TASK_DEDUPLICATED);
    PROMISE("key_is_unique", !task_is_terminal(task->state) && is_same_work(request, latest_request(task)),
            "task %llu absorbs a request whose key it does not hold", ID(task));
    PROMISE("later_step_is_no_duplicate", !waits_for(request, task),
            "task %llu absorbs a request that depends on it", ID(task));
    PROMISE("debounce_keeps_the_last_value", response->replaced || !options->debounce_ms,
            "task %llu drops a debounced request", ID(task));
    PROMISE("own_payload",
            options->debounce_ms || response->replaced == (options->duplicate == DUPLICATE_REPLACE &&
                                                           response->state != TASK_CLAIMED),
            "the response is wrong about the replacement of task %llu", ID(task));
    if (response->replaced) {
        inherit(request, latest_request(task));
        if (request->options.max_delay_ms)
            request->start_ms = lesser(request->start_ms, task->made_ms + request->options.max_delay_ms);
        task->replacement = request;
    } else {
        known.requests = request->next; /* The request was dropped. */
    }
}

static void follow_batch(const struct enqueue_many_args *args, const struct enqueued_many *response)
{
    const struct enqueue_args *items = args->tasks.items;
    const struct enqueued *batch = response->tasks.items;
    CHECK(response->tasks.count == args->tasks.count);
    for (size_t i = 0; i < args->tasks.count; i++)
        follow_enqueue(known_queue(args->queue), &items[i].options, &batch[i], batch);
}

/* --- other requests --- */

static void follow_schedule(const struct schedule_config *config, uint64_t index)
{
    struct known_schedule *schedule = known_schedule(config->schedule);
    if (schedule->overlap == OVERLAP_ALLOW) schedule->free_index = index;
    schedule->queue = known_queue(config->queue);
    schedule->options = config->task;
    schedule->overlap = config->overlap ? config->overlap : OVERLAP_SKIP;
}

static void follow_group(struct known_group *group, const struct task_group_args *args, uint64_t index)
{
    const struct known_group before = *group;
    if (args->paused) group->paused = args->paused == 2;
    if (args->given >> record_field(&task_group_patch_record, SLICE("concurrency"))->number & 1)
        group->concurrency = args->default_concurrency ? -1 : (int64_t)args->concurrency;
    if (args->given >> record_field(&task_group_patch_record, SLICE("rate"))->number & 1)
        group->rate = args->default_rate ? -1 : (int64_t)args->rate;
    if (group->concurrency != before.concurrency || group->rate != before.rate) group->set_index = index;
}

/* A request covers the IDs from its own cursor down to the one that it returns. */
static void follow_cancellations(const struct known_queue *queue, const struct cancel_many_args *args,
                                 const struct cancel_many_result *result, uint64_t index)
{
    uint64_t above = args->cursor.size ? known_number(args->cursor) : UINT64_MAX;
    uint64_t lowest = result->more ? known_number(result->cursor) : 0;
    for (struct known_task *task = known.tasks; task; task = task->next) {
        if (task->queue != queue || !is_unfinished(task) || task->id >= above || task->id < lowest ||
            !slice_equal(task->request->options.group, args->group))
            continue;
        task->selected_index = index;
        const struct task_options *options = &task->request->options;
        bool may_have_ended = is_past_deadline(task->request) || options->ttl_ms || options->timeout_ms;
        if (!task->cancel_index && !may_have_ended) task->cancel_index = index;
    }
}

static void follow_queue(const char *verb, const struct record *shape, const void *args,
                         const struct operation_result *result, uint64_t index)
{
    struct known_queue *queue = known_queue(view_text(shape, args, "queue"));
    if (strcmp(verb, "enqueue") == 0) {
        follow_enqueue(queue, &((const struct enqueue_args *)args)->options, result->data, result->data);
    } else if (strcmp(verb, "enqueue_many") == 0) {
        follow_batch(args, result->data);
    } else if (strcmp(verb, "put") == 0) {
        queue->config = ((const struct queue_put_args *)args)->config;
        queue->set_index = index;
        queue->is_changing = true;
    } else if (strcmp(verb, "pause") == 0 || strcmp(verb, "resume") == 0) {
        queue->paused = strcmp(verb, "pause") == 0;
    } else if (strcmp(verb, "patch_group") == 0) {
        follow_group(known_group(queue, view_text(shape, args, "group")), args, index);
    } else if (strcmp(verb, "cancel_many") == 0) {
        follow_cancellations(queue, args, result->data, index);
    } else if (strcmp(verb, "progress") == 0) {
        known_task(view_id(shape, args, "id"), NULL)->progress = view_text(shape, args, "progress");
    } else if (strcmp(verb, "cancel") == 0) {
        struct known_task *task = known_task(view_id(shape, args, "id"), NULL);
        if (!task->cancel_index) task->cancel_index = index;
    }
}

static void follow_request(const struct operation *operation, const void *args,
                           const struct operation_result *result, uint64_t index)
{
    const struct outcome_facts *facts = outcome_facts(result->outcome);
    PROMISE("no_server_error", facts->status < 500, "%s fails with %s", operation->name, facts->code);
    if (facts->status >= 300) {
        sim_trace("    # %s %.*s", facts->code, SLICE_ARGS(result->detail));
    } else if (operation == operation_txn) {
        const struct operation_item *items = ((const struct txn_args *)args)->then.items;
        struct list results = ((const struct txn_result *)result->data)->results;
        for (size_t i = 0; i < results.count; i++)
            follow_request(items[i].operation, items[i].args,
                           (const struct operation_result *)results.items + i, index);
    } else if (strncmp(operation->name, "queue.", strlen("queue.")) == 0) {
        follow_queue(operation->name + strlen("queue."), operation->args, args, result, index);
    } else if (strcmp(operation->name, "schedule.put") == 0) {
        follow_schedule(args, index);
    } else if (strcmp(operation->name, "schedule.delete") == 0) {
        known_schedule(view_text(operation->args, args, "schedule"))->free_index = index;
    }
}

/* --- claims --- */

static void follow_claims(struct list list)
{
    const struct claimed_task *tasks = list.items;
    for (size_t i = 0; i < list.count; i++) {
        struct known_task *task = known_task(known_number(tasks[i].id), NULL);
        struct known_claim *claim = memory_new(sizeof *claim);
        *claim = (struct known_claim){known.claims, task, tasks[i].token, tasks[i].lease};
        known.claims = claim;
        if (task->state == TASK_CLAIMED) dispatch_check_content(task, &tasks[i]);
    }
}

static void drop_claims(uint64_t lease)
{
    for (struct known_claim **place = &known.claims; *place;)
        if ((*place)->lease == lease)
            *place = (*place)->next;
        else
            place = &(*place)->next;
}

void responses_follow_entry(const struct apply *apply, const struct command *command)
{
    CHAIN_EACH (answer, &apply->answers, link) {
        struct operation_result result = {
            .outcome = answer->outcome, .data = answer->data, .detail = answer->detail};
        if (answer->to_index == apply->index)
            follow_request(command->operation, command->args, &result, apply->index);
    }
    events_follow_entry(apply, command);
    CHAIN_EACH (answer, &apply->answers, link)
        if (answer->shape == &queue_claimed_record)
            follow_claims(((const struct claimed *)answer->data)->tasks);
    CHAIN_EACH (change, &apply->lease_changes, link)
        if (!change->ttl_ms) drop_claims(change->lease);
    for (struct known_queue *queue = known.queues; queue; queue = queue->next)
        queue->is_changing &= coord_has_deferred(apply->rows);
}
