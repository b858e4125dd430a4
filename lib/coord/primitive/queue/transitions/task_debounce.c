#include "coord/primitive/queue/transitions/task_debounce.h"

#include "base/json_read.h"
#include "base/min_max.h"
#include "coord/budget.h"
#include "coord/primitive/queue/rows/key_history.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/task_body.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/transitions/queue_lane.h"
#include "coord/primitive/queue/transitions/task_ancestors.h"
#include "coord/primitive/queue/transitions/task_key.h"

enum { MAX_DELAY_FACTOR = 10 };

/* --- options --- */

const char *debounce_why_senseless(const struct task_options *options)
{
    bool has_delay = options->delay_ms || options->explicit_delay;
    if (options->debounce_ms && !options->key.size)
        return "debounce requires a key; set key to the name of what has changed";
    if (options->debounce_ms && (has_delay || options->not_before_ms || options->dedup || options->duplicate))
        return "debounce cannot be combined with delay, not_before, dedup or duplicate; omit them";
    if (!options->max_delay_ms) return NULL;
    if (!options->debounce_ms && !(has_delay && options->duplicate == DUPLICATE_REPLACE))
        return "max_delay requires debounce, or delay with duplicate=replace; set them, or omit max_delay";
    if (options->max_delay_ms < larger(options->debounce_ms, options->delay_ms))
        return "max_delay is shorter than debounce or delay; raise max_delay";
    return NULL;
}

struct task_options debounce_expand(struct task_options options)
{
    if (!options.debounce_ms) return options;
    options.delay_ms = options.debounce_ms;
    options.dedup = DEDUP_WAITING;
    options.duplicate = DUPLICATE_REPLACE;
    if (!options.max_delay_ms) options.max_delay_ms = MAX_DELAY_FACTOR * options.debounce_ms;
    return options;
}

void debounce_limit_start(const struct apply *apply, const struct task_options *options, struct task *task)
{
    uint64_t latest_ms = larger(task->enqueued_ms + options->max_delay_ms, apply->time_ms);
    if (options->max_delay_ms) task->not_before_ms = lesser(task->not_before_ms, latest_ms);
}

/* --- names --- */

static bool get_last_claimed(struct queue *queue, struct slice key, struct task *task)
{
    return task_get(queue->apply, key_history_last_claimed(queue->apply, queue->name, key), task);
}

/* Returns an empty slice if the payload has no name. */
static struct slice name_of(struct apply *apply, struct slice payload)
{
    budget_move(apply, payload.size);
    payload = payload.size ? json_trim(payload) : payload;
    if (!slice_starts_with(payload, SLICE("{"))) return (struct slice){0};
    struct slice name = json_member(payload, "task", apply->arena);
    return slice_starts_with(name, SLICE("\"")) ? json_unquote(name, apply->arena) : (struct slice){0};
}

/* The request replaces the key's owner. Without an owner, it cancels the retries of the task that has run last. */
bool debounce_confuses_names(struct queue *queue, const struct task_options *options, struct list parents,
                             struct enqueued *other, struct slice *detail)
{
    struct apply *apply = queue->apply;
    struct task task;
    struct task_body body;
    if (!options->named || !options->debounce_ms) return false;
    if (!task_key_owner(queue, options->key, &task) && !get_last_claimed(queue, options->key, &task))
        return false;
    if (task_gives_key_up(apply, &task) || ancestors_include(apply, parents, &task)) return false;
    struct slice name = name_of(apply, options->content.payload);
    task_body_peek(apply, &task, &body);
    if (!name.size || slice_equal(name, name_of(apply, body.content.payload))) return false;
    other->id = task_id_text(apply, task.id);
    other->state = task.state;
    *detail =
        arena_printf(apply->arena,
                     "the key belongs to task %.*s/%.*s, which does not have the same name; include the "
                     "task's name in the key",
                     SLICE_ARGS(queue->name), SLICE_ARGS(other->id));
    return true;
}

/* --- exclusive keys --- */

void debounce_make_exclusive(struct queue *queue, const struct task *task)
{
    struct task running;
    if (!key_history_make_exclusive(queue->apply, task) || !get_last_claimed(queue, task->key, &running) ||
        running.state != TASK_CLAIMED)
        return;
    lane_block_key(queue, &running);
    task_put(queue->apply, &running);
}

bool debounce_hold_back(struct queue *queue, struct task *task)
{
    if (!task->key_order || !lane_key_is_blocked(queue, task->key)) return false;
    lane_leave(queue, task);
    lane_give_back(queue, task, true);
    lane_enter(queue, task);
    task_put(queue->apply, task);
    queue->changed = true;
    return true;
}
