/* The invariants of queue.h, by its numbers. All rows are gone through once or twice; what rows of one kind
 * say of others is tallied meanwhile, by the hash of what they speak of. */
#include "coord/primitive/queue/operations/queue_check.h"

#include "base/map.h"
#include "coord/background/due.h"
#include "coord/background/timer_line.h"
#include "coord/level.h"
#include "coord/primitive/queue/operations/task_indexing.h"
#include "coord/primitive/queue/rows/key_history.h"
#include "coord/primitive/queue/rows/schedule_slot.h"
#include "coord/primitive/queue/rows/queue_claim_any_row.h"
#include "coord/primitive/queue/rows/queue_error.h"
#include "coord/primitive/queue/rows/queue_index.h"
#include "coord/primitive/queue/rows/queue_lane_row.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/queue_turns.h"
#include "coord/primitive/queue/rows/queue_worker.h"
#include "coord/primitive/queue/rows/task_body.h"
#include "coord/primitive/queue/rows/task_group.h"
#include "coord/primitive/queue/rows/task_heirs.h"
#include "coord/primitive/queue/rows/task_row.h"
#include "coord/primitive/queue/transitions/task_former.h"
#include "coord/primitive/queue/transitions/task_retry.h"
#include "coord/primitive/queue/transitions/task_retention.h"
#include "coord/thresholds.h"

struct edges {
    uint64_t needs, parents, dependants;
};
struct lane_tally {
    uint64_t held, unclaimed, waiting, deferred, blockers;
};
struct queue_tally {
    bool has_overdue; /* The timer of such a ready task will dispatch. */
    uint64_t counts[TASK_STATES + 1];
    uint64_t ready, waiters, minutes, hand_outs, looks; /* hand_outs, looks: deferred */
    uint64_t suspects; /* of the ready: a claim may have to wait for another */
};
struct checking {
    struct apply apply; /* Its arena is emptied after each task. */
    struct arena *tallies;
    struct map edges, lanes, queues, workers; /* by id; by hash */
    uint64_t tasks, highest, ready, waiting, owners, claimed, timers, bodies, results, errors;
    uint64_t lanes_used, ordered, runs;
};

/* Its key without the kind. */
static bool next_row(struct checking *checking, struct key *from, struct slice *rest, struct slice *value)
{
    struct slice key;
    if (!rows_next(checking->apply.rows, from, 1, &key, value)) return false;
    *rest = slice_skip(key, 1);
    return true;
}

static bool is_there(struct checking *checking, const struct key *key)
{
    return rows_has(checking->apply.rows, key_slice(key));
}

static void *tally(struct checking *checking, struct map *map, uint64_t number, size_t size)
{
    void *found = map_get(map, number);
    if (found) return found;
    found = arena_alloc(checking->tallies, size);
    map_put(map, number, found);
    return found;
}

static uint64_t hash_of(struct slice name)
{
    uint64_t hash = row_hash(name, slice_of(NULL, 0));
    return hash ? hash : 1;
}

static struct edges *edges_of(struct checking *checking, uint64_t id)
{
    return tally(checking, &checking->edges, id, sizeof(struct edges));
}

static struct queue_tally *queue_of(struct checking *checking, struct slice name)
{
    return tally(checking, &checking->queues, hash_of(name), sizeof(struct queue_tally));
}

/* `name`: queue 0 kind name. */
static struct lane_tally *lane_of(struct checking *checking, struct slice name)
{
    return tally(checking, &checking->lanes, hash_of(name), sizeof(struct lane_tally));
}

static uint64_t *worker_of(struct checking *checking, struct slice queue, struct slice worker)
{
    struct key name = key_named(KEY_WORKER, queue);
    key_bytes(&name, worker);
    return tally(checking, &checking->workers, hash_of(slice_skip(key_slice(&name), 1)), sizeof(uint64_t));
}

/* --- what rows say of others --- */

static void tally_edges(struct checking *checking)
{
    struct key from = key_of(KEY_TASK_AFTER);
    struct slice rest, value;
    uint64_t parent, child;
    while (next_row(checking, &from, &rest, &value)) {
        CHECK(take_u64be(&rest, &parent) && take_u64be(&rest, &child) && !rest.size && value.size <= 1);
        edges_of(checking, parent)->dependants++;
        edges_of(checking, child)->parents++;
        edges_of(checking, child)->needs += !value.size;
    }
}

