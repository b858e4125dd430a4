#include "coord/primitive/queue/transitions/queue_event.h"

#include "coord/primitive/queue/rows/queue_error.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/queue_timers.h"
#include "coord/primitive/queue/rows/task_group.h"

/* The claim that ended with this change; NULL: none did. */
static const struct attempt *ended_now(const struct queue *queue, const struct task *task)
{
    const struct attempt *last = task->history.items;
    bool now = task->history.count && last->token == task->token && last->ended_ms == queue->apply->time_ms;
    return now && task->state != TASK_CLAIMED && task->order == queue->apply->index ? last : NULL;
}

static void add_claim(const struct queue *queue, const struct task *task, struct task_event *told)
{
    const struct attempt *ended = ended_now(queue, task);
    if (!ended && task->state != TASK_CLAIMED) return;
    told->worker = task->worker;
    told->token = task->token;
    if (!ended) return;
    told->outcome = ended->end;
    told->run_ms = ended->ended_ms - ended->since_ms;
    told->error = task_attempt_error(queue->apply, task, ended);
}

void task_emit(struct queue *queue, const struct task *task, enum queue_event event)
{
    struct task_event *told = arena_alloc(queue->apply->arena, sizeof *told);
    *told = (struct task_event){.group = task->group,
                                .key = task->key,
                                .attempts = task->attempts,
                                .failures = task->failures,
                                .losses = task->losses,
                                .releases = task->releases};
    bool entered = (uint64_t)event == task->state;
    if (!entered) told->state = task->state;
    if (event != QUEUE_TASK_FORGOTTEN) add_claim(queue, task, told);
    if (event == QUEUE_TASK_CLAIMED) told->wait_ms = task->attempt_waited_ms;
    if (event == QUEUE_TASK_SCHEDULED || event == QUEUE_TASK_REPLACED)
        told->not_before = task_shown_start_ms(queue->apply, task);
    if (event == QUEUE_TASK_DEAD) told->dead_reason = task->dead_reason;
    if (event == QUEUE_TASK_PROGRESS) told->progress = task->progress;
    if (event == QUEUE_TASK_CANCELLED || event == QUEUE_TASK_CANCEL_REQUESTED)
        told->reason = task->cancel_reason;
    event_add(queue->apply, primitive_by_code(QUEUE_CODE), (uint8_t)event, task_path(queue->apply, task),
              told, 0);
}

void queue_emit(struct queue *queue, enum queue_event event)
{
    struct queue_set_event *told = arena_alloc(queue->apply->arena, sizeof *told);
    *told = (struct queue_set_event){queue->row.paused, queue->row.draining};
    event_add(queue->apply, primitive_by_code(QUEUE_CODE), (uint8_t)event,
              arena_printf(queue->apply->arena, "/queues/%.*s", SLICE_ARGS(queue->name)), told, 0);
}

void task_group_emit(struct queue *queue, struct slice name)
{
    struct apply *apply = queue->apply;
    struct task_group_event *told = arena_alloc(apply->arena, sizeof *told);
    const struct group_limits limits = task_group_limits(queue, name);
    *told = (struct task_group_event){queue->name, name, limits.concurrency, limits.rate,
                                      task_group_is_paused(queue, name)};
    event_add(apply, primitive_by_code(QUEUE_CODE), QUEUE_GROUP_CHANGED,
              task_group_path(apply->arena, queue->name, name), told, 0);
}

void queue_event_read(struct rows *rows, struct arena *arena, struct event *event)
{
    (void)rows;
    event->shape = event->kind->shape ? event->kind->shape : event->kind->kept;
    if (!event->kind->shape) return; /* It concerns no task. */
    struct task_event *told = arena_alloc(arena, sizeof *told);
    *told = *(const struct task_event *)event->data;
    told->queue = task_path_parse(event->path, &told->id);
    if (event->kind->code <= TASK_STATES) told->state = event->kind->code;
    event->data = told;
}
