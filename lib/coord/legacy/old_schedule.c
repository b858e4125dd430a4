/* Below level 11, a schedule lists its newest unfinished tasks, and a run waits for them as its dependencies. */
#include "coord/legacy/legacy.h"
#include "coord/level.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/task_body.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/transitions/task_overdue.h"
#include "coord/primitive/queue/transitions/task_preview.h"
#include "coord/primitive/schedule/schedule.h"

/* Where a live task had the key, its id was remembered; it may be one that a client made. */
static bool is_its_own(struct schedule *schedule, uint64_t id)
{
    struct task task;
    struct task_body body;
    if (!rule_holds(schedule->apply, RULE_SCHEDULE_OWN_TASKS)) return true;
    CHECK(task_get(schedule->apply, id, &task));
    task_body_peek(schedule->apply, &task, &body);
    return slice_equal(body.origin, schedule_origin(schedule));
}

/* Takes out those that are over. True when one of the others still waits for one before it. */
bool schedule_drop_over_below_11(struct schedule *schedule)
{
    struct list *tasks = &schedule->row.tasks;
    struct schedule_task *kept = arena_alloc(schedule->apply->arena, (SCHEDULE_TASKS + 1) * sizeof *kept);
    size_t count = 0;
    bool blocked = false;
    for (size_t i = 0; i < tasks->count; i++) {
        struct schedule_task task = ((const struct schedule_task *)tasks->items)[i];
        enum task_state state = queue_task_state(schedule->apply, task.id);
        if (!state || task_is_terminal(state)) continue;
        if (!is_its_own(schedule, task.id)) continue;
        kept[count++] = task;
        blocked |= state == TASK_BLOCKED;
    }
    *tasks = (struct list){kept, count};
    return blocked;
}

/* There is room for one more behind what schedule_drop_over_below_11 left. */
void schedule_remember_below_11(struct schedule *schedule, uint64_t id)
{
    struct list *tasks = &schedule->row.tasks;
    struct schedule_task *items = tasks->items;
    for (size_t i = 0; i < tasks->count; i++)
        if (items[i].id == id) return;
    items[tasks->count++] = (struct schedule_task){id};
    if (tasks->count > SCHEDULE_TASKS) {
        tasks->items = items + 1;
        tasks->count--;
    }
}

static struct list tasks_as_texts(struct schedule *schedule)
{
    struct list tasks = schedule->row.tasks, texts = {.count = tasks.count};
    struct slice *items = arena_alloc(schedule->apply->arena, tasks.count * sizeof *items);
    for (size_t i = 0; i < tasks.count; i++)
        items[i] = task_id_text(schedule->apply, ((const struct schedule_task *)tasks.items)[i].id);
    texts.items = items;
    return texts;
}

/* Those that somebody has begun. True: another waits to be begun, and stands for this firing, too. */
static bool cancel_tasks(struct schedule *schedule)
{
    struct apply *apply = schedule->apply;
    struct list tasks = schedule->row.tasks;
    bool waits = false;
    for (size_t i = 0; i < tasks.count; i++) {
        struct task task;
        if (!task_get(apply, ((const struct schedule_task *)tasks.items)[i].id, &task)) continue;
        if (rule_holds(apply, RULE_UNSTARTED_TASKS_KEPT) && !task.attempts)
            waits = true;
        else
            queue_cancel_task(apply, task.id, SLICE("its schedule fired again"));
    }
    schedule_drop_over_below_11(schedule);
    return waits;
}

bool schedule_skips_below_11(struct schedule *schedule, bool blocked, struct list *after)
{
    enum overlap overlap = (enum overlap)schedule->row.config->overlap;
    bool live = schedule->row.tasks.count > 0;
    if (overlap == OVERLAP_ALLOW) return live && schedule->apply->storage_full;
    if (overlap == OVERLAP_SKIP) return live;
    bool skips = overlap == OVERLAP_QUEUE_ONE ? blocked : cancel_tasks(schedule);
    *after = tasks_as_texts(schedule);
    return skips;
}
