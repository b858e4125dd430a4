/* Figures of the busiest queues: what happened is counted from the events of applied entries, how they stand
 * is looked up in the rows. */
#include "api/metrics/figures.h"
#include "coord/primitive/queue/queue.h"
#include "coord/primitive/queue/queue_event.h"

enum { SHOWN = 100 };

static const char *const ever_names[] = {"enqueued", "deduplicated", "claimed",  "done",
                                         "failed",   "lost",         "released", "dead"};
enum { EVER = sizeof ever_names / sizeof *ever_names };

struct queue_counts {
    struct busiest_name name; /* its weight: events of its tasks */
    struct figure_times waits, runs;
    uint64_t ended[ATTEMPT_DEADLINE]; /* by enum attempt_end - 1 */
    /* As the rows have it: */
    uint64_t tasks[TASK_STATES], waiters, paused, ever[EVER];
    uint64_t oldest_ready_ms; /* since when the task is ready that is so for longest; 0: none is */
};

/* "/queues/NAME/tasks/ID"; a name may have slashes. */
static struct slice queue_of(struct slice path)
{
    path = slice_skip(path, sizeof "/queues/" - 1);
    size_t id = 0;
    while (path.data[path.size - id - 1] != '/') id++;
    return slice_of(path.data, path.size - id - (sizeof "/tasks/" - 1));
}

static void count(struct figures_kept *kept, const struct event *event)
{
    if (event->kind->code >= QUEUE_SET) return;
    struct queue_counts *queue = busiest_use(kept->names, queue_of(event->path));
    if (!queue) return;
    const struct task_event *task = event->data;
    uint64_t end = task->outcome;
    queue->name.weight++;
    if (event->kind->code == QUEUE_TASK_CLAIMED) figure_add_time(&queue->waits, task->wait_ms);
    if (!end || end > ATTEMPT_DEADLINE) return;
    figure_add_time(&queue->runs, task->run_ms);
    queue->ended[end - 1]++;
}

static void look_at(struct figures_kept *kept, struct rows *rows, struct queue_counts *counts)
{
    struct arena arena = {0};
    struct apply apply;
    struct queue queue;
    struct task task;
    uint64_t id;
    apply_begin(&apply, rows, &arena, 0, 0, 0);
    queue_load(&queue, &apply, slice_of(counts->name.name, counts->name.size));
    struct key from = key_named(KEY_TASK_STATE, queue.name);
    key_byte(&from, TASK_READY);
    bool ready = queue_next_id(&apply, &from, from.size, &id) && task_get(&apply, id, &task);
    const struct queue_row *row = &queue.row;
    const uint64_t ever[EVER] = {row->enqueued, row->deduplicated, row->claimed,  row->done,
                                 row->failed,   row->lost,         row->released, row->dead};
    uint64_t waiters = queue_waiting(&queue);
    pthread_mutex_lock(&kept->mutex);
    counts->name.exists = queue.exists;
    counts->waiters = waiters;
    counts->paused = row->paused;
    memcpy(counts->tasks, row->counts + 1, sizeof counts->tasks);
    memcpy(counts->ever, ever, sizeof ever);
    counts->oldest_ready_ms = ready ? task.since_ms : 0;
    pthread_mutex_unlock(&kept->mutex);
    arena_free(&arena);
}

/* Those that nothing has happened to since this node began are shown too, while there is a place. */
static void look(struct figures_kept *kept, struct rows *rows)
{
    struct key from = key_of(KEY_QUEUE);
    struct slice key, value;
    void *shown[SHOWN];
    for (size_t i = 0; busiest_known(kept->names) < SHOWN && i < SHOWN; i++) {
        if (!rows_next(rows, &from, 1, &key, &value)) break;
        pthread_mutex_lock(&kept->mutex);
        busiest_use(kept->names, slice_skip(key, 1));
        pthread_mutex_unlock(&kept->mutex);
    }
    size_t count = busiest_shown(kept->names, shown, SHOWN);
    for (size_t i = 0; i < count; i++) look_at(kept, rows, shown[i]);
}

#define OF(member) .offset = offsetof(struct queue_counts, member)
static const struct figure each[] = {
    {"queue_tasks", "Tasks in the queue, by state. Only the busiest queues are listed.", OF(tasks),
     .count = TASK_STATES, .label = "state", .values = task_state_choices},
    {"queue_claims_waiting", "Claim requests that are waiting for a task from the queue.", OF(waiters)},
    {"queue_paused", "1 while the queue is paused; otherwise 0.", OF(paused)},
    {"queue_oldest_ready_seconds", "How long the oldest ready task has been ready, or 0 if no task is ready.",
     OF(oldest_ready_ms), FIGURE_AGE},
    {"queue_events_total",
     "Task events since the queue was created, by type. All nodes report the same values.", OF(ever),
     .count = EVER, .label = "event", .values = ever_names},
    {"queue_attempts_total", "Finished attempts that this node has applied, by outcome.", OF(ended),
     .count = ATTEMPT_DEADLINE, .label = "outcome", .values = attempt_end_choices, .sparse = true},
    {"queue_wait_seconds", "Time from when a task became ready until it was claimed.", OF(waits),
     FIGURE_HISTOGRAM},
    {"queue_run_seconds", "Time from when a task was claimed until that attempt ended.", OF(runs),
     FIGURE_HISTOGRAM},
    {0},
};

const struct figures_kind queue_figures = {
    .primitive = QUEUE_CODE,
    .label = "queue",
    .size = sizeof(struct queue_counts),
    .shown = SHOWN,
    .each = each,
    .count = count,
    .look = look,
};
