#include "coord/primitive/queue/transitions/queue_redrive.h"

#include "coord/access/access.h"
#include "coord/budget.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/task_body.h"
#include "coord/primitive/queue/rows/task_heirs.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/rows/task_scan.h"
#include "coord/primitive/queue/rows/task_usage.h"
#include "coord/primitive/queue/transitions/queue_dead_letter.h"
#include "coord/primitive/queue/transitions/queue_dependencies.h"
#include "coord/primitive/queue/transitions/queue_dispatch.h"
#include "coord/primitive/queue/transitions/queue_lane.h"
#include "coord/primitive/queue/transitions/queue_state.h"
#include "coord/primitive/queue/transitions/task_add.h"
#include "coord/primitive/queue/transitions/task_attempt.h"
#include "coord/primitive/queue/transitions/task_key.h"
#include "coord/primitive/queue/transitions/task_retention.h"

/* Returns false if the task needs its deduplication key, and another task owns that. */
static bool take_key(struct queue *queue, struct task *task)
{
    struct task owner;
    if (!task->key.size || task->dedup == DEDUP_OFF) return true;
    if (task_key_owner(queue, task->key, &owner) && !task_gives_key_up(queue->apply, &owner)) return false;
    task_take_key(queue, task);
    return true;
}

/* Ends the backoff of a task that waits for a retry. The task keeps its counts. */
static void try_now(struct queue *queue, struct task *task, struct many_result *result)
{
    if (!task->attempts || lane_rate_wait_ms(queue, task, LANE_GROUP) ||
        !rule_holds(queue->apply, RULE_RETRIES_NOW))
        return;
    task_enter(queue, task, TASK_READY);
    result->count++;
}

/* Lists the parents of a task that died before its first attempt, because it must wait for them again. Returns
 * false if one of them has failed. Adds the number of inspected parents to *looked. */
static bool needs_again(struct apply *apply, const struct task *task, struct list *parents, uint64_t *looked)
{
    *parents = (struct list){0};
    if (task->attempts || !rule_holds(apply, RULE_NEEDED_AGAIN)) return true;
    bool in_vain = !after_known(apply, task, parents);
    *looked += parents->count;
    return !in_vain;
}

/* Makes a dead task ready, or blocked, with a new retry budget. Returns false if it must stay dead. */
static bool task_revive(struct queue *queue, struct task *task, uint64_t *looked)
{
    struct list parents;
    uint64_t state;
    if (queue->row.deleting || task->parents || !needs_again(queue->apply, task, &parents, looked) ||
        !take_key(queue, task))
        return false;
    for (size_t i = 0; i < parents.count; i++)
        after_add(queue->apply, task, ((const uint64_t *)parents.items)[i], &state);
    if (task->deadline_ms <= queue->apply->time_ms) task->deadline_ms = 0;
    task->failures = task->losses = task->doubts = task->expires_ms = task->copy = 0;
    if (!task->original) task->dead_reason = 0;
    task->copy_completed = false;
    task_enter(queue, task, task->needs ? TASK_BLOCKED : TASK_READY);
    return true;
}

void redrive_count(struct many_result *result, bool redriven)
{
    result->count += redriven;
    result->kept += !redriven;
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

/* Whether the copy, which may have been deleted, has a former worker of its own. Its original would run concurrently. */
static bool copy_may_still_run(struct apply *apply, uint64_t original, uint64_t copy)
{
    return task_waits_for_former(apply, copy) && !heir_exists(apply, original, copy);
}

/* Revives a dead task of redrive->queue and cancels its copy. Returns false if nothing was changed. */
static bool dead_letter_redrive_original(struct redrive *redrive, struct task *task)
{
    struct task copy;
    bool has_copy = task_get(redrive->queue->apply, task->copy, &copy) &&
                    (!task_is_terminal(copy.state) || copy.state == TASK_DEAD);
    if (task->copy_completed && !redrive->force) return false;
    if (has_copy && copy.state == TASK_CLAIMED) return false;
    if (copy_may_still_run(redrive->queue->apply, task->id, task->copy)) return false;
    if (!task_revive(redrive->queue, task, redrive->looked)) return false;
    if (has_copy) cancel_copy(other_queue(redrive, copy.queue), copy.id, false);
    return true;
}

/* Replaces an original that has been purged, or deleted after its retention period. */
static bool enqueue_again(struct queue *source, const struct task *copy, const struct task_body *body)
{
    struct enqueued made;
    struct slice detail;
    struct task_spec spec = {.options = dead_letter_options(copy, body),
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
    if (copy_may_still_run(apply, id, copy->id)) return false;
    struct queue *source = other_queue(redrive, name);
    if (!task_get(apply, id, &original)) {
        /* The original of an unlinked copy may have been redriven and completed before it was deleted. */
        if (!copy->original && !redrive->force) return false;
        if (copy->former_wait || !enqueue_again(source, copy, &body)) return false;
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

void redrive_in_place(struct redrive *redrive, struct task *task, struct many_result *result)
{
    if (task->state == TASK_SCHEDULED)
        try_now(redrive->queue, task, result);
    else
        redrive_count(result, dead_letter_redrive_original(redrive, task));
}

/* Returning a copy redrives a task of the source queue, so it needs the same right as a redrive there. */
bool redrive_may_return_to(struct apply *apply, struct slice source)
{
    return access_allows(apply, MAY_MANAGE, access_path(apply->arena, "/queues/", source));
}
