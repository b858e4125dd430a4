/* The large rows of a task, which are its body and its result: inspecting them without a copy, and deleting
 * them within the entry's budget (coord/budget.h). */
#include "base/check.h"
#include "coord/budget.h"
#include "coord/primitive/queue/queue_error.h"
#include "coord/background/work_turns.h"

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
