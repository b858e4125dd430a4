#include "coord/primitive/queue/transitions/queue_dispatch.h"

#include "coord/background/work_turns.h"
#include "coord/budget.h"
#include "coord/primitive/queue/rows/queue_error.h"
#include "coord/primitive/queue/rows/queue_index.h"
#include "coord/primitive/queue/rows/queue_renew_row.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/queue_timers.h"
#include "coord/primitive/queue/rows/queue_turns.h"
#include "coord/primitive/queue/rows/queue_worker.h"
#include "coord/primitive/queue/rows/task_body.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/transitions/queue_rate.h"
#include "coord/primitive/queue/transitions/queue_state.h"
#include "coord/primitive/queue/transitions/queue_waiters.h"
#include "coord/primitive/queue/transitions/task_preview.h"
#include "coord/primitive/queue/transitions/task_retry.h"
#include "coord/thresholds.h"

enum {
    BYTES_MAX = 8 * 1024 * 1024,
    TASK_BYTES = 256, /* of an answer, beside the texts in it */
    INPUT_BYTES = 64
};

struct worker {
    struct slice name;
    struct worker_row row;
    bool changed;
};

/* A claim and what it has got so far. */
struct share {
    struct queue_waiter waiter;
    struct worker *worker; /* NULL: it has no name */
    bool is_new;           /* of this entry: it has no row */
    bool full;
    bool has_suspect; /* its lease, or this claim */
    uint64_t lease, bytes;
    struct claimed_task *tasks;
    size_t count, room;
};

struct sharing {
    struct queue *queue;
    const struct queue_waiter *waiter; /* the new one, until it is among the shares */
    struct share shares[DISPATCH_CLAIMS_MAX];
    struct worker workers[DISPATCH_CLAIMS_MAX];
    size_t share_count, worker_count;
    struct slice place; /* of the last claim that was looked at; empty: none was */
    size_t leaving;
    bool all;              /* there are no more claims */
    bool without_suspects; /* none of those gathered can take one now */
    bool served;           /* the new one got tasks */
};

/* A task that may be handed out, as an answer shows it. */
struct offer {
    struct task task;
    struct claimed_task shown;
    size_t bytes;
    bool suspect; /* task_is_suspect */
};

/* --- who --- */

static struct worker *worker_of(struct sharing *sharing, struct slice name)
{
    if (!name.size) return NULL;
    for (size_t i = 0; i < sharing->worker_count; i++)
        if (slice_equal(sharing->workers[i].name, name)) return &sharing->workers[i];
    struct worker *worker = &sharing->workers[sharing->worker_count++];
    worker->name = name;
    worker->changed = false;
    queue_worker_get(sharing->queue, name, &worker->row);
    return worker;
}

static void add_share(struct sharing *sharing, const struct queue_waiter *waiter, bool is_new)
{
    sharing->shares[sharing->share_count++] =
        (struct share){.waiter = *waiter, .worker = worker_of(sharing, waiter->worker), .is_new = is_new};
}

/* The next of those to share among, the new claim last; false: that is all for now. Who can be given nothing
 * any more leaves on the way; at level 1 the end of their lease is about to tell them. */
static bool gather_one(struct sharing *sharing)
{
    struct queue *queue = sharing->queue;
    struct queue_waiter waiter;
    enum outcome ended;
    if (sharing->share_count == thresholds.dispatch_claims) return false;
    while (!sharing->all && sharing->leaving < thresholds.dispatch_leavers) {
        if (!queue_waiter_next(queue, &sharing->place, &waiter)) {
            sharing->all = true;
        } else if ((ended = waiter_ended(queue->apply, waiter_of(&waiter)))) {
            sharing->leaving++;
            if (rule_holds(queue->apply, RULE_WAITS_ATTENDED)) queue_waiter_end(queue, &waiter, ended);
        } else {
            add_share(sharing, &waiter, false);
            return true;
        }
    }
    if (!sharing->waiter) return false;
    add_share(sharing, sharing->waiter, true);
    sharing->waiter = NULL;
    return true;
}

