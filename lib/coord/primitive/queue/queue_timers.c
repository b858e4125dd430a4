/* Timers and deferred work: what happens to queues and tasks because its time has come, or goes on in another
 * entry.
 *
 * What is set: a letter of enum queue_work and its rest. A task's timer is its timer_ms; a queue's sweep
 * forgets what has been over for long enough, and the minutes behind the last 16. */
#include "base/check.h"
#include "coord/budget.h"
#include "coord/primitive/queue/queue.h"
#include "coord/primitive/queue/queue_redrive.h"
#include "coord/thresholds.h"
#include "coord/primitive/queue/queue_backlog.h"

/* Between two looks at a task that others still need: longer the longer that goes on. */
enum { NEEDED_MIN_MS = 1000, NEEDED_MAX_MS = 60 * 1000 };

struct slice queue_work_tag(struct apply *apply, enum queue_work work, struct slice rest)
{
    struct key what;
    what.size = 0;
    key_byte(&what, (uint8_t)work);
    key_bytes(&what, rest);
    return arena_copy(apply->arena, key_slice(&what));
}

/* --- tasks --- */

static void sooner(uint64_t *timer_ms, uint64_t at_ms)
{
    if (at_ms && (!*timer_ms || at_ms < *timer_ms)) *timer_ms = at_ms;
}

static uint64_t times_out_ms(const struct task *task)
{
    return task->timeout_ms ? task->claimed_ms + task->timeout_ms : 0;
}

static bool may_expire(const struct task *task)
{
    return task->state == TASK_READY && !task->attempts && task->expires_ms;
}

