/* Dead-letter copies: creating them, and redriving a task together with its copy (queue_redrive.h). */
#include "base/check.h"
#include "coord/access/configuration_rights.h"
#include "coord/budget.h"
#include "coord/level.h"
#include "coord/primitive/queue/queue_redrive.h"
#include "coord/primitive/queue/task_usage.h"
#include "coord/background/work_turns.h"

static bool may_use_dead_letter(const struct queue *queue)
{
    return configuration_may_enqueue(queue->apply, queue->row.dead_letter_by, queue->config.dead_letter);
}

/* Returns whether the task needs a copy, and then reads its body into `scratch`. A copy is never copied
 * again, because two queues could be each other's dead-letter queues. */
static bool read_letter(struct queue *queue, const struct task *task, struct arena *scratch,
                        struct task_body *body)
{
    struct slice name = queue->config.dead_letter;
    if (!name.size || !may_use_dead_letter(queue)) return false;
    CHECK(!slice_equal(name, queue->name)); /* A queue must not be loaded twice. */
    task_body_peek(queue->apply, task, body);
    if (body->is_letter) return false;
    *body = *(const struct task_body *)record_copy(&task_body_record, body, scratch, NULL, NULL);
    return true;
}

/* Returns the options that pass from a task to its copy, and back. Times and limits apply to only one queue. */
static struct task_options inherited_options(const struct task *task, const struct task_body *body)
{
    return (struct task_options){
        .content = body->content, .key = task->key, .group = task->group, .priority = task->priority};
}

static void send_letter(struct queue *queue, struct task *task, const struct task_body *body)
{
    struct apply *apply = queue->apply;
    bool linked = rule_holds(apply, RULE_DEAD_LETTERS_LINKED);
    struct slice detail;
    struct enqueued made;
    struct task stored;
    struct task_spec spec = {.options = inherited_options(task, body),
                             .origin = arena_printf(apply->arena, "%.*s/%llu", SLICE_ARGS(queue->name),
                                                    (unsigned long long)task->id),
                             .is_letter = true,
                             .original = linked ? task : NULL};
    spec.options.dedup = DEDUP_OFF;
    enum outcome outcome = queue_enqueue(apply, queue->config.dead_letter, &spec, &made, &detail);
    if (outcome != OUTCOME_CREATED || !linked || !task_get(apply, task->id, &stored)) return;
    stored.copy = task->copy = task_id_of(made.id);
    task_put(apply, &stored);
}

/* The body is read first, because a queue that keeps no dead tasks deletes the task immediately. */
void task_bury(struct queue *queue, struct task *task, enum dead_reason reason)
{
    struct apply *apply = queue->apply;
    struct arena scratch = {0};
    struct task_body body;
    task->letter_due = queue->config.dead_letter.size && budget_moved_over(apply, MOVED_DEFER);
    if (task->letter_due)
        work_defer_for(apply, QUEUE_CODE, task->queue,
                       queue_work_tag(apply, WORK_LETTER, task_tag(apply, task->id)));
    bool letter = !task->letter_due && read_letter(queue, task, &scratch, &body);
    task->dead_reason = reason;
    task_enter(queue, task, TASK_DEAD);
    if (letter) send_letter(queue, task, &body);
    arena_free(&scratch);
}

/* A task that has been redriven in the meantime gets no copy. */
void dead_letter_deferred(struct apply *apply, struct slice rest)
{
    struct arena scratch = {0};
    struct task_body body;
    struct queue queue;
    struct task task;
    uint64_t id;
    CHECK(take_u64be(&rest, &id));
    if (!task_get(apply, id, &task) || !task.letter_due) return;
    task.letter_due = false;
    task_put(apply, &task);
    queue_load(&queue, apply, task.queue);
    if (task.state == TASK_DEAD && read_letter(&queue, &task, &scratch, &body))
        send_letter(&queue, &task, &body);
    arena_free(&scratch);
}

void dead_letter_completed(struct apply *apply, const struct task *copy)
{
    struct task original;
    if (!task_get(apply, copy->original, &original) || original.copy != copy->id) return;
    original.copy_completed = true;
    task_put(apply, &original);
}

bool dead_letter_is_target(struct queue *queue)
{
    struct task_scan scan;
    struct task oldest;
    struct task_body body;
    if (!rule_holds(queue->apply, RULE_DEAD_LETTERS_LINKED)) return false;
    if (queue->row.has_copies) return true;
    /* Copies from before level 5 did not set the flag. */
    CHECK(task_scan_begin(&scan, queue->apply, queue->name, TASK_READY, (struct slice){0}));
    if (!task_scan_next(&scan, &oldest)) return false;
    task_body_peek(queue->apply, &oldest, &body);
    if (body.is_letter) queue->row.has_copies = queue->changed = true;
    return body.is_letter;
}