static bool has_room(const struct share *share)
{
    return !share->full && share->count < share->waiter.max;
}

static bool anybody_has_room(const struct sharing *sharing)
{
    for (size_t i = 0; i < sharing->share_count; i++)
        if (has_room(&sharing->shares[i])) return true;
    return false;
}

static uint64_t in_flight(const struct share *share)
{
    return share->worker ? share->worker->row.claimed : share->count;
}

/* A share, and the queue that is shared out: what this entry has set there has no row yet. */
struct search {
    const struct queue *queue;
    struct share *share;
};

static void look_at_task(struct apply *apply, uint64_t id, const struct search *search)
{
    struct share *share = search->share;
    struct queue other;
    struct task task;
    if (!task_get(apply, id, &task) || task.lease != share->waiter.lease) return;
    bool here = slice_equal(task.queue, search->queue->name) && rule_holds(apply, RULE_SUSPECTS_AS_SET);
    if (!here) queue_load(&other, apply, task.queue);
    share->has_suspect = task_is_suspect(here ? search->queue : &other, &task);
    if (share->has_suspect) share->waiter.suspect = id;
}

static void find_suspect(struct apply *apply, uint8_t primitive, struct slice what, void *context)
{
    const struct search *search = context;
    uint64_t id;
    if (search->share->has_suspect || primitive != QUEUE_CODE || what.size != sizeof id) return;
    CHECK(take_u64be(&what, &id));
    struct arena mark = *apply->arena;
    look_at_task(apply, id, search);
    arena_rewind(apply->arena, mark);
}

/* Looked at only when it is about to get another. */
static bool lease_has_suspect(struct queue *queue, struct share *share)
{
    struct apply *apply = queue->apply;
    struct search search = {queue, share};
    if (!share->waiter.lease) return false;
    if (share->waiter.suspect) look_at_task(apply, share->waiter.suspect, &search);
    if (share->has_suspect) return true;
    lease_each_attachment(apply, share->waiter.lease, QUEUE_LEASE_TASKS_MAX, find_suspect, &search);
    if (share->has_suspect && !share->is_new) queue_waiter_store(queue, &share->waiter);
    return share->has_suspect;
}

/* A suspect goes to a claim of its own, on a lease that has no other one. */
static bool may_take(const struct share *share, const struct offer *offer)
{
    return has_room(share) && !(offer->suspect && (share->count || share->has_suspect));
}

static struct share *first_among_gathered(struct sharing *sharing, const struct offer *offer)
{
    struct share *first;
    do {
        first = NULL;
        for (size_t i = 0; i < sharing->share_count; i++) {
            struct share *share = &sharing->shares[i];
            if (share->count && share->bytes + offer->bytes > QUEUE_RESPONSE_BYTES_MAX) share->full = true;
            if (may_take(share, offer) && (!first || in_flight(share) < in_flight(first))) first = share;
        }
    } while (first && offer->suspect && lease_has_suspect(sharing->queue, first));
    return first;
}

/* Whose it is; NULL: all are full. One that has no room for this task gets none after it either. Who has
 * nothing in flight is before all that arrived later, so these need not be read. */
static struct share *choose(struct sharing *sharing, const struct offer *offer)
{
    for (;;) {
        struct share *first = first_among_gathered(sharing, offer);
        if ((first && !in_flight(first)) || !gather_one(sharing)) return first;
    }
}

/* --- what --- */

/* Results that do not fit are left out, for the worker to read them itself. */
static struct list inputs_of(struct apply *apply, struct list after, size_t *bytes)
{
    struct task_input *inputs = arena_alloc(apply->arena, after.count * sizeof *inputs);
    const uint64_t *parents = after.items;
    bool fits = true;
    *bytes += after.count * INPUT_BYTES;
    for (size_t i = 0; i < after.count; i++) {
        inputs[i].id = task_id_text(apply, parents[i]);
        inputs[i].state = queue_task_state(apply, parents[i]);
        struct slice result = {0};
        if (fits && inputs[i].state == TASK_DONE) result = task_result(apply, parents[i]);
        fits = fits && *bytes + result.size <= QUEUE_RESPONSE_BYTES_MAX;
        if (!fits) continue;
        inputs[i].result = result;
        *bytes += result.size;
    }
    return (struct list){inputs, after.count};
}