static uint64_t next_timer_ms(const struct task *task)
{
    uint64_t timer_ms = 0;
    if (task_is_terminal(task->state)) return 0;
    if (task->state == TASK_SCHEDULED && !task->by_wall_time) sooner(&timer_ms, task->not_before_ms);
    if (may_expire(task)) sooner(&timer_ms, task->expires_ms);
    if (task->state == TASK_CLAIMED) {
        sooner(&timer_ms, times_out_ms(task));
        sooner(&timer_ms, task->cancel_ms);
    }
    sooner(&timer_ms, task->deadline_ms);
    return timer_ms;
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
    uint64_t at_ms = next_timer_ms(task);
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

enum timer_effect { TIMER_KILLS, TIMER_STARTS, TIMER_EXPIRES, TIMER_CANCELS, TIMER_TIMES_OUT };

/* From RULE_DUE_SETTLED on, the earliest end counts, so the effect does not depend on how late the timer runs. */
static enum timer_effect effect_of(const struct apply *apply, const struct task *task)
{
    bool earliest = task->state != TASK_SCHEDULED && rule_holds(apply, RULE_DUE_SETTLED);
    uint64_t time_ms = earliest ? next_timer_ms(task) : apply->time_ms;
    if (task->deadline_ms && task->deadline_ms <= time_ms) return TIMER_KILLS;
    if (task->state == TASK_SCHEDULED) return TIMER_STARTS;
    if (may_expire(task)) return TIMER_EXPIRES;
    if (task->cancel_ms && task->cancel_ms <= time_ms) return TIMER_CANCELS;
    CHECK(task->state == TASK_CLAIMED && task->timeout_ms && times_out_ms(task) <= time_ms);
    return TIMER_TIMES_OUT;
}

static void take_effect(struct queue *queue, struct task *task)
{
    enum timer_effect effect = effect_of(queue->apply, task);
    if (effect == TIMER_KILLS)
        task_die(queue, task, DEAD_DEADLINE);
    else if (effect == TIMER_CANCELS)
        task_cancel(queue, task, task->cancel_reason);
    else if (effect == TIMER_TIMES_OUT)
        task_lose(queue, task, ATTEMPT_TIMEOUT);
    else
        task_enter(queue, task, effect == TIMER_STARTS ? TASK_READY : TASK_EXPIRED);
}

void task_preview(struct apply *apply, struct task *task)
{
    while (task_is_overdue(apply, task)) {
        enum timer_effect effect = effect_of(apply, task);
        task->since_ms = effect == TIMER_KILLS ? task->deadline_ms : task->timer_ms;
        if (effect == TIMER_KILLS) {
            task->state = TASK_DEAD;
            task->dead_reason = DEAD_DEADLINE;
        } else if (effect == TIMER_TIMES_OUT) {
            task_preview_timeout(apply, task);
        } else {
            task->state = effect == TIMER_CANCELS ? TASK_CANCELLED : TASK_EXPIRED;
        }
        task->lease = 0;
        task->timer_ms = next_timer_ms(task);
    }
}

bool task_end_if_overdue(struct queue *queue, struct task *task)
{
    bool ended = false;
    for (; task_is_overdue(queue->apply, task); ended = true) take_effect(queue, task);
    return ended;
}

void task_catch_up(struct apply *apply, struct slice queue_name, uint64_t id)
{
    struct queue queue;
    struct task task;
    if (!rule_holds(apply, RULE_DUE_SETTLED) || !task_get(apply, id, &task) ||
        !slice_equal(task.queue, queue_name) || !task_is_overdue(apply, &task))
        return;
    queue_load(&queue, apply, queue_name);
    task_end_if_overdue(&queue, &task);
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
    take_effect(&queue, &task);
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

/* --- queues --- */

static uint64_t retained_ms(const struct queue *queue, enum task_state state)
{
    if (state == TASK_DONE) return queue->config.retain_done_ms;
    return state == TASK_DEAD ? queue->config.retain_dead_ms : queue->config.retain_cancelled_ms;
}

static uint64_t needed_ms(const struct task *task)
{
    uint64_t age_ms = task->since_ms - task->enqueued_ms;
    if (age_ms > NEEDED_MAX_MS) return NEEDED_MAX_MS;
    return age_ms > NEEDED_MIN_MS ? age_ms : NEEDED_MIN_MS;
}

/* The oldest of that state; false: none. */
static bool oldest(struct queue *queue, enum task_state state, uint64_t *id, uint64_t *until_ms)
{
    struct key from = key_named(KEY_TASK_STATE, queue->name);
    struct task task;
    key_byte(&from, (uint8_t)state);
    if (!queue_next_id(queue->apply, &from, from.size, id)) return false;
    CHECK(task_get(queue->apply, *id, &task));
    uint64_t kept_ms = retained_ms(queue, state);
    if (task_is_needed(&task) && kept_ms < needed_ms(&task)) kept_ms = needed_ms(&task);
    *until_ms = task.since_ms + kept_ms;
    return true;
}

void queue_set_timer(struct queue *queue, enum queue_work work, uint64_t at_ms)
{
    uint64_t *slot_ms = work == WORK_SWEEP ? &queue->row.sweep_timer_ms : &queue->row.rate_timer_ms;
    struct slice what = queue_work_tag(queue->apply, work, queue->name);
    if (timer_move(queue->apply, slot_ms, at_ms, QUEUE_CODE, what)) queue->changed = true;
}

/* A timer that is set already is late at most until the first that it was set for; the shortest retention is
 * looked at, since the state that was entered last may be kept for less than the others. */
void queue_want_sweep(struct queue *queue)
{
    const struct queue_config *config = &queue->config;
    uint64_t shortest_ms = 15 * 60 * 1000;
    if (config->retain_done_ms < shortest_ms) shortest_ms = config->retain_done_ms;
    if (config->retain_cancelled_ms < shortest_ms) shortest_ms = config->retain_cancelled_ms;
    if (config->retain_dead_ms < shortest_ms) shortest_ms = config->retain_dead_ms;
    uint64_t at_ms = queue->apply->time_ms + shortest_ms;
    if (!queue->row.sweep_timer_ms || at_ms < queue->row.sweep_timer_ms)
        queue_set_timer(queue, WORK_SWEEP, at_ms);
}

static void sweep(struct apply *apply, struct slice name)
{
    struct queue queue;
    uint64_t next_ms = 0, until_ms, id;
    uint32_t looked = 0;
    queue_load(&queue, apply, name);
    queue.row.sweep_timer_ms = 0;
    queue.changed = true;
    for (enum task_state state = TASK_DONE; state <= TASK_STATES; state++)
        while (oldest(&queue, state, &id, &until_ms)) {
            if (until_ms > apply->time_ms || looked == thresholds.task_step ||
                budget_moved_over(apply, MOVED_DEFER)) {
                sooner(&next_ms, until_ms);
                break;
            }
            task_forget_or_keep(&queue, id);
            looked++;
        }
    sooner(&next_ms, queue_minutes_forget(&queue));
    if (next_ms) queue_set_timer(&queue, WORK_SWEEP, next_ms > apply->time_ms ? next_ms : apply->time_ms + 1);
    queue_save(&queue);
}

static void hand_out(struct apply *apply, struct slice name, bool deferred)
{
    struct queue queue;
    queue_load(&queue, apply, name);
    if (!queue.exists) return; /* removed meanwhile */
    if (deferred)
        queue.row.deferred = false;
    else
        queue.row.rate_timer_ms = 0;
    queue.changed = true;
    queue_hand_out(&queue);
    queue_save(&queue);
}

/* --- hooks --- */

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
        sweep(apply, rest);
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
    case WORK_DELETE:
        queue_deletion_deferred(apply, rest);
        return;
    case WORK_LETTER:
        dead_letter_deferred(apply, rest);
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
