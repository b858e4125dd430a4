#include "coord/primitive/queue/transitions/task_former.h"

#include "coord/background/work_turns.h"
#include "coord/budget.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/task_heirs.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/transitions/queue_dependencies.h"
#include "coord/primitive/queue/transitions/queue_lane.h"
#include "coord/primitive/queue/transitions/task_retry.h"
#include "coord/thresholds.h"

static const struct field note_fields[] = {
    FIELD(1, TEXT, former_claim, group, "group"),
    FIELD(2, TEXT, former_claim, key, "key"),
    FIELD(3, BOOL, former_claim, holds_group, "holds_group"),
    FIELD(4, BOOL, former_claim, holds_key, "holds_key"),
    FIELD(5, BOOL, former_claim, blocks_key, "blocks_key"),
};
static const struct record note_record = RECORD("former_claim", former_claim, note_fields);

struct former_claim task_former_claim(struct apply *apply, const struct former *former)
{
    struct former_claim claim;
    former_read_note(apply, former, &note_record, &claim);
    return claim;
}

struct former_object queue_formers(struct slice queue)
{
    return (struct former_object){.primitive = QUEUE_CODE, .name = queue};
}

static struct former_object formers_of_task(const struct queue *queue, uint64_t id)
{
    return (struct former_object){QUEUE_CODE, queue->name, task_tag(queue->apply, id)};
}

static uint64_t task_of(const struct former *former)
{
    struct slice part = former->object.part;
    uint64_t id;
    CHECK(take_u64be(&part, &id));
    return id;
}

uint64_t queue_former_wait(const struct queue *queue)
{
    return queue->row.formers ? former_wait(queue->apply, queue_formers(queue->name)) : 0;
}

void task_take_away(struct queue *queue, struct task *task)
{
    struct apply *apply = queue->apply;
    if (!former_must_wait(apply, queue->assume_dead) || task_claim_is_provisional(apply, task)) return;
    bool is_exclusive = task->key.size && task->dedup != DEDUP_OFF && task->dedup != DEDUP_WAITING;
    struct former_claim claim = {.group = task->group,
                                 .key = task->key,
                                 .holds_group = task->group.size,
                                 .holds_key = task->key.size,
                                 .blocks_key = is_exclusive || task->blocks_key};
    struct former former = {.object = formers_of_task(queue, task->id),
                            .token = task->token,
                            .lease = task->lease,
                            .owner = task->worker,
                            .note = former_note(apply, &note_record, &claim)};
    if (!former_add(apply, &former, task_tag(apply, task->id))) return;
    task->former_wait = former.wait;
    task_wait_add(apply, task->id);
    lane_occupy_all(queue, task);
    if (claim.blocks_key) lane_block_key(queue, task);
    task->holds_group = task->holds_key = task->blocks_key = false;
    queue->row.formers++;
}

void task_end_former_wait(struct queue *queue, struct task *task)
{
    task->former_wait = 0;
    if (task->stage == STAGE_FORMER) {
        lane_leave(queue, task);
        lane_enter(queue, task);
    }
    task_put(queue->apply, task);
    if (task_is_terminal(task->state)) dependants_emit(queue->apply, task);
}

/* A task that is ready again enters its lanes before the slots are freed, so that it stays ahead of later tasks. */
void task_former_gone(struct queue *queue, const struct former *former)
{
    struct former_claim claim = task_former_claim(queue->apply, former);
    struct task task;
    uint64_t id = task_of(former);
    if (task_wait_remove(queue->apply, id) && task_get(queue->apply, id, &task))
        task_end_former_wait(queue, &task);
    queue_forget_former(queue);
    struct task slots = {.group = claim.group,
                         .key = claim.key,
                         .holds_group = claim.holds_group,
                         .holds_key = claim.holds_key};
    if (claim.blocks_key) lane_unblock_key(queue, &slots);
    lane_give_back(queue, &slots, false);
}

bool task_former_finishes(struct queue *queue, uint64_t id, uint64_t token)
{
    struct former former;
    if (!queue->row.formers || !former_reports_stop(queue->apply, formers_of_task(queue, id), token, &former))
        return false;
    task_former_gone(queue, &former);
    return true;
}

static void remove_former(struct queue *queue, const struct former *former)
{
    former_remove(queue->apply, former);
    task_former_gone(queue, former);
}

bool task_former_remove(struct queue *queue, uint64_t id)
{
    struct former former;
    if (!queue->row.formers || !former_first(queue->apply, formers_of_task(queue, id), &former)) return false;
    remove_former(queue, &former);
    return true;
}

/* A declaration covers the claims with a token below `before`. It has been applied to the tasks below `id`. */
struct declaration {
    uint64_t before, id;
    struct slice group;
};

static void defer_rest(struct queue *queue, struct declaration dead)
{
    struct key rest = {.size = 0};
    key_name(&rest, queue->name);
    key_number(&rest, dead.before);
    key_number(&rest, dead.id);
    key_bytes(&rest, dead.group);
    work_defer(queue->apply, QUEUE_CODE, queue_work_tag(queue->apply, WORK_FORMERS, key_slice(&rest)));
}

static void remove_declared(struct queue *queue, struct declaration dead)
{
    struct apply *apply = queue->apply;
    struct key from = former_prefix(formers_of_task(queue, dead.id));
    struct former former;
    for (uint32_t looked = 0;
         queue->row.formers && former_next(apply, queue_formers(queue->name), &from, &former); looked++) {
        if (looked == thresholds.deleted_tasks || (looked && budget_moved_over(apply, MOVED_STOP))) {
            dead.id = task_of(&former);
            defer_rest(queue, dead);
            return;
        }
        if (former.token < dead.before &&
            (!dead.group.size || slice_equal(dead.group, task_former_claim(apply, &former).group)))
            remove_former(queue, &former);
    }
}

void queue_formers_remove(struct queue *queue, struct slice group)
{
    remove_declared(queue, (struct declaration){.before = queue->apply->index, .group = group});
}

void queue_formers_remove_rest(struct queue *queue, struct slice rest)
{
    struct declaration dead;
    CHECK(take_u64be(&rest, &dead.before) && take_u64be(&rest, &dead.id));
    dead.group = rest;
    remove_declared(queue, dead);
}