static void show(struct apply *apply, struct offer *offer)
{
    const struct task *task = &offer->task;
    struct task_body body;
    task_body(apply, task, &body);
    offer->bytes = task_content_size(&body.content) + body.origin.size + task->progress.size +
                   task->key.size + task->group.size + TASK_BYTES;
    offer->shown = (struct claimed_task){.id = task_id_text(apply, task->id),
                                         .content = body.content,
                                         .key = task->key,
                                         .group = task->group,
                                         .progress = task->progress,
                                         .origin = body.origin,
                                         .failures = task->failures,
                                         .losses = task->losses,
                                         .priority = task->priority,
                                         .enqueued_ms = task->enqueued_ms,
                                         .timeout_ms = task->timeout_ms,
                                         .deadline_ms = task->deadline_ms};
    if (rule_holds(apply, RULE_DEAD_LETTERS_LINKED)) {
        offer->shown.error = task_error(apply, task);
        offer->shown.dead_reason = task->dead_reason;
        offer->bytes += offer->shown.error.size;
    }
    if (rule_holds(apply, RULE_TASKS_NAME_QUEUE)) {
        offer->shown.queue = task->queue;
        offer->bytes += task->queue.size;
    }
    if (body.after.count) offer->shown.inputs = inputs_of(apply, body.after, &offer->bytes);
}

static struct key place_key(const struct queue *queue, struct ready_place place)
{
    struct key key = key_named(KEY_READY, queue->name);
    key_number(&key, place.rank);
    key_number(&key, place.id);
    return key;
}

/* A look through what is ready. From level 4 on it leaps over suspects that earlier ones have passed. */
struct look {
    struct key from;
    size_t head;
    bool remembers; /* what it passes */
    bool between;   /* what was passed ends further on */
    bool later;     /* something was left that another entry may hand out */
};

static struct look begin_look(const struct sharing *sharing)
{
    const struct queue *queue = sharing->queue;
    struct look look = {.from = key_named(KEY_READY, queue->name)};
    look.head = look.from.size;
    look.remembers = sharing->without_suspects && rule_holds(queue->apply, RULE_SUSPECTS_PASSED);
    look.between = look.remembers && queue->row.last.rank;
    if (look.remembers) look.from = place_key(queue, look.between ? queue->row.first : queue->row.passed);
    return look;
}

static void leap(struct queue *queue, struct look *look)
{
    struct queue_row *row = &queue->row;
    if (!look->later) row->first = row->last = (struct ready_place){0};
    look->from = place_key(queue, row->passed);
    look->between = false;
    queue->changed = true;
}

static bool next_ready(struct queue *queue, struct look *look, struct task *task)
{
    for (;;) {
        uint64_t id;
        bool found = queue_next_id(queue->apply, &look->from, look->head, &id);
        CHECK(!found || (task_get(queue->apply, id, task) && task->state == TASK_READY));
        bool beyond = !found || ready_before(queue->row.last, (struct ready_place){task->rank, id});
        if (!look->between || !beyond) return found;
        leap(queue, look);
    }
}

static void pass(struct queue *queue, const struct look *look, const struct task *suspect)
{
    struct ready_place *upto = look->between ? &queue->row.first : &queue->row.passed;
    if (look->remembers && !look->later) *upto = (struct ready_place){suspect->rank, suspect->id + 1};
    queue->changed |= look->remembers;
}

static bool awaits_limits(const struct queue *queue, const struct task *task)
{
    return queue->row.renews && !queue_limits_cover(queue, task);
}

