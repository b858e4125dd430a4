#include "coord/primitive/queue/rows/queue_row.h"

#include "coord/access/access.h"
#include "coord/primitive/queue/contract/queue_settings.h"
#include "coord/primitive/queue/rows/queue_claim_any_row.h"
#include "coord/primitive/queue/rows/queue_index.h"
#include "coord/primitive/queue/rows/queue_timers.h"
#include "coord/primitive/queue/rows/queue_turns.h"
#include "coord/primitive/queue/rows/queue_worker.h"
#include "coord/primitive/queue/rows/task_group.h"
#include "coord/primitive/queue/rows/task_usage.h"

enum { MINUTES_KEPT = 16, MINUTE_MS = 60000 };

static const struct field queue_fields[] = {
    FIELD(1, RECORD, queue_row, config, "config", .record = &queue_config_record),
    FIELD(2, BOOL, queue_row, paused, "paused"),
    FIELD(3, BOOL, queue_row, draining, "draining"),
    FIELD(4, BOOL, queue_row, deferred, "deferred"),
    FIELD(5, UINT, queue_row, counts[TASK_SCHEDULED], "scheduled"),
    FIELD(6, UINT, queue_row, counts[TASK_BLOCKED], "blocked"),
    FIELD(7, UINT, queue_row, counts[TASK_READY], "ready"),
    FIELD(8, UINT, queue_row, counts[TASK_CLAIMED], "claimed"),
    FIELD(9, UINT, queue_row, counts[TASK_DONE], "done"),
    FIELD(10, UINT, queue_row, counts[TASK_DEAD], "dead"),
    FIELD(11, UINT, queue_row, counts[TASK_CANCELLED], "cancelled"),
    FIELD(12, UINT, queue_row, counts[TASK_EXPIRED], "expired"),
    FIELD(13, UINT, queue_row, waiters, "waiters"),
    FIELD(14, UINT, queue_row, created_ms, "created_ms"),
    FIELD(15, UINT, queue_row, revision, "revision"),
    FIELD(16, UINT, queue_row, rate_us, "rate_us"),
    FIELD(17, UINT, queue_row, rate_timer_ms, "rate_timer_ms"),
    FIELD(18, UINT, queue_row, sweep_timer_ms, "sweep_timer_ms"),
    FIELD(19, UINT, queue_row, deduplicated, "deduplicated"),
    FIELD(20, UINT, queue_row, enqueued, "enqueued"),
    FIELD(21, UINT, queue_row, claimed, "claimed"),
    FIELD(22, UINT, queue_row, done, "done"),
    FIELD(23, UINT, queue_row, failed, "failed"),
    FIELD(24, UINT, queue_row, lost, "lost"),
    FIELD(25, UINT, queue_row, released, "released"),
    FIELD(26, UINT, queue_row, dead, "dead"),
    FIELD(27, UINT, queue_row, lately.finished_ms, "finished_ms", .level = 3),
    FIELD(28, UINT, queue_row, lately.lost, "lost_lately", .level = 3),
    FIELD(30, UINT, queue_row, renews, "renews", .level = 3),
    FIELD(31, LEASES, queue_row, turns, "turns", .level = 3),
    FIELD(32, UINT, queue_row, passed.rank, "passed_rank", .level = 4),
    FIELD(33, UINT, queue_row, passed.id, "passed_id", .level = 4),
    FIELD(34, UINT, queue_row, first.rank, "first_rank", .level = 4),
    FIELD(35, UINT, queue_row, first.id, "first_id", .level = 4),
    FIELD(36, UINT, queue_row, last.rank, "last_rank", .level = 4),
    FIELD(37, UINT, queue_row, last.id, "last_id", .level = 4),
    FIELD(50, RECORD, queue_row, dead_letter_by, "dead_letter_by", .record = &caller_record, .level = 5),
    FIELD(51, BOOL, queue_row, has_copies, "has_copies", .level = 5),
    FIELD(52, BOOL, queue_row, deleting, "deleting", .level = 8),
    FIELD(60, UINT, queue_row, set_revision, "set_revision", .level = 3),
    FIELD(70, UINT, queue_row, bytes, "bytes", .level = 6),
    FIELD(71, BOOL, queue_row, had_claim_any, "had_claim_any", .level = 7),
    FIELD(72, UINT, queue_row, served_any, "served_any", .level = 7),
    FIELD(73, BOOL, queue_row, default_retain_max, "default_retain_max", .level = 7),
    FIELD(74, UINT, queue_row, evictable, "evictable", .level = 7),
    FIELD(75, UINT, queue_row, last_turn, "last_turn", .level = 7),
    FIELD(76, BOOL, queue_row, retains_done, "retains_done", .level = 8),
    FIELD(77, BOOL, queue_row, retains_cancelled, "retains_cancelled", .level = 8),
    FIELD(78, BOOL, queue_row, oldest_by_default, "oldest_by_default", .level = 8),
    FIELD(80, BOOL, queue_row, retains_dead, "retains_dead", .level = QUEUE_RESULTS_LEVEL),
    FIELD(81, UINT, queue_row, result_bytes, "result_bytes", .level = QUEUE_RESULTS_LEVEL),
    FIELD(82, UINT, queue_row, results.order, "results_order", .level = QUEUE_RESULTS_LEVEL),
    FIELD(83, UINT, queue_row, results.id, "results_id", .level = QUEUE_RESULTS_LEVEL),
    FIELD(84, UINT, queue_row, results.count, "results_count", .level = QUEUE_RESULTS_LEVEL),
    FIELD(90, UINT, queue_row, formers, "formers", .level = FORMER_LEVEL),
    FIELD(110, UINT, queue_row, set_groups, "set_groups", .level = QUEUE_GROUPS_LEVEL),
    FIELD(111, UINT, queue_row, paused_groups, "paused_groups", .level = QUEUE_GROUPS_LEVEL),
    FIELD(112, UINT, queue_row, paused_ready, "paused_ready", .level = QUEUE_GROUPS_LEVEL),
    FIELD(113, UINT, queue_row, group_deleted, "group_deleted", .level = QUEUE_GROUPS_LEVEL),
};
static const struct record queue_record = RECORD("queue_row", queue_row, queue_fields);

