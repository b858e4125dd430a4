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
#include "coord/primitive/queue/rows/key_history.h"
#include "coord/primitive/queue/transitions/task_ancestors.h"

/* --- the result --- */

/* Returns false, so that a caller can return this. */
static bool keep(struct redrive *redrive, enum kept_reason reason)
{
    redrive->reason = reason;
    return false;
}

static void append(struct apply *apply, struct list *list, const void *item, size_t size)
{
    if (list->count == QUEUE_MANY_MAX || !rule_holds(apply, RULE_DEAD_SUSPENDED)) return;
    if (!list->count) list->items = arena_alloc(apply->arena, QUEUE_MANY_MAX * size);
    memcpy((char *)list->items + list->count++ * size, item, size);
}

void redrive_count(struct redrive *redrive, const struct task *task, bool redriven)
{
    struct apply *apply = redrive->queue->apply;
    redrive->result->count += redriven;
    if (redriven) return;
    struct kept_task kept = {task_id_text(apply, task->id), redrive->reason};
    redrive->result->kept++;
    append(apply, &redrive->result->kept_tasks, &kept, sizeof kept);
}

static void report_cancelled(struct redrive *redrive, struct task *task)
{
    struct apply *apply = redrive->queue->apply;
    for (size_t i = 0; i < task->cancelled.count; i++) {
        struct slice id = task_id_text(apply, ((const uint64_t *)task->cancelled.items)[i]);
        append(apply, &redrive->result->cancelled, &id, sizeof id);
    }
    task->cancelled = (struct list){0};
}

/* --- tasks of the queue itself --- */

/* Returns whether the redrive keeps a task that it could run only under other conditions than it was enqueued with. */
static bool is_careful(const struct redrive *redrive)
{
    return !redrive->force && rule_holds(redrive->queue->apply, RULE_DEAD_SUSPENDED);
}

static struct list parents_of(struct apply *apply, const struct task *task)
{
    struct task_body body;
    task_body_peek(apply, task, &body);
    return body.after;
}

/* Lists the parents for which the task must wait again. Returns false if it must stay dead because of one. */
static bool needs_again(struct redrive *redrive, const struct task *task, struct list *parents)
{
    struct apply *apply = redrive->queue->apply;
    *parents = (struct list){0};
    if (task->schedule.size || !rule_holds(apply, RULE_NEEDED_AGAIN)) return true;
    if (task->attempts && !rule_holds(apply, RULE_DEAD_SUSPENDED)) return true;
    bool may_run = after_known(apply, task, parents);
    *redrive->looked += parents->count;
    if (!may_run) return keep(redrive, KEPT_DEPENDENCY_FAILED);
    return !is_careful(redrive) || parents->count == parents_of(apply, task).count ||
           keep(redrive, KEPT_DEPENDENCY_DELETED);
}

/* Returns false if the task must stay dead because of its key. It runs without the key if the owner waits for it. */
static bool take_key(struct redrive *redrive, struct queue *queue, struct task *task)
{
    struct apply *apply = queue->apply;
    struct task owner;
    if (!task->key.size || task->dedup == DEDUP_OFF) return true;
    if (!redrive->force && task_is_outdated(apply, task)) return keep(redrive, KEPT_SUPERSEDED);
    if (task_key_owner(queue, task->key, &owner) && !task_gives_key_up(apply, &owner)) {
        bool waits = owner.state == TASK_BLOCKED && rule_holds(apply, RULE_NEWEST_OF_KEY) &&
                     ancestors_include(apply, parents_of(apply, &owner), task);
        if (!waits) return keep(redrive, KEPT_KEY_HELD);
    } else {
        if (!task->key_order && is_careful(redrive)) return keep(redrive, KEPT_UNKNOWN_HISTORY);
        task_take_key(queue, task);
    }
    key_history_force(apply, task);
    return true;
}

static bool is_late(const struct redrive *redrive, uint64_t deadline_ms)
{
    return deadline_ms && deadline_ms <= redrive->queue->apply->time_ms && is_careful(redrive) &&
           !redrive->by_id;
}

static void clear_start(const struct apply *apply, struct task *task)
{
    if (rule_holds(apply, RULE_DEAD_SUSPENDED)) task->not_before_ms = 0;
}

/* Admits a dead task again, with a new retry budget. Returns false if it must stay dead. */
static bool task_revive(struct redrive *redrive, struct queue *queue, struct task *task)
{
    struct apply *apply = queue->apply;
    struct list parents;
    uint64_t state;
    if (queue->row.deleting) return keep(redrive, KEPT_QUEUE_CLOSED);
    if (task->parents && !task->suspended) return keep(redrive, KEPT_UNKNOWN_HISTORY);
    if (task->cancel_ms && is_careful(redrive)) return keep(redrive, KEPT_CANCELLED);
    if (rule_holds(apply, RULE_SCHEDULE_SLOT)) task->schedule = task_schedule_of(apply, task);
    if (!needs_again(redrive, task, &parents)) return false;
    if (is_late(redrive, task->deadline_ms)) return keep(redrive, KEPT_DEADLINE);
    if (!take_key(redrive, queue, task)) return false;
    if (task->parents) parents_let_all_go(apply, task);
    task->suspended = false;
    for (size_t i = 0; i < parents.count; i++)
        after_add(apply, task, ((const uint64_t *)parents.items)[i], &state);
    if (task->deadline_ms <= apply->time_ms) task->deadline_ms = 0;
    task->failures = task->losses = task->doubts = task->expires_ms = task->copy = 0;
    if (!task->original) task->dead_reason = 0;
    task->copy_completed = false;
    task->redriven_after = task->attempts;
    if (task->attempts) clear_start(apply, task);
    report_cancelled(redrive, task);
    task_enter(queue, task, TASK_READY);
    return true;
}

