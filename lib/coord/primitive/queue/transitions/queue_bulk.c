#include "coord/primitive/queue/transitions/queue_bulk.h"

#include "coord/budget.h"
#include "coord/primitive/queue/rows/queue_index.h"
#include "coord/primitive/queue/rows/task_lookup.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/transitions/queue_dependencies.h"
#include "coord/primitive/queue/transitions/task_attempt.h"
#include "coord/primitive/queue/transitions/task_retention.h"
#include "coord/thresholds.h"

/* --- cursors: the numbers of a position, separated by dots --- */

enum { CURSOR_NUMBERS = sizeof(struct bulk_position) / sizeof(uint64_t), CURSOR_DIGITS = 19 };

static struct slice format_cursor(struct arena *arena, const struct bulk_position *at)
{
    uint64_t numbers[CURSOR_NUMBERS];
    struct slice text = SLICE("");
    memcpy(numbers, at, sizeof numbers);
    for (size_t i = 0; i < CURSOR_NUMBERS; i++)
        text = arena_printf(arena, "%.*s.%llu", SLICE_ARGS(text), (unsigned long long)numbers[i]);
    return slice_skip(text, 1);
}

static bool parse_cursor(struct slice text, struct bulk_position *at)
{
    uint64_t numbers[CURSOR_NUMBERS];
    for (size_t i = 0; i < CURSOR_NUMBERS; i++) {
        if (i && !slice_starts_with(text, SLICE("."))) return false;
        if (i) text = slice_skip(text, 1);
        if (!slice_starts_with_digit(text)) return false;
        numbers[i] = slice_take_number(&text, CURSOR_DIGITS);
    }
    memcpy(at, numbers, sizeof numbers);
    return !text.size && at->state && at->state <= TASK_STATES;
}

/* --- passes --- */

static const uint8_t *place_in_plan(const struct bulk_walk *walk)
{
    return memchr(walk->plan.states, (int)walk->at.state, sizeof walk->plan.states);
}

static uint64_t lowest_order(const struct bulk_position *at)
{
    return at->repeated ? at->start + 1 : 0;
}

static void begin_pass(struct bulk_walk *walk, uint8_t state)
{
    struct bulk_position *at = &walk->at;
    at->state = state;
    at->until = walk->plan.round_ends ? walk->apply->index : at->start;
    /* The request ends with a dispatch, whose claims are newer than this pass. */
    if (state == TASK_CLAIMED && !walk->plan.round_ends && !walk->apply->in_txn) at->until--;
    at->order = state == TASK_BLOCKED ? at->until + 1 : lowest_order(at);
    at->id = 0;
}

/* Returns false after the last pass. */
static bool next_pass(struct bulk_walk *walk)
{
    struct bulk_position *at = &walk->at;
    uint8_t state = place_in_plan(walk)[1];
    if (at->state == walk->plan.round_ends) {
        at->repeated = at->again;
        at->again = 0;
        if (at->repeated) state = walk->plan.states[0];
    }
    if (state) begin_pass(walk, state);
    return state;
}

/* Moves *at to the next index entry. Returns false at the end of the pass. */
static bool next_entry(const struct bulk_walk *walk, struct bulk_position *at)
{
    struct key key = walk->prefix;
    key_byte(&key, (uint8_t)at->state);
    const size_t head = key.size;
    key_number(&key, at->order);
    key_number(&key, at->id);
    if (at->state == TASK_BLOCKED) {
        if (!task_index_previous(walk->apply->rows, &key, head)) return false;
    } else {
        key_byte(&key, 0);
        if (!task_index_next(walk->apply->rows, &key, head, &at->id)) return false;
    }
    struct slice numbers = slice_skip(key_slice(&key), head);
    CHECK(take_u64be(&numbers, &at->order) && take_u64be(&numbers, &at->id));
    return at->order >= lowest_order(at) && at->order <= at->until;
}

/* --- the walk --- */

bool bulk_begin(struct bulk_walk *walk, struct apply *apply, struct bulk_plan plan,
                const struct many_args *args, struct many_result *result)
{
    *walk = (struct bulk_walk){.apply = apply, .args = args, .result = result, .plan = plan};
    walk->prefix = lookup_states(apply, args->queue, args->group);
    if (args->cursor.size) return parse_cursor(args->cursor, &walk->at) && place_in_plan(walk);
    walk->at = (struct bulk_position){
        .start = apply->index, .start_ms = apply->time_ms, .last_id = task_last_id(apply)};
    begin_pass(walk, plan.states[0]);
    return true;
}

static bool end_page(struct bulk_walk *walk)
{
    /* The next task may change before the next request. Progress bounds the number of rounds. */
    if (walk->result->count || walk->result->kept) walk->at.again = 1;
    walk->result->more = true;
    walk->result->cursor = format_cursor(walk->apply->arena, &walk->at);
    return false;
}

bool bulk_next(struct bulk_walk *walk, struct task *task)
{
    const struct many_args *args = walk->args;
    for (;;) {
        struct bulk_position next = walk->at;
        if (!next_entry(walk, &next)) {
            if (next_pass(walk)) continue;
            return false;
        }
        if (walk->looked >= thresholds.bulk_tasks ||
            (walk->looked && budget_moved_over(walk->apply, MOVED_STOP)))
            return end_page(walk);
        walk->looked++;
        bool selected = next.id <= next.last_id;
        if (selected) CHECK(task_get(walk->apply, next.id, task));
        selected = selected && (!args->group.size || slice_equal(args->group, task->group));
        if (selected && walk->result->count + walk->result->kept >= args->limit) return end_page(walk);
        walk->at = next;
        if (selected) return true;
    }
}

/* The cancelled task is about to be deleted, so it must not displace an older one that is not counted. */
static void cancel_without_eviction(struct queue *queue, struct task *task, struct slice reason)
{
    uint64_t retain_max = queue->config.retain_max;
    queue->config.retain_max = UINT64_MAX;
    task_cancel(queue, task, reason);
    queue->config.retain_max = retain_max;
}

bool bulk_remove(struct bulk_walk *walk, struct queue *queue, struct task *task, struct slice reason)
{
    if (task->state == TASK_DEAD) walk->looked += dependants_let_dead_go(walk->apply, task);
    /* A dead task that stays must leave its parents to its deferred work, because it can be redriven. */
    if (task->state == TASK_DEAD && (task->dependants || task->letter_due)) return false;
    walk->looked += task->parents;
    budget_move(walk->apply, MOVED_INSPECTED * task->parents);
    if (task->parents) parents_let_all_go(walk->apply, task);
    if (!task_is_terminal(task->state)) cancel_without_eviction(queue, task, reason);
    if (task_is_needed(task)) return false;
    task_forget(queue, task);
    return true;
}
