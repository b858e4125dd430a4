#include "coord/primitive/queue/transitions/queue_state.h"

#include "coord/background/timer_line.h"
#include "coord/level.h"
#include "coord/primitive/queue/rows/queue_index.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/queue_timers.h"
#include "coord/primitive/queue/rows/task_body.h"
#include "coord/primitive/queue/rows/task_group.h"
#include "coord/primitive/queue/rows/task_lookup.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/rows/task_usage.h"
#include "coord/primitive/queue/transitions/queue_dependencies.h"
#include "coord/primitive/queue/transitions/queue_event.h"
#include "coord/primitive/queue/transitions/queue_lane.h"
#include "coord/primitive/queue/transitions/queue_ready.h"
#include "coord/primitive/queue/transitions/task_debounce.h"
#include "coord/primitive/queue/transitions/task_key.h"
#include "coord/primitive/queue/transitions/task_retention.h"
#include "coord/primitive/queue/rows/key_history.h"
#include "coord/primitive/queue/rows/schedule_slot.h"
#include "coord/primitive/queue/transitions/task_admit.h"

static void depart(struct queue *queue, struct task *task)
{
    struct key key;
    CHECK(task_index_remove(queue->apply->rows, task_state_key(&key, task)) &&
          queue->row.counts[task->state]);
    queue->row.counts[task->state]--;
    if (task->group.size) lookup_remove_state(queue, task);
    if (task->state == TASK_READY) lane_leave(queue, task);
    if (task->state != TASK_CLAIMED) return;
    lease_detach(queue->apply, task->lease, QUEUE_CODE, task_tag(queue->apply, task->id));
    task->lease = 0;
    if (task->blocks_key) lane_unblock_key(queue, task);
}

static void count(struct queue *queue, const struct task *task)
{
    uint64_t now_ms = queue->apply->time_ms;
    struct queue_minute *minute = queue_now(queue);
    if (task->state == TASK_CLAIMED) {
        uint64_t waited_ms = task->attempt_waited_ms;
        queue->row.claimed++;
        minute->claimed++;
        minute->wait_ms += waited_ms;
        if (waited_ms > minute->wait_max_ms) minute->wait_max_ms = waited_ms;
    } else if (task->state == TASK_DONE) {
        uint64_t ran_ms = now_ms - task->claimed_ms;
        queue->row.done++;
        minute->done++;
        minute->run_ms += ran_ms;
        if (ran_ms > minute->run_max_ms) minute->run_max_ms = ran_ms;
    } else if (task->state == TASK_DEAD) {
        queue->row.dead++;
    }
}

/* With `back`, the task returns to the position that it had before it was claimed. */
static void arrive(struct queue *queue, struct task *task, enum task_state state, bool back)
{
    struct apply *apply = queue->apply;
    if (state == TASK_CLAIMED) task->attempt_waited_ms = apply->time_ms - task->since_ms;
    task->state = state;
    if (task->evictable || task_is_terminal(state)) task_usage_classify(queue, task);
    task->order = apply->index;
    task->since_ms = back ? task->claimed_ms - task->attempt_waited_ms : apply->time_ms;
    struct key key;
    task_index_add(apply, task_state_key(&key, task));
    queue->row.counts[state]++;
    if (task->group.size) lookup_add_state(queue, task);
    queue->changed = true;
    if (state == TASK_READY) {
        if (!task->expires_ms && task->ttl_ms) task->expires_ms = apply->time_ms + task->ttl_ms;
        if (!back) task->rank = task_rank(queue, task, apply->time_ms);
        lane_enter(queue, task);
    }
    if (task->key.size && key_history_note_state(apply, task)) lane_block_key(queue, task);
    if (task->schedule.size) slot_note_state(apply, task);
    if (task->owns_key &&
        (task_is_terminal(state) || (state == TASK_CLAIMED && task->dedup == DEDUP_WAITING)))
        task_free_key(task, apply);
    task_set_timer(queue, task);
    task_put(apply, task);
    task_emit(queue, task, (enum queue_event)state);
    count(queue, task);
}