static const struct field minute_fields[] = {
    FIELD(1, UINT, queue_minute, minute, "minute"),
    FIELD(2, UINT, queue_minute, enqueued, "enqueued"),
    FIELD(3, UINT, queue_minute, claimed, "claimed"),
    FIELD(4, UINT, queue_minute, done, "done"),
    FIELD(5, UINT, queue_minute, failed, "failed"),
    FIELD(6, UINT, queue_minute, lost, "lost"),
    FIELD(7, UINT, queue_minute, wait_ms, "wait_ms"),
    FIELD(8, UINT, queue_minute, run_ms, "run_ms"),
    FIELD(9, UINT, queue_minute, wait_max_ms, "wait_max_ms"),
    FIELD(10, UINT, queue_minute, run_max_ms, "run_max_ms"),
};
static const struct record minute_record = RECORD("queue_minute", queue_minute, minute_fields);

/* --- queues --- */

uint64_t queue_live(const struct queue_row *row)
{
    return row->counts[TASK_SCHEDULED] + row->counts[TASK_BLOCKED] + row->counts[TASK_READY] +
           row->counts[TASK_CLAIMED];
}

uint64_t queue_count(const struct queue_row *row)
{
    uint64_t count = 0;
    for (size_t state = 1; state <= TASK_STATES; state++) count += row->counts[state];
    return count;
}

uint64_t queue_waiting(const struct queue *queue)
{
    return queue->row.waiters + (queue->row.had_claim_any ? claim_any_count(queue->apply, queue->name) : 0);
}

static bool idle(const struct queue *queue)
{
    const struct queue_row *row = &queue->row;
    return !row->config && !row->paused && !row->draining && !row->deferred && !row->sweep_timer_ms &&
           !row->rate_timer_ms && !row->formers && !row->set_groups && !queue_count(row) &&
           !queue_waiting(queue);
}

static bool is_idle(struct apply *apply, struct slice name)
{
    struct queue queue;
    queue_load(&queue, apply, name);
    CHECK(queue.kept);
    return idle(&queue);
}

