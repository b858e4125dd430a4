#include "coord/primitive/queue/transitions/queue_dispatch.h"

#include "coord/background/work_turns.h"
#include "coord/budget.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/queue_timers.h"
#include "coord/primitive/queue/transitions/queue_rate.h"
#include "coord/primitive/queue/transitions/queue_shares.h"
#include "coord/primitive/queue/transitions/queue_state.h"
#include "coord/primitive/queue/transitions/queue_waiters.h"
#include "coord/primitive/queue/transitions/task_pick.h"
#include "coord/primitive/queue/transitions/task_show.h"

enum { ENTRY_BYTES_MAX = 8 * 1024 * 1024 }; /* of tasks that one entry gives to waiting claims */

struct next_task {
    struct task_pick pick;
    struct claimed_task shown;
    size_t bytes;
};

static bool may_hand_out(const struct queue *queue, uint64_t *at_ms)
{
    const struct queue_config *config = &queue->config;
    *at_ms = 0;
    if (queue->row.paused || (queue->row.renews && !rule_holds(queue->apply, RULE_DEFERRED_TURNS)))
        return false;
    if (config->concurrency && queue_working(&queue->row) >= config->concurrency) return false;
    return rate_allows(config->rate, config, queue->row.rate_us, queue->apply->time_ms, at_ms);
}

static void count_claim(struct queue *queue, struct share *share)
{
    queue->row.rate_us =
        rate_taken(queue->config.rate, &queue->config, queue->row.rate_us, queue->apply->time_ms);
    if (!share->worker) return;
    share->worker->row.claimed++;
    share->worker->row.attempts++;
    share->worker->row.last_ms = queue->apply->time_ms;
    share->worker->changed = true;
}

static uint64_t lease_of(struct queue *queue, struct share *share)
{
    const struct queue_waiter *waiter = &share->waiter;
    if (!share->lease && waiter->lease) share->lease = waiter->lease;
    if (!share->lease)
        share->lease =
            lease_start_for(queue->apply, waiter->answer_index,
                            waiter->ttl_ms ? waiter->ttl_ms : queue->config.lease_ms, waiter->worker);
    return share->lease;
}

static void add_task(struct apply *apply, struct share *share, const struct claimed_task *shown)
{
    if (share->count == share->room) {
        share->room = share->room ? share->room * 4 : 1;
        if (share->room > share->waiter.max) share->room = share->waiter.max;
        struct claimed_task *tasks = arena_alloc(apply->arena, share->room * sizeof *tasks);
        if (share->count) memcpy(tasks, share->tasks, share->count * sizeof *tasks);
        share->tasks = tasks;
    }
    share->tasks[share->count++] = *shown;
}

static void give(struct sharing *sharing, struct share *share, struct next_task *next)
{
    struct queue *queue = sharing->queue;
    struct apply *apply = queue->apply;
    struct task *task = &next->pick.task;
    task->lease = lease_of(queue, share);
    task->token = apply->index;
    task->worker = share->waiter.worker;
    task->claimed_ms = apply->time_ms;
    task->request = share->waiter.answer_index;
    task->cancel_ms = task->cancel_asked_ms = 0;
    task->attempts++;
    lease_attach(apply, task->lease, QUEUE_CODE, task_tag(apply, task->id));
    task_enter(queue, task, TASK_CLAIMED);
    count_claim(queue, share);
    next->shown.token = task->token;
    next->shown.lease = next->shown.expires = task->lease;
    next->shown.attempts = task->attempts;
    next->shown.ends_in_ms = task_claim_left_ms(apply, task);
    add_task(apply, share, &next->shown);
    if (next->pick.suspect) share->full = share->has_suspect = true;
    share->bytes += next->bytes;
    if (share->is_new) return;
    apply->queue.bytes_shared += next->bytes;
    apply->queue.tasks_shared++;
}

/* The limits are for the whole entry, which can dispatch once for each task of a lease that ends. */
static bool has_done_enough(const struct apply *apply)
{
    return apply->queue.tasks_shared >= thresholds.dispatch_tasks ||
           apply->queue.bytes_shared >= ENTRY_BYTES_MAX || budget_moved_over(apply, MOVED_STOP);
}

