#include "coord/primitive/queue/operations/queue_causes.h"

#include "coord/primitive/queue/contract/queue_view_fields.h"
#include "coord/primitive/queue/rows/queue_index.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/task_body.h"
#include "coord/primitive/queue/rows/task_group.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/rows/task_scan.h"
#include "coord/primitive/queue/transitions/queue_rate.h"

#include <inttypes.h>

enum { CAUSES_MAX = 4, MINUTE_MS = 60000, RECENT_MINUTES = 5, ACTIVE_MS = 10000, FAILING_ONE_IN = 4 };

#define CAUSE(queue, code, ...)                                                                              \
    ((struct queue_cause){(code), arena_printf((queue)->apply->arena, __VA_ARGS__)})

/* The queue must have a task in this state. */
static struct task oldest_task(struct queue *queue, enum task_state state)
{
    struct task_scan scan;
    struct task task;
    CHECK(task_scan_begin(&scan, queue->apply, queue->name, state, (struct slice){0}) &&
          task_scan_next(&scan, &task));
    return task;
}

/* Returns a sentence that begins with a space, or nothing if no task is claimed. */
static struct slice oldest_claim(struct queue *queue)
{
    if (!queue->row.counts[TASK_CLAIMED]) return SLICE("");
    struct task task = oldest_task(queue, TASK_CLAIMED);
    uint64_t now_ms = queue->apply->time_ms, age_ms = now_ms > task.since_ms ? now_ms - task.since_ms : 0;
    struct slice worker = task.worker.size ? task.worker : SLICE("an unnamed worker");
    return arena_printf(queue->apply->arena,
                        " The oldest claim is task %" PRIu64 ", which %.*s has held for %" PRIu64 "s.",
                        task.id, SLICE_ARGS(worker), age_ms / 1000);
}

/* Returns the ID of the first task that no lane holds back, or 0. */
static uint64_t next_to_dispatch(struct queue *queue)
{
    struct key from = key_named(KEY_READY, queue->name);
    uint64_t id;
    return queue_next_id(queue->apply, &from, from.size, &id) ? id : 0;
}

static struct queue_cause lane_cause(struct queue *queue, struct slice claim)
{
    struct task task = oldest_task(queue, TASK_READY);
    if (queue->row.paused_ready || task_group_is_paused(queue, task.group))
        return CAUSE(
            queue, CAUSE_GROUP_OR_KEY_LIMIT,
            "Every ready task outside the paused groups is waiting for the limit of its group or key.%.*s",
            SLICE_ARGS(claim));
    if (task.stage == STAGE_FORMER)
        return CAUSE(queue, CAUSE_GROUP_OR_KEY_LIMIT,
                     "The oldest ready task is waiting until its former worker has stopped.%.*s",
                     SLICE_ARGS(claim));
    bool in_group = task.stage == STAGE_GROUP;
    struct slice name = in_group ? task.group : task.key;
    return CAUSE(queue, CAUSE_GROUP_OR_KEY_LIMIT,
                 "Every ready task is waiting for the concurrency or rate limit of its group or key. "
                 "The oldest one has the %s \"%.*s\".%.*s",
                 in_group ? "group" : "key", SLICE_ARGS(name), SLICE_ARGS(claim));
}

/* A worker that has just finished a task may be about to claim the next one. */
static bool has_workers(const struct queue *queue)
{
    const struct queue_row *row = &queue->row;
    return row->counts[TASK_CLAIMED] || queue_waiting(queue) ||
           (row->lately.finished_ms && row->lately.finished_ms + ACTIVE_MS > queue->apply->time_ms);
}

static struct queue_cause ready_cause(struct queue *queue)
{
    const struct queue_config *config = &queue->config;
    struct slice claim = oldest_claim(queue);
    uint64_t at_ms;
    if (queue->row.paused) return CAUSE(queue, CAUSE_PAUSED, "The queue is paused.");
    if (config->concurrency && queue_working(&queue->row) >= config->concurrency)
        return CAUSE(queue, CAUSE_CONCURRENCY, "The queue's concurrency of %" PRIu64 " is used up.%.*s",
                     config->concurrency, SLICE_ARGS(claim));
    if (!next_to_dispatch(queue)) return lane_cause(queue, claim);
    if (!rate_allows(config->rate, config, queue->row.rate_us, queue->apply->time_ms, &at_ms) ||
        (queue->row.rate_timer_ms && queue_waiting(queue)))
        return CAUSE(queue, CAUSE_RATE, "The queue's rate of %" PRIu64 " per %" PRIu64 "ms is used up.",
                     config->rate, config->rate_per_ms);
    if (!has_workers(queue))
        return CAUSE(queue, CAUSE_NO_WORKERS, "No worker holds a task or is waiting for one.");
    return CAUSE(queue, CAUSE_WORKERS_BUSY, "No worker is free to take the ready tasks.%.*s",
                 SLICE_ARGS(claim));
}