/* Splits an origin such as "mail/17". The name of a queue may contain slashes. */
static uint64_t parse_origin(struct slice origin, struct slice *source)
{
    size_t size = origin.size;
    while (size && origin.data[size - 1] != '/') size--;
    CHECK(size);
    *source = slice_of(origin.data, size - 1);
    return task_id_of(slice_skip(origin, size));
}

struct slice dead_letter_source(struct redrive *redrive, const struct task *task)
{
    struct slice source = {0};
    struct task_body body;
    task_body_peek(redrive->queue->apply, task, &body);
    *redrive->looked += task_content_size(&body.content) / BUDGET_BYTES;
    if (body.is_letter) parse_origin(body.origin, &source);
    return source;
}

void dead_letter_redrive_end(struct redrive *redrive)
{
    if (!redrive->other.apply) return;
    if (redrive->other.changed) queue_hand_out(&redrive->other);
    queue_save(&redrive->other);
    redrive->other.apply = NULL;
}

/* Consecutive tasks usually concern the same queue, so it stays loaded. Loading another one dispatches tasks
 * of the previous one. */
static struct queue *other_queue(struct redrive *redrive, struct slice name)
{
    CHECK(!slice_equal(name, redrive->queue->name));
    if (redrive->other.apply && slice_equal(name, redrive->other.name)) return &redrive->other;
    dead_letter_redrive_end(redrive);
    queue_load(&redrive->other, redrive->queue->apply, name);
    return &redrive->other;
}

/* A dead copy is cancelled too, because it could otherwise be redriven later. It is then deleted if its
 * payload was enqueued again, or if its quota is exceeded, because neither a full store nor a quota rejects
 * redrives. */
static void cancel_copy(struct queue *queue, uint64_t id, bool was_enqueued)
{
    struct task copy;
    CHECK(task_get(queue->apply, id, &copy));
    task_cancel(queue, &copy, SLICE("redriven to its source queue"));
    if ((was_enqueued || task_usage_exceeds_quota(queue)) && task_get(queue->apply, id, &copy) &&
        !task_is_needed(&copy))
        task_forget(queue, &copy);
}

bool dead_letter_redrive_original(struct redrive *redrive, struct task *task)
{
    struct task copy;
    bool has_copy = task_get(redrive->queue->apply, task->copy, &copy) &&
                    (!task_is_terminal(copy.state) || copy.state == TASK_DEAD);
    if (task->copy_completed && !redrive->force) return false;
    if (has_copy && copy.state == TASK_CLAIMED) return false;
    if (!task_revive(redrive->queue, task, redrive->looked)) return false;
    if (has_copy) cancel_copy(other_queue(redrive, copy.queue), copy.id, false);
    return true;
}

/* Replaces an original that has been purged, or deleted after its retention period. */
static bool enqueue_again(struct queue *source, const struct task *copy, const struct task_body *body)
{
    struct enqueued made;
    struct slice detail;
    struct task_spec spec = {.options = inherited_options(copy, body),
                             .moved_from = task_is_needed(copy) ? (struct slice){0} : copy->queue};
    spec.options.duplicate = DUPLICATE_REJECT;
    return source->exists && queue_add(source, &spec, &made, &detail) == OUTCOME_CREATED;
}

bool dead_letter_redrive_copy(struct redrive *redrive, struct task *copy)
{
    struct apply *apply = redrive->queue->apply;
    struct task_body body;
    struct task original;
    struct slice name;
    if (copy->state == TASK_CLAIMED) return false;
    task_body(apply, copy, &body);
    uint64_t id = parse_origin(body.origin, &name);
    struct queue *source = other_queue(redrive, name);
    if (!task_get(apply, id, &original)) {
        /* The original of an unlinked copy may have been redriven and completed before it was deleted. */
        if (!copy->original && !redrive->force) return false;
        if (!enqueue_again(source, copy, &body)) return false;
        cancel_copy(redrive->queue, copy->id, true);
        return true;
    }
    if (original.state == TASK_DEAD && (!original.copy || original.copy == copy->id)) {
        if (!task_revive(source, &original, redrive->looked)) return false;
    }
    /* In any other case, the original was redriven before level 5, and the copy is merely left over. */
    cancel_copy(redrive->queue, copy->id, false);
    return true;
}