static const struct object_kind kept = {KEY_QUEUE, KEY_QUEUE_KEPT, QUEUE_KEPT_MAX, is_idle};

void queue_load(struct queue *queue, struct apply *apply, struct slice name)
{
    *queue = (struct queue){.apply = apply, .name = name};
    struct key key = key_with(KEY_QUEUE, name);
    queue->kept = row_get(apply, key_slice(&key), &queue_record, &queue->row);
    queue->exists = queue->row.created_ms > 0;
    task_usage_mark_saved(queue);
    queue->config = queue->row.config ? *queue->row.config : queue_config_default;
    turns_load(queue);
}

void queue_save(struct queue *queue)
{
    struct apply *apply = queue->apply;
    queue_worker_flush(queue);
    task_group_flush(queue);
    if (!queue->changed) return;
    struct key key = key_with(KEY_QUEUE, queue->name), minute = key_named(KEY_QUEUE_MINUTE, queue->name);
    if (!queue->exists) {
        queue->row.created_ms = apply->time_ms;
        queue->row.set_revision = apply->index;
    }
    queue->row.revision = apply->index;
    task_usage_save(queue);
    if (queue->minute.minute) {
        key_number(&minute, queue->minute.minute);
        row_put(apply, key_slice(&minute), &minute_record, &queue->minute);
        queue_want_sweep(queue);
    }
    row_put(apply, key_slice(&key), &queue_record, &queue->row);
    if (!queue->kept)
        object_keep(apply, &kept, queue->name);
    else if (idle(queue))
        object_forget_surplus(apply, &kept);
    queue->kept = queue->exists = true;
    queue->changed = false;
    queue->minute = (struct queue_minute){0};
}

void queue_remove(struct queue *queue)
{
    struct key key = key_with(KEY_QUEUE, queue->name);
    CHECK(queue->exists && !queue_live(&queue->row) && !queue->row.waiters && !queue->row.set_groups);
    queue_set_timer(queue, WORK_SWEEP, 0);
    queue_set_timer(queue, WORK_RATE, 0);
    queue->row = (struct queue_row){.formers = queue->row.formers, .had_claim_any = queue_waiting(queue) > 0};
    task_usage_save(queue);
    row_put(queue->apply, key_slice(&key), &queue_record, &queue->row);
    queue->exists = queue->changed = false;
}

void queue_forget_former(struct queue *queue)
{
    struct key key = key_with(KEY_QUEUE, queue->name);
    CHECK(queue->row.formers);
    queue->row.formers--;
    if (queue->exists)
        queue->changed = true;
    else
        row_put(queue->apply, key_slice(&key), &queue_record, &queue->row);
}

void queue_check_kept(struct rows *rows, uint64_t count)
{
    object_check_kept(rows, &kept, count);
}

/* --- minutes --- */

bool queue_minute_get(struct apply *apply, struct slice queue, uint64_t minute, struct queue_minute *figures)
{
    struct key key = key_named(KEY_QUEUE_MINUTE, queue);
    key_number(&key, minute);
    return row_get(apply, key_slice(&key), &minute_record, figures);
}

struct queue_minute *queue_now(struct queue *queue)
{
    uint64_t minute = queue->apply->time_ms / MINUTE_MS + 1;
    queue->changed = true;
    if (!queue->minute.minute && !queue_minute_get(queue->apply, queue->name, minute, &queue->minute))
        queue->minute.minute = minute;
    return &queue->minute;
}

uint64_t queue_minutes_forget(struct queue *queue)
{
    struct apply *apply = queue->apply;
    struct key from = key_named(KEY_QUEUE_MINUTE, queue->name), key = from;
    const size_t head = from.size;
    uint64_t minute, now = apply->time_ms / MINUTE_MS + 1;
    while (queue_next_id(apply, &from, head, &minute)) {
        if (minute + MINUTES_KEPT > now) return (minute + MINUTES_KEPT - 1) * MINUTE_MS;
        key.size = head;
        key_number(&key, minute);
        rows_delete(apply->rows, key_slice(&key));
    }
    return 0;
}
