#include "coord/primitive/queue/operations/queue_search.h"

#include "coord/budget.h"
#include "coord/primitive/queue/contract/task_view_fields.h"
#include "coord/primitive/queue/rows/queue_index.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/task_body.h"
#include "coord/primitive/queue/rows/task_row.h"

#include <stdlib.h>

/* Returns an ID that separates the tasks that were enqueued before the time from the others, which begin with it. */
static uint64_t first_enqueued_from(struct apply *apply, uint64_t time_ms)
{
    uint64_t ahead_ms = wall_time_ahead_ms(apply->rows), low = 1, high = task_last_id(apply) + 1, id;
    for (uint64_t middle = low; low < high; middle = low + (high - low) / 2) {
        struct key from = key_numbered(KEY_TASK, middle);
        struct task task;
        if (queue_next_id(apply, &from, 1, &id) && task_get(apply, id, &task) &&
            task.enqueued_ms + ahead_ms < time_ms)
            low = id + 1;
        else
            high = middle;
    }
    return low;
}

struct id_range task_ids_enqueued(struct apply *apply, uint64_t after_ms, uint64_t before_ms)
{
    return (struct id_range){after_ms ? first_enqueued_from(apply, after_ms) : 1,
                             before_ms ? first_enqueued_from(apply, before_ms) - 1 : UINT64_MAX};
}

/* A zero byte ends each part, so that no match spans two of them. */
static void add_lowercase(struct buffer *out, struct slice text)
{
    uint8_t *to = buffer_reserve(out, text.size + 1);
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = text.data[i];
        to[i] = byte >= 'A' && byte <= 'Z' ? (uint8_t)(byte - 'A' + 'a') : byte;
    }
    to[text.size] = 0;
    out->size += text.size + 1;
}

bool task_contains(struct apply *apply, const struct task *task, struct slice text)
{
    enum { SEARCH_COST = 2 }; /* Each byte is converted and then searched. */
    uint8_t memory[2048];
    struct buffer all = BUFFER_ON(memory);
    struct task_body body;
    task_body_peek(apply, task, &body);
    const struct slice parts[] = {text,      task->error, task->worker,
                                  task->key, task->group, body.content.payload};
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) add_lowercase(&all, parts[i]);
    budget_move(apply, SEARCH_COST * all.size);
    bool found = memmem(all.data + text.size, all.size - text.size, all.data, text.size);
    buffer_free(&all);
    return found;
}

/* The groups are sorted by error while they are being counted. */
bool error_groups_add(struct apply *apply, struct list *groups, size_t limit, const struct task *task)
{
    if (!task->error.size) return false;
    if (!groups->items) groups->items = arena_alloc(apply->arena, limit * sizeof(struct error_group));
    struct error_group *items = groups->items;
    size_t low = 0;
    for (size_t high = groups->count; low < high;) {
        size_t middle = (low + high) / 2;
        if (slice_compare(items[middle].error, task->error) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == groups->count || !slice_equal(items[low].error, task->error)) {
        CHECK(groups->count < limit);
        memmove(items + low + 1, items + low, (groups->count++ - low) * sizeof *items);
        items[low] = (struct error_group){task->error, task_id_text(apply, task->id), 0};
    }
    return ++items[low].count == 1;
}

static int compare_groups(const void *left, const void *right)
{
    const struct error_group *a = left, *b = right;
    if (a->count != b->count) return a->count > b->count ? -1 : 1;
    return slice_compare(a->error, b->error);
}

void error_groups_rank(struct list groups)
{
    if (groups.count) qsort(groups.items, groups.count, sizeof(struct error_group), compare_groups);
}