static void tally_of_queues(struct checking *checking)
{
    static const enum key_kind kinds[] = {KEY_TASK_STATE, KEY_READY, KEY_QUEUE_WAITER, KEY_QUEUE_MINUTE};
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        struct key from = key_of(kinds[i]);
        struct slice rest, value;
        while (next_row(checking, &from, &rest, &value)) {
            struct queue_tally *of = queue_of(checking, slice_take_until(&rest, 0));
            if (kinds[i] == KEY_TASK_STATE) {
                CHECK(rest.data[0] && rest.data[0] <= TASK_STATES);
                of->counts[rest.data[0]] += task_index_row_count(value);
            }
            if (kinds[i] == KEY_READY) of->ready += task_index_row_count(value);
            of->waiters += kinds[i] == KEY_QUEUE_WAITER;
            of->minutes += kinds[i] == KEY_QUEUE_MINUTE;
        }
    }
}

static void tally_deferred(struct checking *checking)
{
    struct key from = key_of(KEY_DEFERRED);
    struct slice rest, value;
    while (next_row(checking, &from, &rest, &value)) {
        if (value.data[0] != QUEUE_CODE) continue;
        struct slice of = slice_skip(value, 2);
        if (value.data[1] == WORK_HAND_OUT) queue_of(checking, of)->hand_outs++;
        if (value.data[1] == WORK_LANES) queue_of(checking, slice_take_until(&of, 0))->looks++;
        if (value.data[1] == WORK_LANE) lane_of(checking, of)->deferred++;
    }
}

/* --- tasks --- */

static void check_timer(struct checking *checking, struct slice queue, uint64_t timer_ms,
                        enum queue_work work, struct slice rest)
{
    struct slice what = queue_work_tag(&checking->apply, work, rest);
    struct line_timer timer = {queue, what, QUEUE_CODE, work == WORK_WALL_TIME};
    CHECK(!timer_ms || timer_line_has(checking->apply.rows, timer_ms, timer));
}

static void check_rows(struct checking *checking, const struct task *task)
{
    struct key state, body = key_numbered(KEY_TASK_BODY, task->id),
                      result = key_numbered(KEY_TASK_RESULT, task->id);
    task_state_key(&state, task);
    CHECK(task_index_has(checking->apply.rows, key_slice(&state)) &&
          is_there(checking, &body) != task->is_plain);
    CHECK(task->plain_payload.size <= (task->is_plain ? QUEUE_PLAIN_PAYLOAD_MAX : 0));
    checking->bodies += !task->is_plain;
    bool has_result = is_there(checking, &result);
    CHECK(!has_result || task->state == TASK_DONE);
    checking->results += has_result;
    checking->errors += task_check_errors(&checking->apply, task);
    if (!task->owns_key) return;
    struct key key = key_named(KEY_TASK_KEY, task->queue);
    key_bytes(&key, task->key);
    CHECK(!task_is_terminal(task->state) && rows_number(checking->apply.rows, key_slice(&key)) == task->id);
    checking->owners++;
}

/* 2, 4 */
static void check_lane(struct checking *checking, const struct task *task, enum lane_kind kind)
{
    bool group = kind == LANE_GROUP, holds = group ? task->holds_group : task->holds_key;
    struct slice name = group ? task->group : task->key;
    bool waits = task->stage == (group ? STAGE_GROUP : STAGE_KEY);
    if (!holds && !waits) return;
    CHECK(holds != waits && name.size && !task_is_terminal(task->state));
    struct key lane = key_named(KEY_LANE, task->queue), waiting = key_named(KEY_LANE_TASK, task->queue);
    key_byte(&lane, (uint8_t)kind);
    key_bytes(&lane, name);
    key_byte(&waiting, (uint8_t)kind);
    key_name(&waiting, name);
    key_number(&waiting, task->id);
    struct lane_tally *of = lane_of(checking, slice_skip(key_slice(&lane), 1));
    checking->lanes_used += !of->held && !of->waiting;
    of->held += holds;
    of->unclaimed += holds && task->state == TASK_READY;
    of->waiting += waits;
    CHECK(!waits || is_there(checking, &waiting));
    checking->waiting += waits;
}

static void tally_blocker(struct checking *checking, struct slice queue, struct slice name)
{
    struct key key = lane_key(queue, LANE_KEY, name);
    lane_of(checking, slice_skip(key_slice(&key), 1))->blockers++;
}

