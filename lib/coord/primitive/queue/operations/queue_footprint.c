#include "coord/primitive/queue/operations/queue_footprint.h"

#include "base/min_max.h"
#include "coord/budget.h"
#include "coord/primitive/queue/contract/queue_claim_fields.h"
#include "coord/primitive/queue/rows/queue_row.h"

/* Returns the number of the queue's tasks. */
static uint64_t load(const struct footprint *footprint, struct slice name, struct queue *queue)
{
    uint64_t count = 0;
    if (!footprint->reading || !name.size || name.size > UINT8_MAX) return 0;
    queue_load(queue, footprint->reading, name);
    for (size_t state = 1; state <= TASK_STATES; state++) count += queue->row.counts[state];
    return count;
}

void queue_touches_tasks(struct footprint *footprint, const void *arguments)
{
    struct queue queue;
    footprint->rows +=
        BUDGET_EVENT * lesser(load(footprint, footprint_name(footprint, arguments), &queue), QUEUE_MANY_MAX);
}

/* The tasks are assumed to have the average size of their queue. */
void queue_claim_touches(struct footprint *footprint, const void *arguments)
{
    const struct claim_ask *ask = arguments;
    const struct slice *names = ask->queues.count ? ask->queues.items : &ask->queue;
    uint64_t left = ask->max, bytes = 0;
    for (size_t i = 0; left && i < larger(ask->queues.count, 1); i++) {
        struct queue queue;
        uint64_t count = load(footprint, names[i], &queue);
        if (!count) continue;
        uint64_t taken = lesser(left, queue.row.counts[TASK_READY]);
        bytes += taken * (queue.row.bytes / count);
        left -= taken;
    }
    footprint->items += ask->max - left;
    footprint->returned_bytes += lesser(bytes, QUEUE_RESPONSE_BYTES_MAX);
}

void queue_next_touches(struct footprint *footprint, const void *arguments)
{
    const struct queue_next_args *args = arguments;
    if (!args->claim) return;
    struct claim_ask ask = *args->claim;
    ask.queue = args->queue;
    queue_claim_touches(footprint, &ask);
}