/* Replaces the task with that of the group whose turn it is, unless that one cannot be dispatched now. */
static void give_way_to_group(const struct sharing *sharing, struct offer *offer)
{
    struct task next;
    if (!turns_next(sharing->queue, &offer->task, &next)) return;
    bool suspect = task_is_suspect(sharing->queue, &next);
    if ((suspect && sharing->without_suspects) || next.token == sharing->queue->apply->index) return;
    if (task_is_overdue(sharing->queue->apply, &next) || awaits_limits(sharing->queue, &next)) return;
    offer->task = next;
    offer->suspect = suspect;
}

/* The first that may be handed out. A task is handed out once an entry, since that is its token: one that was
 * given back in this very entry is left for *later, and so is what lies behind too many suspects. The
 * timer of an overdue task dispatches again, and so does each step that applies new limits. */
static bool next_offer(struct sharing *sharing, struct offer *offer, bool *later)
{
    struct queue *queue = sharing->queue;
    struct look look = begin_look(sharing);
    size_t passed = 0;
    bool overdue = false;
    for (; passed < thresholds.dispatch_skipped && next_ready(queue, &look, &offer->task); passed++) {
        budget_move(queue->apply, MOVED_INSPECTED);
        offer->suspect = task_is_suspect(queue, &offer->task);
        if (awaits_limits(queue, &offer->task)) break;
        if (task_is_overdue(queue->apply, &offer->task)) {
            overdue = look.later = true;
            if (++queue->apply->queue.overdue_skipped >= thresholds.dispatch_skipped) break;
        } else if (offer->suspect && sharing->without_suspects) {
            pass(queue, &look, &offer->task);
        } else if (offer->task.token == queue->apply->index) {
            look.later = true;
        } else {
            if (offer->task.group.size) give_way_to_group(sharing, offer);
            return true;
        }
    }
    *later = !overdue && (look.later || (look.remembers && passed == thresholds.dispatch_skipped));
    return false;
}

static bool may_hand_out(const struct queue *queue, uint64_t *at_ms)
{
    const struct queue_config *config = &queue->config;
    *at_ms = 0;
    if (queue->row.paused || (queue->row.renews && !rule_holds(queue->apply, RULE_DEFERRED_TURNS)))
        return false;
    if (config->concurrency && queue->row.counts[TASK_CLAIMED] >= config->concurrency) return false;
    return rate_allows(config->rate, config, queue->row.rate_us, queue->apply->time_ms, at_ms);
}

/* --- giving --- */

static void count(struct queue *queue, struct share *share)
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

static void give(struct sharing *sharing, struct share *share, struct offer *offer)
{
    struct queue *queue = sharing->queue;
    struct apply *apply = queue->apply;
    struct task *task = &offer->task;
    task->lease = lease_of(queue, share);
    task->token = apply->index;
    task->worker = share->waiter.worker;
    task->claimed_ms = apply->time_ms;
    task->request = share->waiter.answer_index;
    task->cancel_ms = task->cancel_asked_ms = 0;
    task->attempts++;
    lease_attach(apply, task->lease, QUEUE_CODE, task_tag(apply, task->id));
    task_enter(queue, task, TASK_CLAIMED);
    count(queue, share);
    offer->shown.token = task->token;
    offer->shown.lease = offer->shown.expires = task->lease;
    offer->shown.attempts = task->attempts;
    add_task(apply, share, &offer->shown);
    if (offer->suspect) share->full = share->has_suspect = true;
    share->bytes += offer->bytes;
    if (share->is_new) return;
    apply->queue.bytes_shared += offer->bytes;
    apply->queue.tasks_shared++;
}

/* An entry may share out many times: a lease ends, with many tasks, and each makes room for another. */
static bool has_done_enough(const struct apply *apply)
{
    return apply->queue.tasks_shared >= thresholds.dispatch_tasks || apply->queue.bytes_shared >= BYTES_MAX ||
           budget_moved_over(apply, MOVED_STOP);
}