static void check_place(struct checking *checking, const struct task *task)
{
    CHECK((task->state == TASK_READY) == (task->stage != STAGE_NONE));
    CHECK((task->stage == STAGE_FORMER) == (task->state == TASK_READY && task->former_wait));
    CHECK(!task->former_wait || task->state != TASK_CLAIMED);
    CHECK((task->former_wait != 0) == task_waits_for_former(&checking->apply, task->id));
    CHECK(!task->blocks_key || task->state == TASK_CLAIMED);
    if (task->blocks_key) tally_blocker(checking, task->queue, task->key);
    if (task->stage == STAGE_READY) {
        struct key ready;
        task_ready_key(&ready, task);
        CHECK(task_index_has(checking->apply.rows, key_slice(&ready)));
        checking->ready++;
        struct queue queue;
        queue_load(&queue, &checking->apply, task->queue);
        bool suspect = task_is_suspect(&queue, task);
        queue_of(checking, task->queue)->suspects += suspect;
        if (task->timer_ms && task->timer_ms <= due_horizon_ms(checking->apply.rows))
            queue_of(checking, task->queue)->has_overdue = true;
        struct ready_place place = {task->rank, task->id};
        CHECK(suspect || !ready_before(place, queue.row.passed) ||
              (!ready_before(place, queue.row.first) && !ready_before(queue.row.last, place)));
    }
    check_lane(checking, task, LANE_GROUP);
    check_lane(checking, task, LANE_KEY);
}

/* 3 */
static void check_claim(struct checking *checking, const struct task *task)
{
    CHECK((task->state == TASK_CLAIMED) == (task->lease != 0));
    if (task->state != TASK_CLAIMED) return;
    struct key attachment = key_numbered(KEY_ATTACHMENT, task->lease);
    key_byte(&attachment, QUEUE_CODE);
    key_number(&attachment, task->id);
    CHECK(task->token && task->attempts);
    CHECK(is_there(checking, &attachment)); /* lease_check looks for its lease. */
    if (task->worker.size) ++*worker_of(checking, task->queue, task->worker);
    checking->claimed++;
}

/* 5. Deferred work lets the parents of a task that is over go by and by. */
static void check_edges(struct checking *checking, const struct task *task)
{
    static const struct edges none;
    const struct edges *edges = map_get(&checking->edges, task->id);
    if (!edges) edges = &none;
    CHECK(task->dependants == edges->dependants);
    CHECK(task_is_terminal(task->state) ? edges->parents <= task->parents : edges->parents == task->parents);
    CHECK(task->needs == edges->needs);
    CHECK(task->state != TASK_BLOCKED || task->needs || task->slot == SLOT_WAITING);
    CHECK(!task->suspended || (task->state == TASK_DEAD && edges->parents == task->parents));
}

/* A copy that can still be processed belongs to a dead task, so the work is never available in both queues. */
static void check_copy(struct checking *checking, const struct task *copy)
{
    struct task original;
    if (task_is_terminal(copy->state) && copy->state != TASK_DEAD) return;
    if (!task_get(&checking->apply, copy->original, &original)) return;
    CHECK(original.state == TASK_DEAD && original.copy == copy->id && !original.copy_completed);
}

static void check_tasks(struct checking *checking)
{
    struct key from = key_of(KEY_TASK);
    struct slice rest, value;
    uint64_t id;
    for (; next_row(checking, &from, &rest, &value); checking->tasks++) {
        struct task task;
        CHECK(take_u64be(&rest, &id) && !rest.size && task_get(&checking->apply, id, &task));
        CHECK(task.id == id && task.state && task.state <= TASK_STATES && task.queue.size);
        check_rows(checking, &task);
        check_place(checking, &task);
        check_claim(checking, &task);
        check_edges(checking, &task);
        check_copy(checking, &task);
        CHECK(!task.timer_ms || !task_is_terminal(task.state)); /* 6 */
        CHECK(task.timer_ms || task.day_timer_ms || task.state != TASK_SCHEDULED);
        CHECK(task.day_timer_ms ==
              (task.state == TASK_SCHEDULED && task.by_wall_time ? task.not_before_ms : 0));
        check_timer(checking, task.queue, task.day_timer_ms, WORK_WALL_TIME, task_tag(&checking->apply, id));
        check_timer(checking, task.queue, task.timer_ms, WORK_TASK, task_tag(&checking->apply, id));
        checking->timers += task.timer_ms != 0;
        checking->ordered += task.key_order != 0;
        checking->runs += slot_check_task(&checking->apply, &task);
        checking->highest = id;
        arena_reset(checking->apply.arena);
    }
}

