#include "coord/primitive/queue/rows/queue_worker.h"

#include "base/min_max.h"
#include "coord/level.h"

enum { WORKER_PAUSE_MS = 10000 }; /* How long a live worker may take to send its next claim. */

static struct key worker_name(struct slice queue, struct slice worker)
{
    struct key name;
    name.size = 0;
    key_name(&name, queue);
    key_bytes(&name, worker);
    return name;
}

static struct key worker_key(const struct key *name)
{
    return key_with(KEY_WORKER, key_slice(name));
}

static const struct field row_fields[] = {
    FIELD(1, UINT, worker_row, claimed, "claimed"),
    FIELD(2, UINT, worker_row, attempts, "attempts"),
    FIELD(3, UINT, worker_row, done, "done"),
    FIELD(4, UINT, worker_row, failed, "failed"),
    FIELD(5, UINT, worker_row, lost, "lost"),
    FIELD(6, UINT, worker_row, released, "released"),
    FIELD(7, UINT, worker_row, run_ms, "run_ms"),
    FIELD(8, UINT, worker_row, last_ms, "last_ms"),
    FIELD(9, UINT, worker_row, lately.finished_ms, "finished_ms", .level = 3),
    FIELD(10, UINT, worker_row, lately.lost, "lost_lately", .level = 3),
    FIELD(11, UINT, worker_row, empty_ms, "empty_ms", .level = 10),
    FIELD(12, UINT, worker_row, idle_ms, "idle_ms", .level = 10),
};
const struct record worker_row_record = RECORD("worker_row", worker_row, row_fields);

static bool is_idle(struct apply *apply, struct slice name)
{
    struct key key = key_of(KEY_WORKER);
    struct worker_row row;
    key_bytes(&key, name);
    return row_get(apply, key_slice(&key), &worker_row_record, &row) && !row.claimed;
}

const struct object_kind queue_workers_kept = {KEY_WORKER, KEY_WORKER_KEPT, QUEUE_WORKERS_MAX, is_idle};

void worker_load(struct apply *apply, struct slice queue, struct slice worker, struct worker_row *row)
{
    struct key name = worker_name(queue, worker), key = worker_key(&name);
    *row = (struct worker_row){0};
    if (worker.size) row_get(apply, key_slice(&key), &worker_row_record, row);
}

void worker_save(struct apply *apply, struct slice queue, struct slice worker, const struct worker_row *row)
{
    struct key name = worker_name(queue, worker), key = worker_key(&name);
    if (!worker.size) return;
    if (row_put(apply, key_slice(&key), &worker_row_record, row))
        object_keep(apply, &queue_workers_kept, key_slice(&name));
    else if (!row->claimed)
        object_forget_surplus(apply, &queue_workers_kept);
}

void queue_worker_get(struct queue *queue, struct slice worker, struct worker_row *row)
{
    if (slice_equal(worker, queue->worker.name))
        *row = queue->worker.row;
    else
        worker_load(queue->apply, queue->name, worker, row);
}

/* A write is postponed only if the worker holds tasks both in its stored row and in the new one. Such a
 * worker is never evicted, so the eviction of idle workers does not depend on when the row is written. */
void queue_worker_put(struct queue *queue, struct slice worker, const struct worker_row *row)
{
    if (!worker.size) return;
    bool same = slice_equal(worker, queue->worker.name), postpone = same && row->claimed;
    if (!same) queue_worker_flush(queue);
    if (!postpone) worker_save(queue->apply, queue->name, worker, row);
    queue->worker = row->claimed ? (struct recent_worker){worker, *row, postpone} : (struct recent_worker){0};
}

void queue_worker_flush(struct queue *queue)
{
    if (queue->worker.unsaved) worker_save(queue->apply, queue->name, queue->worker.name, &queue->worker.row);
    queue->worker = (struct recent_worker){0};
}

uint64_t worker_seen_ms(const struct worker_row *row)
{
    return larger(row->last_ms, row->empty_ms);
}

/* An attempt that was lost or released does not show that its worker is alive. */
uint64_t worker_idle_since(const struct worker_row *row, uint64_t at_ms)
{
    if (worker_seen_ms(row) + WORKER_PAUSE_MS <= at_ms) return 0;
    if (row->empty_ms >= row->last_ms) return row->idle_ms;
    return row->lately.finished_ms == row->last_ms ? row->last_ms : 0;
}

uint64_t worker_waiting_since(const struct worker_row *row, uint64_t claim_ms)
{
    uint64_t idle_ms = worker_idle_since(row, claim_ms);
    return idle_ms ? idle_ms : larger(claim_ms, row->last_ms);
}

/* This creates no row, so idle claims cannot evict the statistics of other workers. It skips a worker that
 * holds tasks, whose row a loaded queue may have cached (queue_worker_put). */
void worker_note_empty_claim(struct apply *apply, struct list queues, const struct queue_waiter *waiter,
                             bool connected)
{
    if (!waiter->worker.size || !rule_holds(apply, RULE_WORKER_STATES)) return;
    for (size_t i = 0; i < queues.count; i++) {
        struct key name = worker_name(((const struct slice *)queues.items)[i], waiter->worker);
        struct key key = worker_key(&name);
        struct worker_row row;
        if (!row_get(apply, key_slice(&key), &worker_row_record, &row) || row.claimed) continue;
        row.idle_ms = connected ? worker_waiting_since(&row, waiter->since_ms) : 0;
        row.empty_ms = apply->time_ms;
        row_put(apply, key_slice(&key), &worker_row_record, &row);
    }
}
