/* The rows of queues and tasks. */
#include "base/check.h"
#include "coord/access/access.h"
#include "coord/budget.h"
#include "coord/codec/record_unrolled.h"
#include "coord/primitive/queue/queue_claim_any.h"
#include "coord/primitive/queue/task_usage.h"
#include "coord/primitive/queue/queue_turns.h"

enum { MINUTES_KEPT = 16, MINUTE_MS = 60000 };

const char *const task_state_choices[] = {"scheduled", "blocked",   "ready",   "claimed", "done",
                                          "dead",      "cancelled", "expired", NULL};
const char *const dead_reason_choices[] = {"failures",   "losses",   "permanent", "deadline",
                                           "dependency", "operator", NULL};
const char *const dedup_choices[] = {"live", "waiting", "off", NULL};
const char *const duplicate_choices[] = {"existing", "reject", "replace", NULL};
const char *const dep_fail_choices[] = {"cancel", "run", "hold", NULL};
const char *const group_on_fail_choices[] = {"block", "skip", NULL};
const char *const attempt_end_choices[] = {"done",     "failed",    "lost",     "timeout",
                                           "released", "cancelled", "deadline", NULL};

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
};
static const struct record task_record = RECORD("task_row", task, task_fields);

static const struct field body_fields[] = {
    FIELD(1, JSON, task_body, content.payload, "payload"),
    FIELD(2, LEASES, task_body, after, "after"),
    FIELD(3, TEXT, task_body, origin, "origin"),
    FIELD(4, BOOL, task_body, is_letter, "is_letter"),
    FIELD(5, JSON, task_body, content.headers, "headers", .level = 6),
    TASK_CONTENT_FIELDS(task_body, content) /* 50 to 59 */
};
const struct record task_body_record = RECORD("task_body_row", task_body, body_fields);

/* --- keys --- */

static struct slice numbered(struct key *key, enum key_kind kind, uint64_t number)
{
    key->size = 0;
    key_byte(key, (uint8_t)kind);
    key_number(key, number);
    return key_slice(key);
}

struct slice task_state_key(struct key *key, const struct task *task)
{
    key->size = 0;
    key_byte(key, KEY_TASK_STATE);
    key_name(key, task->queue);
    key_byte(key, (uint8_t)task->state);
    key_number(key, task->order);
    key_number(key, task->id);
    return key_slice(key);
}

struct slice task_ready_key(struct key *key, const struct task *task)
{
    key->size = 0;
    key_byte(key, KEY_READY);
    key_name(key, task->queue);
    key_number(key, task->rank);
    key_number(key, task->id);
    return key_slice(key);
}

bool queue_next_id(struct apply *apply, struct key *from, size_t head, uint64_t *id)
{
    struct slice key, value;
    if (from->bytes[0] == KEY_TASK_STATE || from->bytes[0] == KEY_READY)
        return task_index_next(apply->rows, from, head, id);
    if (!rows_next(apply->rows, from, head, &key, &value)) return false;
    CHECK(key.size > sizeof *id);
    struct slice last = slice_skip(key, key.size - sizeof *id);
    CHECK(take_u64be(&last, id));
    return true;
}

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
           !row->rate_timer_ms && !queue_count(row) && !queue_waiting(queue);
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
    CHECK(queue->exists && !queue_live(&queue->row) && !queue->row.waiters);
    queue_set_timer(queue, WORK_SWEEP, 0);
    queue_set_timer(queue, WORK_RATE, 0);
    queue->row = (struct queue_row){.had_claim_any = queue_waiting(queue) > 0};
    task_usage_save(queue);
    row_put(queue->apply, key_slice(&key), &queue_record, &queue->row);
    queue->exists = queue->changed = false;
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

/* --- tasks --- */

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
    if (!id || !rows_get(apply->rows, numbered(&key, KEY_TASK, id), &value)) return false;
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
    rows_put(apply->rows, numbered(&key, KEY_TASK, task->id), buffer_slice(&value));
    buffer_free(&value);
}

void task_body(struct apply *apply, const struct task *task, struct task_body *body)
{
    struct key key;
    if (task->is_plain)
        *body = (struct task_body){.content.payload = task->plain_payload};
    else
        CHECK(row_get(apply, numbered(&key, KEY_TASK_BODY, task->id), &task_body_record, body));
}

/* A task that has a row for its body keeps that row. */
void task_put_body(struct apply *apply, struct task *task, const struct task_body *body)
{
    struct key key;
    const struct slice payload = body->content.payload;
    if (payload.size > QUEUE_PLAIN_PAYLOAD_MAX || task_content_size(&body->content) > payload.size ||
        body->after.count || body->origin.size || body->is_letter)
        task->is_plain = false;
    task->plain_payload = task->is_plain ? payload : slice_of(NULL, 0);
    if (!task->is_plain) row_put(apply, numbered(&key, KEY_TASK_BODY, task->id), &task_body_record, body);
}

struct slice task_result(struct apply *apply, uint64_t id)
{
    struct key key;
    struct slice value;
    return rows_get(apply->rows, numbered(&key, KEY_TASK_RESULT, id), &value)
               ? arena_copy(apply->arena, value)
               : slice_of(NULL, 0);
}

void task_put_result(struct apply *apply, uint64_t id, struct slice result)
{
    struct key key;
    if (result.size) rows_put(apply->rows, numbered(&key, KEY_TASK_RESULT, id), result);
}

void task_delete(struct apply *apply, const struct task *task)
{
    struct key key;
    CHECK(rows_delete(apply->rows, numbered(&key, KEY_TASK, task->id)));
    task_delete_contents(apply, task);
}

struct slice task_tag(struct apply *apply, uint64_t id)
{
    struct key what;
    what.size = 0;
    key_number(&what, id);
    return arena_copy(apply->arena, key_slice(&what));
}

/* Not by printf: an entry of many tasks has thousands of them. */
__attribute__((always_inline)) static inline struct slice
text_of(struct apply *apply, struct slice before, struct slice queue, struct slice between, uint64_t id)
{
    char digits[20];
    size_t at = sizeof digits;
    do digits[--at] = (char)('0' + id % 10);
    while (id /= 10);
    struct slice parts[] = {before, queue, between, slice_of(digits + at, sizeof digits - at)};
    size_t size = before.size + queue.size + between.size + parts[3].size;
    uint8_t *text = arena_alloc(apply->arena, size), *end = text;
#pragma GCC unroll 4
    for (size_t i = 0; i < 4; end += parts[i++].size)
        if (parts[i].size) memcpy(end, parts[i].data, parts[i].size);
    return slice_of(text, size);
}

struct slice task_id_text(struct apply *apply, uint64_t id)
{
    return text_of(apply, SLICE(""), SLICE(""), SLICE(""), id);
}

uint64_t task_id_of(struct slice text)
{
    if (!text.size || text.data[0] == '0') return 0;
    uint64_t id = slice_take_number(&text, 16);
    return text.size ? 0 : id;
}

struct slice task_path(struct apply *apply, const struct task *task)
{
    return text_of(apply, SLICE("/queues/"), task->queue, SLICE("/tasks/"), task->id);
}
