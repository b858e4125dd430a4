#include "coord/primitive/queue/rows/task_row.h"

#include "coord/budget.h"
#include "coord/codec/record_unrolled.h"

static const struct field attempt_fields[] = {
    FIELD(1, UINT, attempt, attempt, "attempt"),
    FIELD(2, UINT, attempt, token, "token"),
    FIELD(3, UINT, attempt, since_ms, "since_ms"),
    FIELD(4, UINT, attempt, ended_ms, "ended_ms"),
    FIELD(5, CHOICE, attempt, end, "end", .choices = attempt_end_choices),
    FIELD(6, TEXT, attempt, worker, "worker"),
    FIELD(7, TEXT, attempt, error, "error"),
    FIELD(8, UINT, attempt, long_error, "long_error", .level = 7),
};
static const struct record attempt_record = RECORD("attempt_row", attempt, attempt_fields);

static const struct field task_fields[] = {
    FIELD(1, UINT, task, id, "id"),
    FIELD(2, TEXT, task, queue, "queue"),
    FIELD(3, TEXT, task, key, "key"),
    FIELD(4, TEXT, task, group, "group"),
    FIELD(5, CHOICE, task, state, "state", .choices = task_state_choices),
    FIELD(6, UINT, task, order, "order"),
    FIELD(7, UINT, task, priority, "priority"),
    FIELD(8, UINT, task, rank, "rank"),
    FIELD(9, UINT, task, stage, "stage"),
    FIELD(10, BOOL, task, holds_group, "holds_group"),
    FIELD(11, BOOL, task, holds_key, "holds_key"),
    FIELD(12, BOOL, task, owns_key, "owns_key"),
    FIELD(13, UINT, task, enqueued_ms, "enqueued_ms"),
    FIELD(14, UINT, task, since_ms, "since_ms"),
    FIELD(15, UINT, task, not_before_ms, "not_before_ms"),
    FIELD(16, UINT, task, ttl_ms, "ttl_ms"),
    FIELD(17, UINT, task, expires_ms, "expires_ms"),
    FIELD(18, UINT, task, deadline_ms, "deadline_ms"),
    FIELD(19, UINT, task, timeout_ms, "timeout_ms"),
    FIELD(20, UINT, task, timer_ms, "timer_ms"),
    FIELD(21, UINT, task, token, "token"),
    FIELD(22, UINT, task, lease, "lease"),
    FIELD(23, UINT, task, claimed_ms, "claimed_ms"),
    FIELD(24, UINT, task, cancel_ms, "cancel_ms"),
    FIELD(25, UINT, task, attempts, "attempts"),
    FIELD(26, UINT, task, failures, "failures"),
    FIELD(27, UINT, task, losses, "losses"),
    FIELD(28, UINT, task, releases, "releases"),
    FIELD(29, UINT, task, max_attempts, "max_attempts"),
    FIELD(30, UINT, task, max_losses, "max_losses"),
    FIELD(31, UINT, task, needs, "needs"),
    FIELD(32, CHOICE, task, on_dep_fail, "on_dep_fail", .choices = dep_fail_choices),
    FIELD(33, UINT, task, dependants, "dependants"),
    FIELD(34, UINT, task, parents, "parents"),
    FIELD(35, CHOICE, task, dead_reason, "dead_reason", .choices = dead_reason_choices),
    FIELD(36, TEXT, task, worker, "worker"),
    FIELD(37, JSON, task, progress, "progress"),
    FIELD(38, TEXT, task, error, "error"),
    FIELD(39, TEXT, task, cancel_reason, "cancel_reason"),
    FIELD(40, LIST, task, history, "history", .record = &attempt_record),
    FIELD(41, UINT, task, attempt_waited_ms, "attempt_waited_ms"),
    FIELD(42, CHOICE, task, dedup, "dedup", .choices = dedup_choices),
    FIELD(43, UINT, task, cancel_asked_ms, "cancel_asked_ms"),
    FIELD(44, UINT, task, request, "request", .level = 2),
    FIELD(45, BOOL, task, by_wall_time, "by_daytime", .level = 3),
    FIELD(46, UINT, task, day_timer_ms, "day_timer_ms", .level = 3),
    FIELD(47, UINT, task, doubts, "doubts", .level = 3),
    FIELD(48, UINT, task, lost_ms, "lost_ms", .level = 3),
    FIELD(49, UINT, task, copy, "copy", .level = 5),
    FIELD(50, UINT, task, original, "original", .level = 5),
    FIELD(51, BOOL, task, copy_completed, "copy_completed", .level = 5),
    FIELD(52, BOOL, task, is_plain, "is_plain", .level = 5),
    FIELD(53, JSON, task, plain_payload, "plain_payload", .level = 5),
    FIELD(54, BOOL, task, letter_due, "letter_due", .level = 6),
    FIELD(55, UINT, task, long_error, "long_error", .level = 7),
    FIELD(56, UINT, task, long_errors, "long_errors", .level = 7),
    FIELD(57, UINT, task, error_bytes, "error_bytes", .level = 7),
    FIELD(58, BOOL, task, evictable, "evictable", .level = 7),
    FIELD(70, UINT, task, bytes, "bytes", .level = 6),
    FIELD(80, UINT, task, result_kind, "result_kind", .level = QUEUE_RESULTS_LEVEL),
    FIELD(90, LEASE, task, former_wait, "former_wait", .level = FORMER_LEVEL),
    FIELD(91, BOOL, task, blocks_key, "blocks_key", .level = FORMER_LEVEL),
    FIELD(100, BOOL, task, suspended, "suspended", .level = 11),
    FIELD(101, UINT, task, awaited, "awaited", .level = 11),
    FIELD(102, UINT, task, key_order, "key_order", .level = 11),
    FIELD(103, UINT, task, redriven_after, "redriven_after", .level = 11),
    FIELD(104, LEASES, task, cancelled, "cancelled", .level = 11),
    FIELD(105, TEXT, task, schedule, "schedule", .level = 11),
    FIELD(106, UINT, task, slot, "slot", .level = 11),
    FIELD(107, BOOL, task, is_spared, "is_spared", .level = 11),
};
static const struct record task_record = RECORD("task_row", task, task_fields);

