#include "coord/primitive/queue/rows/queue_error.h"

#include "coord/budget.h"
#include "coord/primitive/queue/rows/task_usage.h"

enum { BEGINNING_MAX = 256 };

static struct key slot_key(uint64_t id, uint64_t number)
{
    struct key key = key_numbered(KEY_TASK_ERROR, id);
    key_byte(&key, (uint8_t)(number % QUEUE_ATTEMPTS_KEPT));
    return key;
}

/* Returns an empty slice for an unused slot. The bytes are valid only until the next put or delete. */
static struct slice peek_slot(struct apply *apply, uint64_t id, uint64_t number)
{
    struct key key = slot_key(id, number);
    struct slice error;
    if (!rows_get(apply->rows, key_slice(&key), &error)) return (struct slice){0};
    budget_move(apply, error.size);
    return error;
}

static void put_slot(struct apply *apply, uint64_t id, uint64_t number, struct slice error)
{
    struct key key = slot_key(id, number);
    budget_move(apply, error.size);
    rows_put(apply->rows, key_slice(&key), error);
}

void task_set_error(struct queue *queue, struct task *task, struct slice error)
{
    task->error = error;
    task->long_error = error.size > QUEUE_SHORT_ERROR_MAX ? ++task->long_errors : 0;
    if (!task->long_error) return;
    size_t replaced = peek_slot(queue->apply, task->id, task->long_error).size;
    put_slot(queue->apply, task->id, task->long_error, error);
    task_usage_set_errors(queue, task, task->error_bytes - replaced + error.size);
    task->error.size = BEGINNING_MAX;
    while (task->error.size && (error.data[task->error.size] & 0xc0) == 0x80) task->error.size--;
}

void task_copy_errors(struct apply *apply, struct task *copy, const struct task *original)
{
    copy->error = original->error;
    copy->long_error = original->long_error;
    copy->long_errors = original->long_errors;
    for (uint64_t slot = 0; copy->long_errors && slot < QUEUE_ATTEMPTS_KEPT; slot++) {
        struct slice error = peek_slot(apply, original->id, slot);
        if (error.size) put_slot(apply, copy->id, slot, arena_copy(apply->arena, error));
        copy->error_bytes += error.size;
    }
}

void task_delete_errors(struct apply *apply, uint64_t id)
{
    for (uint64_t slot = 0; slot < QUEUE_ATTEMPTS_KEPT; slot++) {
        struct key key = slot_key(id, slot);
        if (peek_slot(apply, id, slot).size) rows_delete(apply->rows, key_slice(&key));
    }
}

/* A dead-letter copy has only the beginning if its original was deleted as surplus at the moment it died. */
static struct slice whole_error(struct apply *apply, uint64_t id, uint64_t number, struct slice beginning)
{
    if (!number) return beginning;
    struct slice error = peek_slot(apply, id, number);
    return error.size ? arena_copy(apply->arena, error) : beginning;
}

struct slice task_error(struct apply *apply, const struct task *task)
{
    return whole_error(apply, task->id, task->long_error, task->error);
}

struct slice task_attempt_error(struct apply *apply, const struct task *task, const struct attempt *attempt)
{
    return whole_error(apply, task->id, attempt->long_error, attempt->error);
}

struct list task_history(struct apply *apply, const struct task *task)
{
    if (!task->long_errors) return task->history;
    const struct attempt *stored = task->history.items;
    struct attempt *shown = arena_alloc(apply->arena, task->history.count * sizeof *shown);
    for (size_t i = 0; i < task->history.count; i++) {
        shown[i] = stored[i];
        shown[i].error = task_attempt_error(apply, task, &stored[i]);
    }
    return (struct list){shown, task->history.count};
}

uint64_t task_check_errors(struct apply *apply, const struct task *task)
{
    const struct attempt *history = task->history.items;
    uint64_t count = 0, bytes = 0;
    CHECK(task->error.size <= QUEUE_SHORT_ERROR_MAX);
    CHECK(!task->long_error || task->long_error == task->long_errors);
    for (size_t i = 0; i < task->history.count; i++)
        CHECK(!history[i].long_error || task->long_errors - history[i].long_error < QUEUE_ATTEMPTS_KEPT);
    for (uint64_t slot = 0; task->long_errors && slot < QUEUE_ATTEMPTS_KEPT; slot++) {
        size_t size = peek_slot(apply, task->id, slot).size;
        count += size > 0;
        bytes += size;
    }
    CHECK(bytes == task->error_bytes);
    return count;
}
