#include "coord/primitive/queue/transitions/task_show.h"

#include "coord/level.h"
#include "coord/primitive/queue/rows/queue_error.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/task_body.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/transitions/task_preview.h"

/* The bytes in a response, not counting the texts. */
enum { TASK_BYTES = 256, INPUT_BYTES = 64 };

/* Results that do not fit into the response are omitted, and the worker must read them itself. */
static struct list inputs_of(struct apply *apply, struct list after, size_t *bytes)
{
    struct task_input *inputs = arena_alloc(apply->arena, after.count * sizeof *inputs);
    const uint64_t *parents = after.items;
    bool fits = true;
    *bytes += after.count * INPUT_BYTES;
    for (size_t i = 0; i < after.count; i++) {
        inputs[i].id = task_id_text(apply, parents[i]);
        struct task parent;
        if (!task_get(apply, parents[i], &parent)) continue;
        task_preview(apply, &parent);
        inputs[i].state = parent.state;
        inputs[i].result_truncated = parent.result_kind == RESULT_TRUNCATED;
        struct slice result = {0};
        if (fits && inputs[i].state == TASK_DONE) result = task_result(apply, parents[i]);
        fits = fits && *bytes + result.size <= QUEUE_RESPONSE_BYTES_MAX;
        inputs[i].result_omitted = !fits && parent.state == TASK_DONE;
        if (inputs[i].result_omitted) inputs[i].queue = parent.queue;
        if (!fits) continue;
        inputs[i].result = result;
        *bytes += result.size;
    }
    return (struct list){inputs, after.count};
}

size_t task_show(struct apply *apply, const struct task *task, struct claimed_task *shown)
{
    struct task_body body;
    task_body(apply, task, &body);
    size_t bytes = task_content_size(&body.content) + body.origin.size + task->progress.size +
                   task->key.size + task->group.size + TASK_BYTES;
    *shown = (struct claimed_task){.id = task_id_text(apply, task->id),
                                   .content = body.content,
                                   .key = task->key,
                                   .group = task->group,
                                   .progress = task->progress,
                                   .origin = body.origin,
                                   .nominal_ms = body.nominal_ms,
                                   .failures = task->failures,
                                   .losses = task->losses,
                                   .priority = task->priority,
                                   .enqueued_ms = task->enqueued_ms,
                                   .timeout_ms = task->timeout_ms,
                                   .deadline_ms = task->deadline_ms};
    if (rule_holds(apply, RULE_DEAD_LETTERS_LINKED)) {
        shown->error = task_error(apply, task);
        shown->dead_reason = task->dead_reason;
        bytes += shown->error.size;
    }
    if (rule_holds(apply, RULE_TASKS_NAME_QUEUE)) {
        shown->queue = task->queue;
        bytes += task->queue.size;
    }
    if (body.after.count) shown->inputs = inputs_of(apply, body.after, &bytes);
    return bytes;
}