static bool find_failures(struct queue *queue, struct queue_cause *cause)
{
    uint64_t now = queue->apply->time_ms / MINUTE_MS + 1, done = 0, failed = 0;
    for (uint64_t back = 0; back < RECENT_MINUTES && back < now; back++) {
        struct queue_minute minute;
        if (!queue_minute_get(queue->apply, queue->name, now - back, &minute)) continue;
        done += minute.done;
        failed += minute.failed + minute.lost;
    }
    if (!failed || failed * FAILING_ONE_IN < done + failed) return false;
    *cause = CAUSE(queue, CAUSE_FAILING,
                   "In the last %d minutes, %" PRIu64 " of %" PRIu64 " attempts failed or timed out.",
                   RECENT_MINUTES, failed, done + failed);
    return true;
}

static struct queue_cause blocked_cause(struct queue *queue)
{
    struct task task = oldest_task(queue, TASK_BLOCKED);
    return CAUSE(queue, CAUSE_DEPENDENCIES, "Tasks are waiting for %s. The oldest is task %" PRIu64 ".",
                 task.needs ? "their dependencies" : "another run of their schedule", task.id);
}

/* The count omits the tasks that are not indexed yet. */
bool queue_has_paused_tasks(struct queue *queue)
{
    if (!queue->row.paused_groups || !queue->row.counts[TASK_READY]) return false;
    return queue->row.paused_ready || task_group_is_paused(queue, oldest_task(queue, TASK_READY).group);
}

/* Names the group of the oldest ready task if that is paused, and otherwise the first paused group. */
static struct queue_cause paused_cause(struct queue *queue)
{
    struct slice name = oldest_task(queue, TASK_READY).group, value;
    struct key from = task_groups_key(queue->name, true);
    const size_t head = from.size;
    if (!task_group_is_paused(queue, name)) {
        CHECK(rows_next(queue->apply->rows, &from, head, &name, &value));
        name = slice_skip(name, head);
    }
    if (queue->row.paused_groups == 1)
        return CAUSE(queue, CAUSE_GROUP_PAUSED,
                     "Ready tasks are waiting in a paused task group. Its name is \"%.*s\".",
                     SLICE_ARGS(name));
    return CAUSE(queue, CAUSE_GROUP_PAUSED,
                 "Ready tasks are waiting in paused task groups. %" PRIu64
                 " groups are paused, including \"%.*s\".",
                 queue->row.paused_groups, SLICE_ARGS(name));
}

uint64_t queue_unpaused_wait_ms(struct queue *queue)
{
    if (!queue->row.counts[TASK_READY]) return 0;
    struct task task = oldest_task(queue, TASK_READY);
    if (task_group_is_paused(queue, task.group) &&
        (!task_get(queue->apply, next_to_dispatch(queue), &task) || task_group_is_paused(queue, task.group)))
        return 0;
    return queue->apply->time_ms > task.since_ms ? queue->apply->time_ms - task.since_ms : 0;
}

struct list queue_causes(struct queue *queue)
{
    const uint64_t *counts = queue->row.counts;
    struct queue_cause *causes = arena_alloc(queue->apply->arena, CAUSES_MAX * sizeof *causes);
    size_t count = 0;
    bool are_all_paused = counts[TASK_READY] == queue->row.paused_ready;
    if (counts[TASK_READY] && (queue->row.paused || !are_all_paused)) causes[count++] = ready_cause(queue);
    if (queue_has_paused_tasks(queue)) causes[count++] = paused_cause(queue);
    if ((counts[TASK_READY] || counts[TASK_SCHEDULED]) && find_failures(queue, &causes[count])) count++;
    if (counts[TASK_BLOCKED]) causes[count++] = blocked_cause(queue);
    return (struct list){causes, count};
}

bool queue_backlog_is_dead_letters(struct queue *queue)
{
    if (!queue->row.has_copies || !queue->row.counts[TASK_READY]) return false;
    struct task task = oldest_task(queue, TASK_READY);
    struct task_body body;
    if (task.original) return true;
    task_body_peek(queue->apply, &task, &body); /* A copy from before level 5 is marked only there. */
    return body.is_letter;
}
