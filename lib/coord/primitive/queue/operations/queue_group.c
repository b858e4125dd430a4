#include "coord/primitive/queue/operations/queue_group.h"

#include "base/min_max.h"
#include "coord/primitive/queue/operations/queue_deletion.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/task_group.h"
#include "coord/primitive/queue/rows/task_lookup.h"
#include "coord/primitive/queue/rows/task_usage.h"
#include "coord/primitive/queue/transitions/queue_dispatch.h"
#include "coord/primitive/queue/transitions/queue_event.h"
#include "coord/primitive/queue/transitions/queue_renew.h"

static struct task_group_view view_of(struct queue *queue, struct slice name)
{
    struct arena *arena = queue->apply->arena;
    const struct task_group group = task_group_get(queue, name);
    const struct group_limits limits = task_group_limits(queue, name);
    struct task_group_config *config = arena_alloc(arena, sizeof *config);
    struct slice *overrides = arena_alloc(arena, 2 * sizeof *overrides);
    size_t count = 0;
    *config = (struct task_group_config){limits.concurrency, limits.rate};
    if (group.has_concurrency) overrides[count++] = SLICE("concurrency");
    if (group.has_rate) overrides[count++] = SLICE("rate");
    uint64_t revision = group.revision ? group.revision : queue->row.group_deleted;
    return (struct task_group_view){.queue = queue->name,
                                    .name = name,
                                    .row = group,
                                    .config = config,
                                    .overrides = {overrides, count},
                                    .length = task_group_live(&group) - group.counts[TASK_CLAIMED],
                                    .revision = larger(larger(revision, queue->row.set_revision), 1),
                                    .incomplete = !lookup_is_complete(queue->apply)};
}

static void respond(struct queue *queue, struct slice name)
{
    struct task_group_view *view = arena_alloc(queue->apply->arena, sizeof *view);
    *view = view_of(queue, name);
    apply_answer(queue->apply, OUTCOME_OK, &task_group_view_record, view);
}

void queue_get_group(struct apply *apply, const void *arguments)
{
    const struct task_group_args *args = arguments;
    struct queue queue;
    if (queue_require(&queue, apply, args->queue)) respond(&queue, args->group);
}

bool queue_group_has_finished(const void *result)
{
    const struct task_group_view *view = result;
    return !view->incomplete && !task_group_live(&view->row);
}

void queue_list_groups(struct apply *apply, const void *arguments)
{
    const struct task_group_list_args *args = arguments;
    struct task_group_page *result = arena_alloc(apply->arena, sizeof *result);
    struct page *page = &result->page;
    struct queue queue;
    struct slice name;
    if (!queue_require(&queue, apply, args->queue)) return;
    *page = *page_new(apply, &args->page, task_groups_key(args->queue, args->only_paused),
                      sizeof(struct task_group_view));
    struct task_group_view *views = page->items.items;
    while (page_next(page, &name)) views[page->items.count++] = view_of(&queue, name);
    result->incomplete = !lookup_is_complete(apply);
    apply_answer(apply, OUTCOME_OK, &task_group_list_record, result);
}

static bool names(const struct task_group_args *args, const char *setting)
{
    return args->given >> record_field(&task_group_patch_record, slice_text(setting))->number & 1;
}

static struct task_group patched(struct task_group group, const struct task_group_args *args)
{
    if (names(args, "paused")) group.paused = args->paused == 2;
    if (names(args, "concurrency")) {
        group.has_concurrency = !args->default_concurrency;
        group.concurrency = group.has_concurrency ? args->concurrency : 0;
    }
    if (names(args, "rate")) {
        group.has_rate = !args->default_rate;
        group.rate = group.has_rate ? args->rate : 0;
    }
    return group;
}

static bool settings_equal(const struct task_group *a, const struct task_group *b)
{
    return a->paused == b->paused && a->has_concurrency == b->has_concurrency && a->has_rate == b->has_rate &&
           a->concurrency == b->concurrency && a->rate == b->rate;
}

void queue_patch_group(struct apply *apply, const void *arguments)
{
    const struct task_group_args *args = arguments;
    struct queue queue;
    struct slice excess;
    if (!args->group.size) { /* A partial update requires only its first field. */
        apply_invalid(apply, SLICE("group is missing; name the task group"));
        return;
    }
    if (!queue_require(&queue, apply, args->queue) || queue_rejects_while_deleting(&queue)) return;
    const struct task_group before = task_group_get(&queue, args->group), group = patched(before, args);
    if (!settings_equal(&before, &group)) {
        /* A full quota is a reason to pause a group. The number of groups that have tasks is bounded. */
        bool is_new = !task_group_has_settings(&before) && !task_group_live(&before);
        if (is_new && !task_usage_admits_group(&queue, &excess)) {
            apply_reject(apply, OUTCOME_STORAGE_QUOTA, excess);
            return;
        }
        const struct group_limits limits = task_group_limits(&queue, args->group);
        task_group_put(&queue, args->group, &group);
        task_group_emit(&queue, args->group);
        task_group_apply_limits(&queue, args->group, limits);
        queue_hand_out(&queue);
        queue_save(&queue);
    }
    respond(&queue, args->group);
}
