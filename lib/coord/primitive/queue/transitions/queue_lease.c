#include "coord/primitive/queue/transitions/queue_lease.h"

#include "coord/primitive/queue/contract/queue_claim_fields.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_waiter_row.h"
#include "coord/primitive/queue/transitions/queue_dispatch.h"
#include "coord/primitive/queue/transitions/task_retry.h"

/* If the attachment is a claim that waits in another queue, that queue dispatches again in a later entry. */
static void wake_claim(struct apply *apply, uint8_t primitive, struct slice what, void *context)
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

/* The attachments of a lease are visited at most twice in a row. The first visit omits the queue that causes it, and a
 * visit for a second queue covers that one. */
void queue_suspect_ends(struct queue *queue, const struct task *task)
{
    struct apply *apply = queue->apply;
    bool visited = apply->queue.checked_lease == task->lease;
    if (visited && (!apply->queue.checked_queue.size || slice_equal(apply->queue.checked_queue, queue->name)))
        return;
    if (!task_is_suspect(queue, task)) return;
    apply->queue.checked_lease = task->lease;
    apply->queue.checked_queue = visited ? (struct slice){0} : queue->name;
    lease_each_attachment(apply, task->lease, LEASE_HOLDS_MAX, wake_claim, queue);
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
