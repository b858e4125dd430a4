/* See known.h. */
#include "tests/sim/tasks/known.h"

#include "base/memory.h"
#include "coord/primitive/schedule/schedule.h"

struct known known;

struct known_queue *known_queue(struct slice name)
{
    for (struct known_queue *queue = known.queues; queue; queue = queue->next)
        if (slice_equal(queue->name, name)) return queue;
    struct known_queue *queue = memory_new(sizeof *queue);
    *queue = (struct known_queue){.next = known.queues, .name = name};
    return known.queues = queue;
}

struct known_group *known_group(const struct known_queue *queue, struct slice name)
{
    for (struct known_group *group = known.groups; group; group = group->next)
        if (group->queue == queue && slice_equal(group->name, name)) return group;
    struct known_group *group = memory_new(sizeof *group);
    *group = (struct known_group){
        .next = known.groups, .queue = queue, .name = name, .concurrency = -1, .rate = -1};
    return known.groups = group;
}

struct known_schedule *known_schedule(struct slice name)
{
    for (struct known_schedule *schedule = known.schedules; schedule; schedule = schedule->next)
        if (slice_equal(schedule->name, name)) return schedule;
    struct known_schedule *schedule = memory_new(sizeof *schedule);
    *schedule = (struct known_schedule){.next = known.schedules, .name = name};
    return known.schedules = schedule;
}

struct known_task *known_task(uint64_t id, struct known_queue *queue)
{
    for (struct known_task *task = known.tasks; task; task = task->next)
        if (task->id == id) return task;
    PROMISE("nothing_vanishes", queue, "task %llu was never created", (unsigned long long)id);
    struct known_task *task = memory_new(sizeof *task);
    *task = (struct known_task){.next = known.tasks, .id = id, .queue = queue, .made_ms = machine_now_ms()};
    return known.tasks = task;
}

struct known_request *known_add_request(struct known_queue *queue, const struct task_options *options)
{
    uint64_t now_ms = machine_now_ms();
    struct known_request *request = memory_new(sizeof *request);
    *request =
        (struct known_request){.next = known.requests,
                               .number = known.requests ? known.requests->number + 1 : 1,
                               .queue = queue,
                               .options = *options,
                               .at_ms = now_ms,
                               .start_ms = now_ms + options->delay_ms + options->debounce_ms,
                               .deadline_ms = options->deadline_ms ? now_ms + options->deadline_ms : 0};
    if (!options->dedup) request->options.dedup = options->key.size ? queue->config.dedup : DEDUP_OFF;
    if (options->debounce_ms) request->options.dedup = DEDUP_WAITING;
    if (!options->max_delay_ms) request->options.max_delay_ms = 10 * options->debounce_ms;
    if (!options->max_attempts) request->options.max_attempts = queue->config.max_attempts;
    return known.requests = request;
}

uint64_t known_number(struct slice digits)
{
    enum { DIGITS_MAX = 19 };
    return slice_take_number(&digits, DIGITS_MAX);
}

bool is_unfinished(const struct known_task *task)
{
    return task->state && !task_is_terminal(task->state);
}

bool is_past_deadline(const struct known_request *request)
{
    return request->deadline_ms && request->deadline_ms <= machine_now_ms();
}

bool may_be_overdue(const struct known_task *task)
{
    const struct known_request *request = task->request;
    uint64_t ttl_ms = task->claims ? 0 : request->options.ttl_ms;
    return machine_has_work() &&
           (is_past_deadline(request) || (ttl_ms && request->at_ms + ttl_ms <= machine_now_ms()));
}

bool has_succeeded(const struct known_task *task)
{
    return task->state == TASK_DONE || (!task->original && task->request->completed);
}

bool has_former_worker(void)
{
    for (const struct known_claim *claim = known.claims; claim; claim = claim->next)
        if (claim->task->state != TASK_CLAIMED || claim->task->token != claim->token) return true;
    return false;
}

bool is_same_work(const struct known_request *one, const struct known_request *other)
{
    return one->queue == other->queue && one->options.dedup != DEDUP_OFF &&
           other->options.dedup != DEDUP_OFF && slice_equal(one->options.key, other->options.key);
}

bool is_superseded(const struct known_request *request)
{
    for (struct known_request *other = known.requests; other; other = other->next)
        if (other->number > request->number && is_same_work(request, other)) return true;
    return false;
}

bool was_debounced(const struct known_request *request)
{
    for (struct known_request *other = known.requests; other; other = other->next)
        if (other->options.debounce_ms && is_same_work(request, other)) return true;
    return false;
}

static bool is_shared(const struct known_task *one, const struct known_task *other, struct slice name,
                      struct slice other_name)
{
    return one != other && one->queue == other->queue && name.size && slice_equal(name, other_name);
}

bool in_same_group(const struct known_task *one, const struct known_task *other)
{
    return is_shared(one, other, one->request->options.group, other->request->options.group);
}

bool has_same_key(const struct known_task *one, const struct known_task *other)
{
    return is_shared(one, other, one->request->options.key, other->request->options.key);
}

bool in_same_slot(const struct known_task *one, const struct known_task *other)
{
    const struct known_schedule *schedule = one->schedule;
    return one != other && schedule && schedule == other->schedule && schedule->overlap != OVERLAP_ALLOW &&
           one->made_index > schedule->free_index && other->made_index > schedule->free_index;
}
