#include "coord/primitive/queue/operations/queue_config.h"

#include "coord/access/access_later.h"
#include "coord/legacy/details.h"
#include "coord/primitive/queue/contract/queue_settings.h"
#include "coord/primitive/queue/operations/queue_deletion.h"
#include "coord/primitive/queue/operations/queue_view.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_timers.h"
#include "coord/primitive/queue/rows/task_scan.h"
#include "coord/primitive/queue/transitions/queue_dispatch.h"
#include "coord/primitive/queue/transitions/queue_event.h"
#include "coord/primitive/queue/transitions/queue_lane.h"
#include "coord/primitive/queue/transitions/queue_ready.h"
#include "coord/primitive/queue/transitions/queue_renew.h"

enum { AGAIN_MAX = 1000 /* ready tasks given a new rank */ };

/* Empty: it makes sense. */
static struct slice senseless(const struct apply *apply, const struct queue_put_args *args)
{
    const struct queue_config *config = &args->config;
    if (config->backoff_ms > config->backoff_max_ms)
        return slice_text(DETAIL(apply, OLD_BACKOFF,
                                 "backoff is longer than backoff_max; lower backoff or raise backoff_max"));
    if (slice_equal(config->dead_letter, args->queue))
        return slice_text(DETAIL(apply, OLD_OWN_DEAD_LETTER,
                                 "a queue cannot be its own dead_letter; name a different queue"));
    return (struct slice){0};
}

static void rank_all_again(struct queue *queue)
{
    struct task_scan scan;
    struct task task;
    CHECK(task_scan_begin(&scan, queue->apply, queue->name, TASK_READY, (struct slice){0}));
    while (task_scan_next(&scan, &task)) task_rank_again(queue, &task);
}

static bool lanes_differ(const struct queue_config *a, const struct queue_config *b)
{
    return a->group_concurrency != b->group_concurrency || a->key_concurrency != b->key_concurrency ||
           a->group_rate != b->group_rate || a->key_rate != b->key_rate || a->rate_per_ms != b->rate_per_ms ||
           a->rate_burst != b->rate_burst;
}

static void set(struct queue *queue, const struct queue_put_args *args)
{
    const struct queue_config *wanted = &args->config;
    struct queue_config *config = arena_alloc(queue->apply->arena, sizeof *config), before = queue->config;
    bool ages = wanted->aging_ms != queue->config.aging_ms;
    *config = *wanted;
    queue->config = *wanted;
    queue->row.config = config;
    queue->row.default_retain_max = args->default_retain_max;
    if (rule_holds(queue->apply, RULE_RETAINED_TASKS_KEPT)) {
        queue->row.retains_done = !args->default_retain_done;
        queue->row.retains_cancelled = !args->default_retain_cancelled;
    }
    if (rule_holds(queue->apply, RULE_PROMISES_RETAINED))
        queue->row.retains_dead = !args->default_retain_dead;
    queue->row.set_revision = queue->apply->index;
    if (args->paused) queue->row.paused = args->paused == 2;
    if (args->draining) queue->row.draining = args->draining == 2;
    queue->row.passed = queue->row.first = queue->row.last = (struct ready_place){0};
    queue->changed = true;
    queue_emit(queue, QUEUE_SET);
    queue_set_timer(queue, WORK_RATE, 0); /* the time that was waited for under the old rate */
    queue_want_sweep(queue);              /* what is kept may be kept for less */
    if (ages) rank_all_again(queue);
    queue_apply_limits(queue, &before);
    if (lanes_differ(&before, wanted) || !rule_holds(queue->apply, RULE_TASK_GROUPS))
        queue_look_at_lanes(queue, (struct slice){0});
    queue_hand_out(queue);
    queue_save(queue);
}

/* Whoever says that dead tasks go there writes into it; else the request is answered. */
static bool may_send_to(struct queue *queue, struct slice dead_letter)
{
    struct apply *apply = queue->apply;
    return !dead_letter.size || slice_equal(dead_letter, queue->config.dead_letter) ||
           access_allows(apply, MAY_USE, arena_printf(apply->arena, "/queues/%.*s", SLICE_ARGS(dead_letter)));
}

/* Dead tasks are copied with the rights of the last caller that named the target and was allowed to use it.
 * The admin's setting does not depend on which admin token was used. */