/* There are no more than those that were looked for. */
static void check_strays(struct checking *checking)
{
    struct key last = key_of(KEY_TASK_ID);
    struct slice value;
    uint64_t attached = 0;
    CHECK(checking->highest <= rows_number(checking->apply.rows, key_slice(&last)));
    CHECK(rows_count(checking->apply.rows, key_of(KEY_TASK_BODY)) ==
          checking->bodies + task_contents_left(checking->apply.rows, KEY_TASK_BODY));
    CHECK(task_index_count(checking->apply.rows, KEY_TASK_STATE) == checking->tasks);
    CHECK(rows_count(checking->apply.rows, key_of(KEY_TASK_RESULT)) ==
          checking->results + task_contents_left(checking->apply.rows, KEY_TASK_RESULT));
    CHECK(rows_count(checking->apply.rows, key_of(KEY_TASK_ERROR)) ==
          checking->errors + task_contents_left(checking->apply.rows, KEY_TASK_ERROR));
    CHECK(task_index_count(checking->apply.rows, KEY_READY) == checking->ready);
    CHECK(rows_count(checking->apply.rows, key_of(KEY_LANE_TASK)) == checking->waiting);
    CHECK(rows_count(checking->apply.rows, key_of(KEY_TASK_KEY)) == checking->owners);
    CHECK(timer_line_count(checking->apply.rows, QUEUE_CODE, WORK_TASK) == checking->timers);
    struct long_key next;
    struct slice key;
    for (long_key_of(&next, KEY_ATTACHMENT); rows_next_long(checking->apply.rows, &next, 1, &key, &value);)
        attached += key.data[9] == QUEUE_CODE && key.size == 18;
    CHECK(attached == checking->claimed);
}

/* --- queues --- */

/* 7 */
static void check_waits(const struct queue *queue, const struct queue_tally *of)
{
    const struct queue_row *row = &queue->row;
    uint64_t most = queue->config.concurrency;
    bool open = !row->paused && !row->renews && (!most || queue_working(row) < most);
    bool some = of->ready > of->suspects && (of->suspects < thresholds.dispatch_skipped ||
                                             rule_holds(queue->apply, RULE_SUSPECTS_PASSED));
    if (of->waiters && some && open) CHECK(row->deferred || row->rate_timer_ms || of->has_overdue);
}

static void check_queue(struct checking *checking, struct slice name)
{
    struct queue queue;
    uint64_t over = 0;
    struct queue_tally *of = queue_of(checking, name);
    queue_load(&queue, &checking->apply, name);
    const struct queue_row *row = &queue.row;
    for (size_t state = 1; state <= TASK_STATES; state++) { /* 1 */
        CHECK(row->counts[state] == of->counts[state]);
        if (task_is_terminal(state)) over += of->counts[state];
    }
    CHECK(queue_waiting(&queue) == of->waiters);
    CHECK(!row->deferred || of->hand_outs);
    CHECK(queue.exists ||
          (!queue_live(row) && !over && !row->waiters && !row->sweep_timer_ms && !row->rate_timer_ms));
    if (queue_keeps_dead(&queue)) over -= of->counts[TASK_DEAD];
    CHECK(row->sweep_timer_ms || (!over && !of->minutes));
    queue_check_results(&queue);
    check_timer(checking, name, row->sweep_timer_ms, WORK_SWEEP, name);
    check_timer(checking, name, row->rate_timer_ms, WORK_RATE, name);
    check_waits(&queue, of);
    memset(of, 0, sizeof *of);
}

static void check_queues(struct checking *checking)
{
    struct key from = key_of(KEY_QUEUE);
    struct slice name, value;
    uint64_t count = 0, left = 0;
    for (; next_row(checking, &from, &name, &value); count++)
        check_queue(checking, arena_copy(checking->apply.arena, name));
    queue_check_kept(checking->apply.rows, count);
    for (size_t i = 0; i < checking->queues.capacity; i++) {
        const struct queue_tally *of = checking->queues.slots[i].value;
        if (!checking->queues.slots[i].key) continue;
        for (size_t state = 1; state <= TASK_STATES; state++) left += of->counts[state];
        left += of->ready + of->waiters + of->minutes;
    }
    CHECK(!left);
}

/* --- lanes, workers --- */

/* Those whose turn to be looked at under new settings is still to come may have room. */
static void check_room(struct checking *checking, struct queue *queue, struct slice kind,
                       const struct lane *lane)
{
    const struct queue_config *config = &queue->config;
    struct group_limits limits = {config->key_concurrency, config->key_rate, false};
    if (kind.data[0] == LANE_GROUP) limits = task_group_limits(queue, slice_skip(kind, 1));
    uint64_t most = limits.concurrency, rate = limits.rate;
    bool full = limits.is_closed || lane->blockers || (most && lane->held >= most) ||
                (rate && lane->unclaimed >= config->rate_burst);
    if (lane->waiting && !full && !queue_of(checking, queue->name)->looks)
        CHECK(lane->deferred || lane->timer_ms);
}