void redrive_start_now(struct redrive *redrive, struct task *task)
{
    clear_start(redrive->queue->apply, task);
    task_enter(redrive->queue, task, TASK_READY);
    redrive->result->count++;
}

/* --- dead-letter copies --- */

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

struct slice dead_letter_source(struct redrive *redrive, const struct task *task)
{
    struct slice source = {0};
    struct task_body body;
    task_body_peek(redrive->queue->apply, task, &body);
    *redrive->looked += task_content_size(&body.content) / BUDGET_BYTES;
    if (body.is_letter) task_origin_parse(body.origin, &source);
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
    if (task->copy_completed && !redrive->force) {
        /* This releases the tasks that were held for it when its copy was completed below that rule. */
        if (rule_holds(redrive->queue->apply, RULE_DEAD_SUSPENDED))
            dependants_emit(redrive->queue->apply, task);
        return keep(redrive, KEPT_COPY_COMPLETED);
    }
    if ((has_copy && copy.state == TASK_CLAIMED) ||
        copy_may_still_run(redrive->queue->apply, task->id, task->copy))
        return keep(redrive, KEPT_COPY_CLAIMED);
    if (!task_revive(redrive, redrive->queue, task)) return false;
    if (has_copy) cancel_copy(other_queue(redrive, copy.queue), copy.id, false);
    return true;
}

/* Returns whether a copy can take the place of its deleted original. */
static bool may_replace_original(struct redrive *redrive, const struct task *copy,
                                 const struct letter_source *source)
{
    /* The original of an unlinked copy may have been redriven and completed before it was deleted. */
    if (!copy->original && !redrive->force) return keep(redrive, KEPT_UNKNOWN_HISTORY);
    if (copy->former_wait) return keep(redrive, KEPT_COPY_CLAIMED);
    if (!is_careful(redrive)) return true;
    if (!source || (copy->key.size && source->dedup != DEDUP_OFF && !copy->key_order))
        return keep(redrive, KEPT_UNKNOWN_HISTORY);
    if (source->had_parents) return keep(redrive, KEPT_DEPENDENCY_DELETED);
    if (is_late(redrive, source->deadline_ms)) return keep(redrive, KEPT_DEADLINE);
    return !task_is_outdated(redrive->queue->apply, copy) || keep(redrive, KEPT_SUPERSEDED);
}

static void inherit_conditions(struct apply *apply, const struct letter_source *source,
                               struct task_spec *spec)
{
    spec->options.dedup = source->dedup;
    if (source->deadline_ms > apply->time_ms)
        spec->options.deadline_ms = source->deadline_ms - apply->time_ms;
    spec->schedule = source->schedule;
    if (source->schedule.size)
        spec->origin = arena_printf(apply->arena, "@%.*s", SLICE_ARGS(source->schedule));
}

/* Replaces an original that has been purged, or deleted after its retention period. */
static bool enqueue_again(struct redrive *redrive, struct queue *source, const struct task *copy,
                          const struct task_body *body)
{
    struct enqueued made;
    struct slice detail;
    struct task_spec spec = {.options = dead_letter_options(copy, body),
                             .nominal_ms = body->nominal_ms,
                             .moved_from = task_is_needed(copy) ? (struct slice){0} : copy->queue};
    spec.options.duplicate = DUPLICATE_REJECT;
    if (body->source) inherit_conditions(source->apply, body->source, &spec);
    enum outcome outcome =
        source->exists ? queue_add(source, &spec, &made, &detail) : OUTCOME_QUEUE_NOT_FOUND;
    return outcome == OUTCOME_CREATED ||
           keep(redrive, outcome == OUTCOME_TASK_DUPLICATE ? KEPT_KEY_HELD : KEPT_QUEUE_CLOSED);
}

bool dead_letter_redrive_copy(struct redrive *redrive, struct task *copy)
{
    struct apply *apply = redrive->queue->apply;
    struct task_body body;
    struct task original;
    struct slice name;
    if (copy->state == TASK_CLAIMED) return keep(redrive, KEPT_COPY_CLAIMED);
    task_body(apply, copy, &body);
    uint64_t id = task_origin_parse(body.origin, &name);
    if (copy_may_still_run(apply, id, copy->id)) return keep(redrive, KEPT_COPY_CLAIMED);
    struct queue *source = other_queue(redrive, name);
    if (!task_get(apply, id, &original)) {
        if (!may_replace_original(redrive, copy, body.source) || !enqueue_again(redrive, source, copy, &body))
            return false;
        cancel_copy(redrive->queue, copy->id, true);
        return true;
    }
    if (original.state == TASK_DEAD && (!original.copy || original.copy == copy->id)) {
        if (!task_revive(redrive, source, &original)) return false;
    }
    /* In any other case, the original was redriven before level 5, and the copy is merely left over. */
    cancel_copy(redrive->queue, copy->id, false);
    return true;
}

void redrive_in_place(struct redrive *redrive, struct task *task)
{
    struct queue *queue = redrive->queue;
    if (task->state != TASK_SCHEDULED)
        redrive_count(redrive, task, dead_letter_redrive_original(redrive, task));
    else if (task->attempts && !lane_rate_wait_ms(queue, task, LANE_GROUP) &&
             rule_holds(queue->apply, RULE_RETRIES_NOW))
        redrive_start_now(redrive, task);
}

/* Returning a copy redrives a task of the source queue, so it needs the same right as a redrive there. */
bool redrive_may_return_to(struct apply *apply, struct slice source)
{
    return access_allows(apply, MAY_MANAGE, access_path(apply->arena, "/queues/", source));
}
