#include "coord/primitive/queue/rows/queue_timers.h"

#include "coord/background/timer_line.h"
#include "coord/level.h"
#include "coord/primitive/queue/rows/queue_tags.h"

static uint64_t times_out_ms(const struct task *task)
{
    return task->timeout_ms ? task->claimed_ms + task->timeout_ms : 0;
}

static bool may_expire(const struct task *task)
{
    return task->state == TASK_READY && !task->attempts && task->expires_ms;
}

uint64_t task_next_timer_ms(const struct task *task)
{
    uint64_t timer_ms = 0;
    if (task_is_terminal(task->state)) return 0;
    if (task->state == TASK_SCHEDULED && !task->by_wall_time) keep_sooner(&timer_ms, task->not_before_ms);
    if (may_expire(task)) keep_sooner(&timer_ms, task->expires_ms);
    if (task->state == TASK_CLAIMED) {
        keep_sooner(&timer_ms, times_out_ms(task));
        keep_sooner(&timer_ms, task->cancel_ms);
    }
    keep_sooner(&timer_ms, task->deadline_ms);
    return timer_ms;
}

uint64_t task_claim_left_ms(const struct apply *apply, const struct task *task)
{
    uint64_t end_ms = task_next_timer_ms(task);
    if (!end_ms || apply->level < FORMER_LEVEL) return 0;
    return end_ms > apply->time_ms ? end_ms - apply->time_ms : 1;
}

static struct line_timer timer_of(struct apply *apply, const struct task *task, enum queue_work work)
{
    return (struct line_timer){task->queue, queue_work_tag(apply, work, task_tag(apply, task->id)),
                               QUEUE_CODE, work == WORK_WALL_TIME};
}

void task_set_timer(struct queue *queue, struct task *task)
{
    struct apply *apply = queue->apply;
    bool by_wall_time = task->state == TASK_SCHEDULED && task->by_wall_time;
    uint64_t at_ms = task_next_timer_ms(task);
    if (at_ms != task->timer_ms)
        timer_line_move(apply, &task->timer_ms, at_ms, timer_of(apply, task, WORK_TASK));
    if (by_wall_time || task->day_timer_ms)
        timer_line_move(apply, &task->day_timer_ms, by_wall_time ? task->not_before_ms : 0,
                        timer_of(apply, task, WORK_WALL_TIME));
}

bool task_is_to_come(const struct apply *apply, const struct task *task)
{
    return task->not_before_ms > (task->by_wall_time ? wall_time_ms(apply) : apply->time_ms);
}

uint64_t task_shown_start_ms(const struct apply *apply, const struct task *task)
{
    if (task->state != TASK_SCHEDULED) return 0;
    return task->not_before_ms + (task->by_wall_time ? 0 : wall_time_ahead_ms(apply->rows));
}

enum timer_effect task_timer_effect(const struct apply *apply, const struct task *task)
{
    bool earliest = task->state != TASK_SCHEDULED && rule_holds(apply, RULE_DUE_SETTLED);
    uint64_t time_ms = earliest ? task_next_timer_ms(task) : apply->time_ms;
    if (task->deadline_ms && task->deadline_ms <= time_ms)
        return task_is_stopping(task) && rule_holds(apply, RULE_CANCELLATION_WINS) ? TIMER_CANCELS
                                                                                   : TIMER_KILLS;
    if (task->state == TASK_SCHEDULED) return TIMER_STARTS;
    if (may_expire(task)) return TIMER_EXPIRES;
    if (task->cancel_ms && task->cancel_ms <= time_ms) return TIMER_CANCELS;
    CHECK(task->state == TASK_CLAIMED && task->timeout_ms && times_out_ms(task) <= time_ms);
    return TIMER_TIMES_OUT;
}

void queue_set_timer(struct queue *queue, enum queue_work work, uint64_t at_ms)
{
    uint64_t *slot_ms = work == WORK_SWEEP ? &queue->row.sweep_timer_ms : &queue->row.rate_timer_ms;
    struct slice what = queue_work_tag(queue->apply, work, queue->name);
    if (timer_move(queue->apply, slot_ms, at_ms, QUEUE_CODE, what)) queue->changed = true;
}

/* The timer only ever moves to an earlier time. It uses the shortest retention, because the state that a task
 * has just entered may be kept for less time than the others. */
void queue_want_sweep(struct queue *queue)
{
    const struct queue_config *config = &queue->config;
    uint64_t shortest_ms = 15ull * 60 * 1000;
    if (config->retain_done_ms < shortest_ms) shortest_ms = config->retain_done_ms;
    if (config->retain_cancelled_ms < shortest_ms) shortest_ms = config->retain_cancelled_ms;
    if (config->retain_dead_ms < shortest_ms) shortest_ms = config->retain_dead_ms;
    uint64_t at_ms = queue->apply->time_ms + shortest_ms;
    if (!queue->row.sweep_timer_ms || at_ms < queue->row.sweep_timer_ms)
        queue_set_timer(queue, WORK_SWEEP, at_ms);
}
