#include "coord/primitive/queue/transitions/queue_dead_letter.h"

#include "coord/access/configuration_rights.h"
#include "coord/background/work_turns.h"
#include "coord/budget.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/task_body.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/transitions/queue_state.h"
#include "coord/primitive/queue/transitions/task_add.h"
#include "coord/primitive/queue/transitions/queue_dependencies.h"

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

struct task_options dead_letter_options(const struct task *task, const struct task_body *body)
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
    struct task_spec spec = {.options = dead_letter_options(task, body),
                             .origin = arena_printf(apply->arena, "%.*s/%llu", SLICE_ARGS(queue->name),
                                                    (unsigned long long)task->id),
                             .nominal_ms = body->nominal_ms,
                             .is_letter = true,
                             .had_parents = body->after.count,
                             .original = linked ? task : NULL};
    spec.options.dedup = DEDUP_OFF;
    enum outcome outcome = queue_enqueue(apply, queue->config.dead_letter, &spec, &made, &detail);
    if (outcome != OUTCOME_CREATED || !linked || !task_get(apply, task->id, &stored)) return;
    stored.copy = task->copy = task_id_of(made.id);
    task->dependants = stored.dependants; /* The dispatch may have made a task wait for this one. */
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
    after_stop_awaiting(apply, task);
    task->suspended = task->parents && rule_holds(apply, RULE_DEAD_SUSPENDED);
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