/* The limit applies only to waiting claims, so the entry's own claim always gets its lease. */
static bool starts_too_many(const struct sharing *sharing, const struct share *share)
{
    return !share->lease && !share->waiter.lease && !share->is_new &&
           sharing->queue->apply->lease_count >= thresholds.dispatch_leases;
}

/* The claims that have tasks get no more, and the others get the tasks behind the suspects. */
static void skip_suspects(struct sharing *sharing)
{
    for (size_t i = 0; i < sharing->share_count; i++)
        if (sharing->shares[i].count) sharing->shares[i].full = true;
    sharing->without_suspects = true;
}

/* Dispatches to the claims of one round. Sets *full if none of them can take another task. */
static enum share_end share_round(struct sharing *sharing, bool *full)
{
    struct queue *queue = sharing->queue;
    struct next_task next;
    uint64_t at_ms;
    bool later;
    sharing->share_count = sharing->worker_count = 0;
    sharing->without_suspects = false;
    for (*full = false;;) {
        if (!may_hand_out(queue, &at_ms)) return at_ms ? SHARE_RATE : SHARE_DONE;
        *full = !sharing_has_room(sharing);
        if (*full) return SHARE_DONE;
        if (!task_pick_next(queue, sharing->without_suspects, &next.pick, &later))
            return later ? SHARE_LATER : SHARE_DONE;
        if (has_done_enough(queue->apply)) return SHARE_LATER;
        if (task_hold_back(queue, &next.pick.task)) {
            queue->apply->queue.tasks_shared++;
            continue;
        }
        next.bytes = task_show(queue->apply, &next.pick.task, &next.shown);
        struct share *share = sharing_choose(sharing, next.pick.suspect, next.bytes);
        if (!share && next.pick.suspect) skip_suspects(sharing);
        if (!share) continue;
        if (starts_too_many(sharing, share)) return SHARE_LATER;
        give(sharing, share, &next);
    }
}

/* A claim gets its response before its row is deleted, because it may be its lease's only attachment. */
static void answer(struct sharing *sharing)
{
    struct queue *queue = sharing->queue;
    for (size_t i = 0; i < sharing->share_count; i++) {
        const struct share *share = &sharing->shares[i];
        if (!share->count) continue;
        if (share->waiter.any) queue->row.served_any = queue->apply->index;
        queue_waiter_answer(queue, &share->waiter, share->lease, share->tasks, share->count);
        if (share->is_new)
            sharing->served = true;
        else
            queue_waiter_dequeue(queue, &share->waiter);
    }
    for (size_t i = 0; i < sharing->worker_count; i++) {
        const struct share_worker *worker = &sharing->workers[i];
        if (worker->changed) queue_worker_put(queue, worker->name, &worker->row);
    }
}

enum share_end queue_share(struct queue *queue, const struct queue_waiter *waiter, bool *served)
{
    struct sharing sharing;
    enum share_end end;
    bool full;
    sharing.queue = queue;
    sharing.waiter = waiter;
    sharing.place = slice_of(NULL, 0);
    sharing.leaving = 0;
    sharing.all = sharing.served = false;
    do {
        end = share_round(&sharing, &full);
        answer(&sharing);
    } while (full && !sharing.all && sharing.leaving < thresholds.dispatch_leavers);
    *served = sharing.served;
    return full && !sharing.all ? SHARE_LATER : end;
}

void queue_share_later(struct queue *queue, enum share_end end)
{
    struct apply *apply = queue->apply;
    uint64_t at_ms;
    if (end == SHARE_DONE || !queue_waiting(queue)) return;
    if (end == SHARE_RATE && !queue->row.rate_timer_ms && !may_hand_out(queue, &at_ms))
        queue_set_timer(queue, WORK_RATE, at_ms);
    if (end == SHARE_LATER && !queue->row.deferred) {
        queue->row.deferred = queue->changed = true;
        work_defer_grant(apply, QUEUE_CODE, queue_work_tag(apply, WORK_HAND_OUT, queue->name),
                         WORK_SHARES_ENTRY);
    }
}

void queue_hand_out(struct queue *queue)
{
    bool served;
    if (queue_waiting(queue)) queue_share_later(queue, queue_share(queue, NULL, &served));
}