uint64_t task_last_id(struct apply *apply)
{
    struct key key = key_of(KEY_TASK_ID);
    return rows_number(apply->rows, key_slice(&key));
}

void task_set_last_id(struct apply *apply, uint64_t id)
{
    struct key key = key_of(KEY_TASK_ID);
    rows_set_number(apply->rows, key_slice(&key), id);
}

uint64_t task_new_id(struct apply *apply)
{
    uint64_t id = task_last_id(apply) + 1;
    task_set_last_id(apply, id);
    return id;
}

void task_skip_ids(struct apply *apply, uint64_t gap)
{
    enum { TASKS_PER_ENTRY = 16 }; /* An upper bound on the average. */
    uint64_t last = task_last_id(apply), next = apply->index * TASKS_PER_ENTRY;
    task_set_last_id(apply, next > last ? next : last + gap * TASKS_PER_ENTRY);
}

bool task_get(struct apply *apply, uint64_t id, struct task *task)
{
    struct key key;
    struct slice value;
    if (!id || !rows_get(apply->rows, task_row_key(&key, KEY_TASK, id), &value)) return false;
    if (value.size >= MOVED_ROW_MIN) budget_move(apply, value.size);
    return record_decode_unrolled(&task_record, task, arena_copy(apply->arena, value), apply->arena) ||
           row_get(apply, key_slice(&key), &task_record, task); /* It reports the damage. */
}

void task_put(struct apply *apply, const struct task *task)
{
    struct key key;
    uint8_t memory[512];
    struct buffer value = BUFFER_ON(memory);
    record_encode_unrolled(&task_record, task, apply->level, &value);
    if (value.size >= MOVED_ROW_MIN) budget_move(apply, value.size);
    rows_put(apply->rows, task_row_key(&key, KEY_TASK, task->id), buffer_slice(&value));
    buffer_free(&value);
}

void task_delete(struct apply *apply, const struct task *task)
{
    struct key key;
    CHECK(rows_delete(apply->rows, task_row_key(&key, KEY_TASK, task->id)));
}

bool task_claim_is_provisional(struct apply *apply, const struct task *task)
{
    struct key key = key_numbered(KEY_OFFER, task->request);
    return task->request && rows_has(apply->rows, key_slice(&key));
}
