#include "coord/primitive/queue/operations/queue_work.h"

#include "coord/primitive/queue/operations/queue_deletion.h"
#include "coord/primitive/queue/operations/task_indexing.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_timers.h"
#include "coord/primitive/queue/rows/task_body.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/transitions/queue_dead_letter.h"
#include "coord/primitive/queue/transitions/queue_dependants.h"
#include "coord/primitive/queue/transitions/queue_dependencies.h"
#include "coord/primitive/queue/transitions/queue_dispatch.h"
#include "coord/primitive/queue/transitions/queue_lane.h"
#include "coord/primitive/queue/transitions/queue_renew.h"
#include "coord/primitive/queue/transitions/queue_state.h"
#include "coord/primitive/queue/transitions/task_former.h"
#include "coord/primitive/queue/transitions/task_overdue.h"
#include "coord/primitive/queue/transitions/task_retention.h"
#include "coord/primitive/queue/transitions/task_runs.h"

static void lane_work(struct apply *apply, struct slice rest, bool deferred)
{
    struct queue queue;
    struct slice name, lane_name;
    char kind;
    CHECK(object_parse_tag(rest, &name, &kind, &lane_name));
    queue_load(&queue, apply, name);
    lane_wake(&queue, kind == LANE_GROUP ? LANE_GROUP : LANE_KEY, lane_name, deferred);
    queue_hand_out(&queue);
    queue_save(&queue);
}

static void lanes_deferred(struct apply *apply, struct slice rest)
{
    struct queue queue;
    queue_load(&queue, apply, slice_take_until(&rest, 0));
    queue_look_at_lanes(&queue, rest);
    queue_hand_out(&queue);
    queue_save(&queue);
}

static void formers_deferred(struct apply *apply, struct slice rest)
{
    struct queue queue;
    queue_load(&queue, apply, slice_take_until(&rest, 0));
    queue_formers_remove_rest(&queue, rest);
    if (!queue.exists) return; /* The queue has been deleted. */
    queue_hand_out(&queue);
    queue_save(&queue);
}

static void do_task(struct apply *apply, uint64_t at_ms, struct slice rest)
{
    struct queue queue;
    struct task task;
    uint64_t id;
    CHECK(take_u64be(&rest, &id) && task_get(apply, id, &task) && task.timer_ms == at_ms);
    task.timer_ms = 0;
    queue_load(&queue, apply, task.queue);
    task_run_timer(&queue, &task);
    queue_hand_out(&queue);
    queue_save(&queue);
}

static void start_task(struct apply *apply, uint64_t at_ms, struct slice rest)
{
    struct queue queue;
    struct task task;
    uint64_t id;
    CHECK(take_u64be(&rest, &id) && task_get(apply, id, &task) && task.day_timer_ms == at_ms);
    CHECK(task.state == TASK_SCHEDULED && !task_is_to_come(apply, &task));
    task.day_timer_ms = 0;
    queue_load(&queue, apply, task.queue);
    task_enter(&queue, &task, TASK_READY);
    queue_hand_out(&queue);
    queue_save(&queue);
}

static void hand_out(struct apply *apply, struct slice name, bool deferred)
{
    struct queue queue;
    queue_load(&queue, apply, name);
    if (!queue.exists) return; /* The queue has been deleted. */
    if (deferred)
        queue.row.deferred = false;
    else
        queue.row.rate_timer_ms = 0;
    queue.changed = true;
    queue_hand_out(&queue);
    queue_save(&queue);
}

void queue_timer(struct apply *apply, uint64_t at_ms, struct slice tag)
{
    struct slice rest = slice_skip(tag, 1);
    switch (tag.data[0]) {
    case WORK_TASK:
        do_task(apply, at_ms, rest);
        return;
    case WORK_WALL_TIME:
        start_task(apply, at_ms, rest);
        return;
    case WORK_SWEEP:
        queue_sweep(apply, rest);
        return;
    case WORK_RATE:
        hand_out(apply, rest, false);
        return;
    default:
        CHECK(tag.data[0] == WORK_LANE);
        lane_work(apply, rest, false);
    }
}

void queue_deferred(struct apply *apply, struct slice tag)
{
    struct slice rest = slice_skip(tag, 1);
    switch (tag.data[0]) {
    case WORK_LANE:
        lane_work(apply, rest, true);
        return;
    case WORK_LANES:
        lanes_deferred(apply, rest);
        return;
    case WORK_HAND_OUT:
        hand_out(apply, rest, true);
        return;
    case WORK_RENEW:
        queue_apply_limits_deferred(apply, rest);
        return;
    case WORK_GROUP:
        task_group_apply_limits_deferred(apply, rest);
        return;
    case WORK_INDEX:
        task_indexing_continue(apply);
        return;
    case WORK_DELETE:
        queue_deletion_deferred(apply, rest);
        return;
    case WORK_LETTER:
        dead_letter_deferred(apply, rest);
        return;
    case WORK_HEIRS:
        heirs_deferred(apply, rest);
        return;
    case WORK_FORMERS:
        formers_deferred(apply, rest);
        return;
    case WORK_SLOT:
        runs_start_next(apply, rest);
        return;
    case WORK_CONTENTS:
        task_contents_deferred(apply, rest);
        return;
    case WORK_DEPENDANTS:
        dependants_deferred(apply, rest);
        return;
    default:
        CHECK(tag.data[0] == WORK_PARENTS);
        parents_deferred(apply, rest);
    }
}
