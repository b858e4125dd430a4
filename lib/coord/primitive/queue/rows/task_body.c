#include "coord/primitive/queue/rows/task_body.h"

#include "coord/background/work_turns.h"
#include "coord/budget.h"
#include "coord/primitive/queue/rows/queue_error.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/task_row.h"

static const struct field source_fields[] = {
    FIELD(1, UINT, letter_source, deadline_ms, "deadline_ms"),
    FIELD(2, CHOICE, letter_source, dedup, "dedup", .choices = dedup_choices),
    FIELD(3, BOOL, letter_source, had_parents, "had_parents"),
    FIELD(4, TEXT, letter_source, schedule, "schedule"),
};
static const struct record source_record = RECORD("letter_source_row", letter_source, source_fields);

static const struct field body_fields[] = {
    FIELD(1, JSON, task_body, content.payload, "payload"),
    FIELD(2, LEASES, task_body, after, "after"),
    FIELD(3, TEXT, task_body, origin, "origin"),
    FIELD(4, BOOL, task_body, is_letter, "is_letter"),
    FIELD(5, JSON, task_body, content.headers, "headers", .level = 6),
    FIELD(10, RECORD, task_body, source, "source", .record = &source_record, .level = 11),
    FIELD(11, UINT, task_body, nominal_ms, "nominal_ms", .level = 11),
    TASK_CONTENT_FIELDS(task_body, content) /* 50 to 59 */
};
const struct record task_body_record = RECORD("task_body_row", task_body, body_fields);

void task_body(struct apply *apply, const struct task *task, struct task_body *body)
{
    struct key key;
    if (task->is_plain)
        *body = (struct task_body){.content.payload = task->plain_payload};
    else
        CHECK(row_get(apply, task_row_key(&key, KEY_TASK_BODY, task->id), &task_body_record, body));
}

/* A task that has a row for its body keeps that row. */
void task_put_body(struct apply *apply, struct task *task, const struct task_body *body)
{
    struct key key;
    const struct slice payload = body->content.payload;
    if (payload.size > QUEUE_PLAIN_PAYLOAD_MAX || task_content_size(&body->content) > payload.size ||
        body->after.count || body->origin.size || body->is_letter || body->nominal_ms)
        task->is_plain = false;
    task->plain_payload = task->is_plain ? payload : slice_of(NULL, 0);
    if (!task->is_plain) row_put(apply, task_row_key(&key, KEY_TASK_BODY, task->id), &task_body_record, body);
}

struct slice task_result(struct apply *apply, uint64_t id)
{
    struct key key;
    struct slice value;
    return rows_get(apply->rows, task_row_key(&key, KEY_TASK_RESULT, id), &value)
               ? arena_copy(apply->arena, value)
               : slice_of(NULL, 0);
}

void task_put_result(struct apply *apply, uint64_t id, struct slice result)
{
    struct key key;
    rows_put(apply->rows, task_row_key(&key, KEY_TASK_RESULT, id), result);
}

enum { CHECKSUM_SPEEDUP = 4 /* Verifying a row costs about a quarter as much as copying it. */ };

void task_body_peek(struct apply *apply, const struct task *task, struct task_body *body)
{
    struct slice row;
    if (task->is_plain) {
        task_body(apply, task, body);
        return;
    }
    struct key key = key_numbered(KEY_TASK_BODY, task->id);
    CHECK(rows_get(apply->rows, key_slice(&key), &row));
    if (!record_decode(&task_body_record, body, row, apply->arena))
        fatal(
            "the state is damaged: the body of a task cannot be decoded; restore this node from the others");
    body->origin = arena_copy(apply->arena, body->origin);
    budget_move(apply,
                task_content_size(&body->content) / CHECKSUM_SPEEDUP + body->after.count * sizeof(uint64_t));
}

struct slice task_schedule_of(struct apply *apply, const struct task *task)
{
    struct task_body body;
    task_body_peek(apply, task, &body);
    return body.origin.size && !body.is_letter ? slice_skip(body.origin, 1) : (struct slice){0};
}

static void delete_row(struct apply *apply, enum key_kind kind, uint64_t id)
{
    struct key key = key_numbered(kind, id);
    struct slice row;
    if (!rows_get(apply->rows, key_slice(&key), &row)) return;
    if (row.size >= MOVED_ROW_MIN) budget_move(apply, row.size);
    rows_delete(apply->rows, key_slice(&key));
}

/* Task IDs are never reused, so nothing reads the rows that a deleted task leaves behind. */
void task_delete_contents(struct apply *apply, const struct task *task)
{
    bool has_body = !task->is_plain, may_have_result = task->state == TASK_DONE;
    if ((has_body || may_have_result || task->long_errors) && budget_moved_over(apply, MOVED_DEFER)) {
        work_defer_for(apply, QUEUE_CODE, task->queue,
                       queue_work_tag(apply, WORK_CONTENTS, task_tag(apply, task->id)));
        return;
    }
    if (has_body) delete_row(apply, KEY_TASK_BODY, task->id);
    if (may_have_result) delete_row(apply, KEY_TASK_RESULT, task->id);
    if (task->long_errors) task_delete_errors(apply, task->id);
}

void task_contents_deferred(struct apply *apply, struct slice rest)
{
    uint64_t id;
    CHECK(take_u64be(&rest, &id));
    delete_row(apply, KEY_TASK_BODY, id);
    delete_row(apply, KEY_TASK_RESULT, id);
    task_delete_errors(apply, id);
}

uint64_t task_contents_left(struct rows *rows, enum key_kind kind)
{
    const uint8_t head[] = {QUEUE_CODE, WORK_CONTENTS};
    struct key from = key_of(KEY_DEFERRED);
    struct slice key, value;
    uint64_t count = 0;
    while (rows_next(rows, &from, 1, &key, &value)) {
        if (!slice_starts_with(value, slice_of(head, sizeof head))) continue;
        struct key row = key_with(kind, slice_skip(value, sizeof head));
        count += rows_count(rows, row);
    }
    return count;
}
