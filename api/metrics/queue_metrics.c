/* Figures of the busiest queues: what happened is counted from the events of applied entries, how they stand
 * is looked up in the rows. */
#include "api/metrics/figures.h"
#include "coord/primitive/queue/contract/queue_events.h"
#include "coord/primitive/queue/rows/queue_index.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/task_row.h"

enum { SHOWN = 100, SCAN_STEP = 500, LONG_WAIT_MS = 30 * 1000 };
enum trouble { TROUBLE_NONE, TROUBLE_DEAD_TASKS, TROUBLE_LONG_WAIT, TROUBLE_DEAD_LETTERS };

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
    if (event->kind->code == QUEUE_REMOVED) {
        void *removed = busiest_find(kept->names, slice_skip(event->path, sizeof "/queues/" - 1));
        if (removed) busiest_forget(kept->names, removed);
    }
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

static enum trouble trouble_of(const struct queue *queue, uint64_t oldest_ready_ms)
{
    if (oldest_ready_ms && queue->row.has_copies) return TROUBLE_DEAD_LETTERS;
    if (oldest_ready_ms && oldest_ready_ms + LONG_WAIT_MS <= queue->apply->time_ms) return TROUBLE_LONG_WAIT;
    return queue->row.counts[TASK_DEAD] ? TROUBLE_DEAD_TASKS : TROUBLE_NONE;
}

static void read_queue(struct apply *apply, struct slice name, void *object)
{
    struct queue_counts *counts = object;
    struct queue queue;
    struct task task;
    uint64_t id;
    queue_load(&queue, apply, name);
    struct key from = key_named(KEY_TASK_STATE, queue.name);
    key_byte(&from, TASK_READY);
    bool ready = queue.row.counts[TASK_READY] && queue_next_id(apply, &from, from.size, &id) &&
                 task_get(apply, id, &task);
    const struct queue_row *row = &queue.row;
    const uint64_t ever[EVER] = {row->enqueued, row->deduplicated, row->claimed,  row->done,
                                 row->failed,   row->lost,         row->released, row->dead};
    counts->name.state = counts->name.exists = queue.exists;
    counts->name.extent = queue_live(row);
    counts->waiters = queue_waiting(&queue);
    counts->paused = row->paused;
    memcpy(counts->tasks, row->counts + 1, sizeof counts->tasks);
    memcpy(counts->ever, ever, sizeof ever);
    counts->oldest_ready_ms = ready ? task.since_ms : 0;
    counts->name.trouble = (uint8_t)trouble_of(&queue, counts->oldest_ready_ms);
}

#define OF(member) .offset = offsetof(struct queue_counts, member)
static const struct figure each[] = {
    {"queue_tasks",
     "Tasks in the queue, by state. Queues with dead letters are listed first, then those with a task that "
     "has waited for 30 s, those with dead tasks, and the busiest.",
     OF(tasks), .count = TASK_STATES, .label = "state", .values = task_state_choices},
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
    .rows = KEY_QUEUE,
    .scan_step = SCAN_STEP,
    .read = read_queue,
};
