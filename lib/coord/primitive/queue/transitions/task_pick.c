#include "coord/primitive/queue/transitions/task_pick.h"

#include "coord/budget.h"
#include "coord/level.h"
#include "coord/primitive/queue/rows/queue_index.h"
#include "coord/primitive/queue/rows/queue_renew_row.h"
#include "coord/primitive/queue/rows/queue_timers.h"
#include "coord/primitive/queue/rows/queue_turns.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/transitions/task_retry.h"
#include "coord/thresholds.h"

static struct key place_key(const struct queue *queue, struct ready_place place)
{
    struct key key = key_named(KEY_READY, queue->name);
    key_number(&key, place.rank);
    key_number(&key, place.id);
    return key;
}

/* A scan of KEY_READY. It can omit the suspects that earlier scans have skipped (`passed` in struct queue_row). */
struct scan {
    struct key from;
    size_t head;    /* The size of the keys' common prefix. */
    bool remembers; /* It records the suspects that it skips. */
    bool between;   /* It is between the row's `first` and `last`. */
    bool later;     /* It has skipped a task that a later entry may dispatch. */
};

static struct scan begin_scan(const struct queue *queue, bool without_suspects)
{
    struct scan scan = {.from = key_named(KEY_READY, queue->name)};
    scan.head = scan.from.size;
    scan.remembers = without_suspects && rule_holds(queue->apply, RULE_SUSPECTS_PASSED);
    scan.between = scan.remembers && queue->row.last.rank;
    if (scan.remembers) scan.from = place_key(queue, scan.between ? queue->row.first : queue->row.passed);
    return scan;
}

static void jump_to_passed(struct queue *queue, struct scan *scan)
{
    struct queue_row *row = &queue->row;
    if (!scan->later) row->first = row->last = (struct ready_place){0};
    scan->from = place_key(queue, row->passed);
    scan->between = false;
    queue->changed = true;
}

static bool next_ready(struct queue *queue, struct scan *scan, struct task *task)
{
    for (;;) {
        uint64_t id;
        bool found = queue_next_id(queue->apply, &scan->from, scan->head, &id);
        CHECK(!found || (task_get(queue->apply, id, task) && task->state == TASK_READY));
        bool beyond = !found || ready_before(queue->row.last, (struct ready_place){task->rank, id});
        if (!scan->between || !beyond) return found;
        jump_to_passed(queue, scan);
    }
}

static void skip_suspect(struct queue *queue, const struct scan *scan, const struct task *suspect)
{
    struct ready_place *upto = scan->between ? &queue->row.first : &queue->row.passed;
    if (scan->remembers && !scan->later) *upto = (struct ready_place){suspect->rank, suspect->id + 1};
    queue->changed |= scan->remembers;
}

static bool awaits_limits(const struct queue *queue, const struct task *task)
{
    return queue->row.renews && !queue_limits_cover(queue, task);
}

/* Replaces the task with that of the group whose turn it is, unless that one cannot be dispatched now. */
static void give_way_to_group(struct queue *queue, bool without_suspects, struct task_pick *pick)
{
    struct task next;
    if (!turns_next(queue, &pick->task, &next)) return;
    bool suspect = task_is_suspect(queue, &next);
    if ((suspect && without_suspects) || next.token == queue->apply->index) return;
    if (task_is_overdue(queue->apply, &next) || awaits_limits(queue, &next)) return;
    pick->task = next;
    pick->suspect = suspect;
}

bool task_pick_next(struct queue *queue, bool without_suspects, struct task_pick *pick, bool *later)
{
    struct scan scan = begin_scan(queue, without_suspects);
    size_t passed = 0;
    bool overdue = false;
    for (; passed < thresholds.dispatch_skipped && next_ready(queue, &scan, &pick->task); passed++) {
        budget_move(queue->apply, MOVED_INSPECTED);
        pick->suspect = task_is_suspect(queue, &pick->task);
        if (awaits_limits(queue, &pick->task)) break;
        if (task_is_overdue(queue->apply, &pick->task)) {
            overdue = scan.later = true;
            if (++queue->apply->queue.overdue_skipped >= thresholds.dispatch_skipped) break;
        } else if (pick->suspect && without_suspects) {
            skip_suspect(queue, &scan, &pick->task);
        } else if (pick->task.token == queue->apply->index) {
            scan.later = true;
        } else {
            if (pick->task.group.size) give_way_to_group(queue, without_suspects, pick);
            return true;
        }
    }
    *later = !overdue && (scan.later || (scan.remembers && passed == thresholds.dispatch_skipped));
    return false;
}
