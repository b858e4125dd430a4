#include "coord/primitive/queue/transitions/queue_ready.h"

#include "coord/level.h"
#include "coord/primitive/queue/rows/queue_index.h"
#include "coord/primitive/queue/rows/queue_turns.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/transitions/task_retry.h"

static void note_unless_suspect(struct queue *queue, const struct task *task)
{
    struct queue_row *row = &queue->row;
    struct ready_place place = {task->rank, task->id};
    if (!ready_before(place, row->passed) || task_is_suspect(queue, task)) return;
    if (!row->last.rank || ready_before(place, row->first)) row->first = place;
    if (ready_before(row->last, place)) row->last = place;
    queue->changed = true;
}

void task_put_ready(struct queue *queue, const struct task *task)
{
    struct key key;
    task_index_add(queue->apply, task_ready_key(&key, task));
    if (task->group.size) turns_add(queue, task);
    note_unless_suspect(queue, task);
}

bool task_remove_ready(struct queue *queue, const struct task *task)
{
    struct key key;
    if (task->group.size) turns_remove(queue, task);
    return task_index_remove(queue->apply->rows, task_ready_key(&key, task));
}

void task_stay_ready(struct queue *queue, const struct task *task)
{
    if (rule_holds(queue->apply, RULE_REPLACEMENTS_NEW))
        note_unless_suspect(queue, task);
    else if (task_remove_ready(queue, task))
        task_put_ready(queue, task);
}

void task_rank_again(struct queue *queue, struct task *task)
{
    bool listed = task->stage == STAGE_READY && task_remove_ready(queue, task);
    task->rank = task_rank(queue, task, task->since_ms);
    if (listed) task_put_ready(queue, task);
    task_put(queue->apply, task);
}