/* Applies the effects on other tasks, after this task has been stored in its new state. */
static void settle(struct queue *queue, struct task *task)
{
    if (task->state == TASK_CLAIMED) lane_claimed(queue, task);
    if (!task_is_terminal(task->state)) return;
    if (task->parents && !task->suspended) parents_let_go(queue->apply, task);
    if (task->dependants) dependants_emit(queue->apply, task);
    queue_want_sweep(queue);
    if (!queue->in_batch || task->state != TASK_DONE)
        queue_forget_surplus(queue, (enum task_state)task->state, 1);
}

enum task_state task_start_in_order(struct queue *queue, struct task *task)
{
    if (!task->group.size || !queue->row.counts[TASK_SCHEDULED] ||
        !task_group_limits(queue, task->group).concurrency ||
        !timer_line_is_behind(queue->apply, queue->name))
        return TASK_READY;
    task->not_before_ms = queue->apply->time_ms;
    task->by_wall_time = false;
    return TASK_SCHEDULED;
}

void task_begin(struct queue *queue, struct task *task, const struct task_body *body, enum task_state state)
{
    task->queue = queue->name;
    task->enqueued_ms = task->since_ms = queue->apply->time_ms;
    task->is_plain = rule_holds(queue->apply, RULE_PAYLOAD_IN_TASK_ROW); /* If the body allows it. */
    task_put_body(queue->apply, task, body);
    task_usage_set_body(queue, task, body);
    if (task->group.size || task->key.size) lookup_add(queue, task);
    queue->row.enqueued++;
    queue_now(queue)->enqueued++;
    if (state == TASK_READY) state = task_start_in_order(queue, task);
    if (state == TASK_READY) state = task_admit(queue->apply, task);
    arrive(queue, task, state, false);
    settle(queue, task);
}

void task_enter(struct queue *queue, struct task *task, enum task_state state)
{
    bool was_claimed = task->state == TASK_CLAIMED, is_put_off = task->state == TASK_READY;
    if (state == TASK_READY) state = task_admit(queue->apply, task);
    depart(queue, task);
    if (task_is_terminal(state) || state == TASK_BLOCKED || (is_put_off && state == TASK_SCHEDULED))
        lane_give_back(queue, task, false);
    else if (was_claimed)
        lane_keep_for_retry(queue, task);
    arrive(queue, task, state, false);
    settle(queue, task);
}

/* The task's own event names only its new group. */
static void change_group(struct queue *queue, struct task *task, struct slice group)
{
    lookup_remove(queue, task);
    if (task->group.size && rule_holds(queue->apply, RULE_TASK_GROUPS)) task_group_emit(queue, task->group);
    task->group = group;
    lookup_add(queue, task);
}

void task_begin_again(struct queue *queue, struct task *task, struct slice group, enum task_state state)
{
    depart(queue, task);
    lane_give_back(queue, task, false);
    if (!slice_equal(task->group, group)) change_group(queue, task, group);
    if (state == TASK_READY) state = task_start_in_order(queue, task);
    if (state == TASK_READY) state = task_admit(queue->apply, task);
    arrive(queue, task, state, false);
    settle(queue, task);
}

bool task_hold_back(struct queue *queue, struct task *task)
{
    if (queue->row.set_groups && lane_hold_back(queue, task)) return true;
    if (task->holds_group && lane_give_way(queue, task)) return true;
    if (!task_has_conditions(task)) return false;
    bool was_aside = task->slot == SLOT_ASIDE;
    if (was_aside) task->slot = SLOT_NONE;
    enum task_state state = task_admit(queue->apply, task);
    if (state == TASK_BLOCKED) task->expires_ms = 0; /* Its ttl begins when it is ready again. */
    if (state != TASK_READY)
        task_enter(queue, task, state);
    else if (was_aside)
        task_put(queue->apply, task);
    return state != TASK_READY || debounce_hold_back(queue, task);
}

void task_return(struct queue *queue, struct task *task)
{
    struct task owner;
    depart(queue, task);
    lane_keep(queue, task);
    if (task->dedup == DEDUP_WAITING && !task_key_owner(queue, task->key, &owner)) task_take_key(queue, task);
    arrive(queue, task, TASK_READY, true);
}

void task_store(struct queue *queue, struct task *task)
{
    queue->changed = true;
    task_set_timer(queue, task);
    task_put(queue->apply, task);
}