static void take_dead_letter_caller(struct queue *queue, struct slice dead_letter)
{
    struct apply *apply = queue->apply;
    if (!rule_holds(apply, RULE_RIGHTS_RECHECKED)) return;
    if (!dead_letter.size || !apply->restricted)
        queue->row.dead_letter_by = NULL;
    else if (identity_may(apply->identity, MAY_USE, access_path(apply->arena, "/queues/", dead_letter),
                          false))
        queue->row.dead_letter_by = access_credential_to_store(apply);
}

static void put(struct apply *apply, const struct queue_put_args *args, bool names_dead_letter)
{
    struct slice wrong = senseless(apply, args);
    struct queue queue;
    queue_load(&queue, apply, args->queue);
    if (queue_rejects_while_deleting(&queue)) return;
    bool is_new = !queue.exists, ages = args->config.aging_ms != queue.config.aging_ms;
    if (!object_settings_match(apply, args->if_match, queue.row.set_revision, queue.row.revision)) return;
    if (!may_send_to(&queue, args->config.dead_letter)) return;
    if (wrong.size) {
        apply_invalid(apply, wrong);
    } else if (ages && queue.row.counts[TASK_READY] > AGAIN_MAX) {
        apply_reject(
            apply, OUTCOME_QUEUE_NOT_EMPTY,
            arena_printf(apply->arena,
                         DETAIL(apply, OLD_AGING,
                                "aging can only be changed while at most %d tasks are ready; retry when "
                                "the backlog is smaller"),
                         AGAIN_MAX));
    } else {
        if (names_dead_letter) take_dead_letter_caller(&queue, args->config.dead_letter);
        set(&queue, args);
        apply_answer(apply, is_new ? OUTCOME_CREATED : OUTCOME_OK, &queue_view_record, queue_shown(&queue));
    }
}

void queue_put(struct apply *apply, const void *arguments)
{
    put(apply, arguments, true);
}

static bool names(const struct queue_put_args *args, const char *setting)
{
    return args->given >> record_field(&queue_patch_record, slice_text(setting))->number & 1;
}

void queue_patch(struct apply *apply, const void *arguments)
{
    struct queue_put_args args = *(const struct queue_put_args *)arguments;
    struct queue queue;
    if (!queue_require(&queue, apply, args.queue)) return;
    bool names_dead_letter = names(&args, "dead_letter");
    struct queue_put_args stored = {args.queue, .config = queue.config};
    stored.default_retain_max = names(&args, "retain_max")
                                    ? args.default_retain_max
                                    : !queue.row.config || queue.row.default_retain_max;
    stored.default_retain_done =
        names(&args, "retain_done") ? args.default_retain_done : !queue.row.retains_done;
    stored.default_retain_cancelled =
        names(&args, "retain_cancelled") ? args.default_retain_cancelled : !queue.row.retains_cancelled;
    stored.default_retain_dead =
        names(&args, "retain_dead") ? args.default_retain_dead : !queue.row.retains_dead;
    record_complete(&queue_patch_record, &args, &stored);
    put(apply, &args, names_dead_letter);
}

static void turn(struct apply *apply, const struct queue_name_args *args, bool pause, bool drain)
{
    struct queue queue;
    if (!queue_require(&queue, apply, args->queue)) return;
    if (queue.row.paused != pause || queue.row.draining != drain) {
        if (queue_rejects_while_deleting(&queue)) return;
        queue.row.paused = pause;
        queue.row.draining = drain;
        queue.row.set_revision = apply->index;
        queue.changed = true;
        queue_emit(&queue, QUEUE_SET);
        queue_hand_out(&queue);
        queue_save(&queue);
    }
    apply_answer(apply, OUTCOME_OK, &queue_view_record, queue_shown(&queue));
}

void queue_pause(struct apply *apply, const void *arguments)
{
    const struct queue_name_args *args = arguments;
    struct queue queue;
    queue_load(&queue, apply, args->queue);
    turn(apply, args, true, queue.row.draining);
}

void queue_resume(struct apply *apply, const void *arguments)
{
    turn(apply, arguments, false, false);
}

void queue_drain(struct apply *apply, const void *arguments)
{
    const struct queue_name_args *args = arguments;
    struct queue queue;
    queue_load(&queue, apply, args->queue);
    turn(apply, args, queue.row.paused, true);
}