/* The bound is on what others get by the way: a claim that does not wait gets its lease. */
static bool starts_too_many(const struct sharing *sharing, const struct share *share)
{
    return !share->lease && !share->waiter.lease && !share->is_new &&
           sharing->queue->apply->lease_count >= thresholds.dispatch_leases;
}

/* Those that have something go with it; the others wait for what comes behind. */
static void pass_suspects(struct sharing *sharing)
{
    for (size_t i = 0; i < sharing->share_count; i++)
        if (sharing->shares[i].count) sharing->shares[i].full = true;
    sharing->without_suspects = true;
}

/* Among at most thresholds.dispatch_claims. *full: all of them are. */
static enum share_end share_round(struct sharing *sharing, bool *full)
{
    struct queue *queue = sharing->queue;
    struct offer offer;
    uint64_t at_ms;
    bool later;
    sharing->share_count = sharing->worker_count = 0;
    sharing->without_suspects = false;
    for (*full = false;;) {
        if (!may_hand_out(queue, &at_ms)) return at_ms ? SHARE_RATE : SHARE_DONE;
        *full = !anybody_has_room(sharing) && !gather_one(sharing);
        if (*full) return SHARE_DONE;
        if (!next_offer(sharing, &offer, &later)) return later ? SHARE_LATER : SHARE_DONE;
        if (has_done_enough(queue->apply)) return SHARE_LATER;
        show(queue->apply, &offer);
        struct share *share = choose(sharing, &offer);
        if (!share && offer.suspect) pass_suspects(sharing);
        if (!share) continue;
        if (starts_too_many(sharing, share)) return SHARE_LATER;
        give(sharing, share, &offer);
    }
}

/* The answer comes before the row goes: the claim may be all that was attached to its lease. */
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
        const struct worker *worker = &sharing->workers[i];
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

/* A claim on the lease, in another queue. */
static void let_look(struct apply *apply, uint8_t primitive, struct slice what, void *context)
{
    const struct queue *queue = context;
    struct queue other;
    struct slice name;
    uint64_t arrived;
    if (primitive != QUEUE_CODE || !queue_waiter_parse_tag(what, &name, &arrived)) return;
    if (slice_equal(name, queue->name)) return;
    queue_load(&other, apply, name);
    if (other.exists) queue_share_later(&other, SHARE_LATER);
    queue_save(&other);
}

/* Once an entry for all of a queue that were on a lease: each claim is told to look only once, too. When the
 * next queue has looked, the first one was told as well, and nobody is left. */
void queue_suspect_ends(struct queue *queue, const struct task *task)
{
    struct apply *apply = queue->apply;
    bool looked = apply->queue.checked_lease == task->lease;
    if (looked && (!apply->queue.checked_queue.size || slice_equal(apply->queue.checked_queue, queue->name)))
        return;
    if (!task_is_suspect(queue, task)) return;
    apply->queue.checked_lease = task->lease;
    apply->queue.checked_queue = looked ? (struct slice){0} : queue->name;
    lease_each_attachment(apply, task->lease, LEASE_HOLDS_MAX, let_look, queue);
}

void queue_hand_out(struct queue *queue)
{
    bool served;
    if (queue_waiting(queue)) queue_share_later(queue, queue_share(queue, NULL, &served));
}

static void count_task(struct apply *apply, uint8_t primitive, struct slice what, void *context)
{
    uint64_t *count = context;
    (void)apply;
    *count += primitive == QUEUE_CODE && what.size == sizeof(uint64_t);
}

/* The limit exists because one entry handles the end of a lease. Tasks are counted only if it may be near. */
uint64_t queue_lease_room(struct apply *apply, uint64_t lease, uint64_t claimed)
{
    uint64_t count = 0;
    if (lease && !lease_has_capacity(apply, lease)) return 0;
    if (!lease || claimed < QUEUE_LEASE_TASKS_MAX - QUEUE_CLAIM_MAX) return QUEUE_CLAIM_MAX;
    lease_each_attachment(apply, lease, QUEUE_LEASE_TASKS_MAX, count_task, &count);
    return QUEUE_LEASE_TASKS_MAX - count;
}