static void tally_slot(struct checking *checking, struct slice queue, enum lane_kind kind, struct slice name)
{
    struct key key = lane_key(queue, kind, name);
    struct lane_tally *of = lane_of(checking, slice_skip(key_slice(&key), 1));
    checking->lanes_used += !of->held && !of->waiting;
    of->held++;
}

static void check_formers(struct checking *checking)
{
    struct key queues = key_of(KEY_QUEUE);
    struct slice name, value;
    uint64_t total = 0;
    while (next_row(checking, &queues, &name, &value)) {
        struct queue queue;
        struct former former;
        uint64_t count = 0;
        queue_load(&queue, &checking->apply, arena_copy(checking->apply.arena, name));
        for (struct key from = {.size = 0};
             former_next(&checking->apply, queue_formers(queue.name), &from, &former); count++) {
            struct former_claim claim = task_former_claim(&checking->apply, &former);
            if (claim.holds_group) tally_slot(checking, queue.name, LANE_GROUP, claim.group);
            if (claim.holds_key) tally_slot(checking, queue.name, LANE_KEY, claim.key);
            if (claim.blocks_key) tally_blocker(checking, queue.name, claim.key);
        }
        CHECK(count == queue.row.formers);
        total += count;
    }
    heirs_check(checking->apply.rows, total);
}

static void check_lanes(struct checking *checking)
{
    struct key from = key_of(KEY_LANE);
    struct slice rest, value;
    uint64_t used = 0;
    while (next_row(checking, &from, &rest, &value)) {
        struct queue queue;
        struct lane lane;
        struct key key = key_of(KEY_LANE);
        key_bytes(&key, rest);
        rest = slice_skip(key_slice(&key), 1);
        CHECK(row_get(&checking->apply, key_slice(&key), &lane_record, &lane));
        struct lane_tally *of = lane_of(checking, rest);
        CHECK(lane.held == of->held && lane.unclaimed == of->unclaimed && lane.waiting == of->waiting);
        CHECK(!lane.deferred || of->deferred);
        CHECK(lane.blockers == of->blockers);
        CHECK(lane.held || lane.waiting || lane.blockers || lane.deferred || lane.timer_ms);
        struct slice tag = rest;
        check_timer(checking, slice_take_until(&tag, 0), lane.timer_ms, WORK_LANE, rest);
        used += lane.held || lane.waiting;
        queue_load(&queue, &checking->apply, slice_take_until(&rest, 0));
        check_room(checking, &queue, rest, &lane);
    }
    CHECK(used == checking->lanes_used);
}

static void check_workers(struct checking *checking)
{
    struct key from = key_of(KEY_WORKER);
    struct slice rest, value;
    uint64_t count = 0, claimed = 0, named = 0;
    for (; next_row(checking, &from, &rest, &value); count++) {
        struct worker_row row;
        struct slice worker = rest, queue = slice_take_until(&worker, 0);
        worker_load(&checking->apply, queue, worker, &row);
        CHECK(row.claimed == *worker_of(checking, queue, worker));
        claimed += row.claimed;
    }
    for (size_t i = 0; i < checking->workers.capacity; i++)
        if (checking->workers.slots[i].key) named += *(const uint64_t *)checking->workers.slots[i].value;
    CHECK(claimed == named);
    object_check_kept(checking->apply.rows, &queue_workers_kept, count);
}

void queue_check(struct rows *rows, struct arena *arena)
{
    struct arena scratch = {0};
    struct checking checking = {.apply = {.rows = rows, .arena = &scratch, .level = level_of(rows)},
                                .tallies = arena};
    tally_edges(&checking);
    tally_of_queues(&checking);
    tally_deferred(&checking);
    check_tasks(&checking);
    check_strays(&checking);
    check_formers(&checking);
    check_lanes(&checking);
    check_workers(&checking);
    check_queues(&checking);
    key_history_check(&checking.apply, checking.ordered);
    slot_check(rows, checking.runs);
    turns_check(&checking.apply);
    claim_any_check(&checking.apply);
    task_indexing_check(&checking.apply);
    arena_free(&scratch);
    map_free(&checking.edges);
    map_free(&checking.lanes);
    map_free(&checking.queues);
    map_free(&checking.workers);
}
