/* The behavior of queues at old cluster feature levels. See README.md before you change anything. */
#include "coord/legacy/legacy.h"

#include "coord/primitive/queue/contract/queue_view_fields.h"
#include "coord/primitive/queue/rows/queue_row.h"

static void add_minute(struct queue_window *sum, const struct queue_minute *minute, uint64_t thousandths)
{
    sum->enqueued += minute->enqueued * thousandths / 1000;
    sum->claimed += minute->claimed * thousandths / 1000;
    sum->done += minute->done * thousandths / 1000;
    sum->failed += minute->failed * thousandths / 1000;
    sum->lost += minute->lost * thousandths / 1000;
    sum->wait_ms += minute->wait_ms * thousandths / 1000;
    sum->run_ms += minute->run_ms * thousandths / 1000;
    if (sum->wait_max_ms < minute->wait_max_ms) sum->wait_max_ms = minute->wait_max_ms;
    if (sum->run_max_ms < minute->run_max_ms) sum->run_max_ms = minute->run_max_ms;
}

const struct queue_window *queue_window_below_2(struct queue *queue, uint64_t minutes)
{
    enum { MINUTE_MS = 60000 };
    struct apply *apply = queue->apply;
    struct queue_window *sum = arena_alloc(apply->arena, sizeof *sum);
    uint64_t now = apply->time_ms / MINUTE_MS + 1, left_ms = MINUTE_MS - apply->time_ms % MINUTE_MS;
    for (uint64_t back = 0; back <= minutes && back < now; back++) {
        struct queue_minute minute;
        if (queue_minute_get(apply, queue->name, now - back, &minute))
            add_minute(sum, &minute, back == minutes ? left_ms * 1000 / MINUTE_MS : 1000);
    }
    if (sum->claimed) sum->wait_ms /= sum->claimed;
    if (sum->done) sum->run_ms /= sum->done;
    return sum;
}
