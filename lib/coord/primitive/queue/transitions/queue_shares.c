#include "coord/primitive/queue/transitions/queue_shares.h"

#include "coord/level.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/transitions/queue_waiters.h"
#include "coord/primitive/queue/transitions/task_retry.h"

static struct share_worker *worker_of(struct sharing *sharing, struct slice name)
{
    if (!name.size) return NULL;
    for (size_t i = 0; i < sharing->worker_count; i++)
        if (slice_equal(sharing->workers[i].name, name)) return &sharing->workers[i];
    struct share_worker *worker = &sharing->workers[sharing->worker_count++];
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

/* Adds the next claim to the round, or returns false. At level 1, an ended claim stays until the end of its lease
 * removes it. */
static bool read_claim(struct sharing *sharing)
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

bool sharing_has_room(struct sharing *sharing)
{
    for (size_t i = 0; i < sharing->share_count; i++)
        if (has_room(&sharing->shares[i])) return true;
    return read_claim(sharing);
}

static uint64_t tasks_held(const struct share *share)
{
    return share->worker ? share->worker->row.claimed : share->count;
}

/* A search for a suspect on the lease of a share. `queue` is the loaded one, whose row may be outdated. */
struct search {
    const struct queue *queue;
    struct share *share;
};

static void inspect_task(struct apply *apply, uint64_t id, const struct search *search)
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
    inspect_task(apply, id, search);
    arena_rewind(apply->arena, mark);
}

/* This can read every task of the lease, so it runs only for a share that is about to get a suspect. */
static bool lease_has_suspect(struct queue *queue, struct share *share)
{
    struct apply *apply = queue->apply;
    struct search search = {queue, share};
    if (!share->waiter.lease) return false;
    if (share->waiter.suspect) inspect_task(apply, share->waiter.suspect, &search);
    if (share->has_suspect) return true;
    lease_each_attachment(apply, share->waiter.lease, QUEUE_LEASE_TASKS_MAX, find_suspect, &search);
    if (share->has_suspect && !share->is_new) queue_waiter_store(queue, &share->waiter);
    return share->has_suspect;
}

static bool may_take(const struct share *share, bool suspect)
{
    return has_room(share) && !(suspect && (share->count || share->has_suspect));
}

/* To keep the order of tasks, a share that is too large for this task gets no later one either. */
static struct share *best_so_far(struct sharing *sharing, bool suspect, size_t bytes)
{
    struct share *first;
    do {
        first = NULL;
        for (size_t i = 0; i < sharing->share_count; i++) {
            struct share *share = &sharing->shares[i];
            if (share->count && share->bytes + bytes > QUEUE_RESPONSE_BYTES_MAX) share->full = true;
            if (may_take(share, suspect) && (!first || tasks_held(share) < tasks_held(first))) first = share;
        }
    } while (first && suspect && lease_has_suspect(sharing->queue, first));
    return first;
}

/* No later claim can beat one whose worker holds no task, so the later ones need not be read. */
struct share *sharing_choose(struct sharing *sharing, bool suspect, size_t bytes)
{
    for (;;) {
        struct share *first = best_so_far(sharing, suspect, bytes);
        if ((first && !tasks_held(first)) || !read_claim(sharing)) return first;
    }
}
