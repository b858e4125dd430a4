#include "coord/primitive/queue/rows/queue_turns.h"

#include "coord/level.h"
#include "coord/primitive/queue/rows/queue_index.h"
#include "coord/primitive/queue/rows/task_row.h"

enum row { ROW_ORDER = 'o', ROW_GROUP = 'g', ROW_TASK = 't', ROW_PRIORITY = 'p', ROW_UPGRADE = 'l' };

struct group_line {
    struct slice queue, group;
    uint64_t priority;
};

static struct key rows_of(enum row row)
{
    return key_with(KEY_GROUP_TURN, slice_of(&(uint8_t){(uint8_t)row}, 1));
}

static struct key line_key(enum row row, const struct group_line *line)
{
    struct key key = rows_of(row);
    key_name(&key, line->queue);
    key_byte(&key, (uint8_t)line->priority);
    if (row != ROW_ORDER) key_name(&key, line->group);
    return key;
}

static struct slice with_number(struct key *key, struct key prefix, uint64_t number)
{
    *key = prefix;
    key_number(key, number);
    return key_slice(key);
}

static struct slice task_key(struct key *key, const struct group_line *line, const struct task *task)
{
    with_number(key, line_key(ROW_TASK, line), task->rank);
    key_number(key, task->id);
    return key_slice(key);
}

/* Returns false if the task takes no turns. */
static bool line_of(struct rows *rows, const struct task *task, struct group_line *line)
{
    struct key key;
    uint64_t stored = rows_number(rows, with_number(&key, rows_of(ROW_PRIORITY), task->id));
    *line = (struct group_line){task->queue, task->group, stored - 1};
    return stored;
}

static uint64_t first_task(struct apply *apply, const struct group_line *line)
{
    struct key from = line_key(ROW_TASK, line);
    uint64_t id;
    return queue_next_id(apply, &from, from.size, &id) ? id : 0;
}

static uint64_t turn_of(struct rows *rows, const struct group_line *line)
{
    struct key key = line_key(ROW_GROUP, line);
    return rows_number(rows, key_slice(&key));
}

/* A turn of 0 removes the group from the order. */
static void set_turn(struct queue *queue, const struct group_line *line, uint64_t turn)
{
    struct rows *rows = queue->apply->rows;
    struct key key = line_key(ROW_GROUP, line);
    uint64_t old = turn_of(rows, line);
    rows_set_number(rows, key_slice(&key), turn);
    if (old) CHECK(rows_delete(rows, with_number(&key, line_key(ROW_ORDER, line), old)));
    if (turn) CHECK(rows_put(rows, with_number(&key, line_key(ROW_ORDER, line), turn), line->group));
    queue->changed = true;
}

static uint64_t upgrade_index(struct rows *rows)
{
    struct key key = rows_of(ROW_UPGRADE);
    return rows_number(rows, key_slice(&key));
}

void turns_level_raised(struct apply *apply, uint64_t old_level)
{
    struct key queues = key_of(KEY_QUEUE), upgrade = rows_of(ROW_UPGRADE);
    struct slice key, value;
    if (rule_holds(apply, RULE_GROUP_ORDER_KEPT) &&
        !rule_holds(&(struct apply){.level = old_level}, RULE_UNLIMITED_GROUP_TURNS) &&
        rows_next(apply->rows, &queues, 1, &key, &value))
        rows_set_number(apply->rows, key_slice(&upgrade), apply->index);
}

void turns_load(struct queue *queue)
{
    if (!queue->config.group_concurrency && queue->row.revision < upgrade_index(queue->apply->rows))
        queue->row.oldest_by_default = true;
}

enum group_order turns_order(const struct queue *queue)
{
    if (queue->config.group_order) return (enum group_order)queue->config.group_order;
    return queue->row.oldest_by_default ? GROUP_ORDER_OLDEST : GROUP_ORDER_TURNS;
}

/* Lanes let groups take turns, unless one group has a higher limit than the others, or none. */
static bool lanes_give_turns(const struct queue *queue)
{
    return (queue->config.group_concurrency || queue->config.group_rate) &&
           queue->row.set_groups == queue->row.paused_groups;
}

void turns_add(struct queue *queue, const struct task *task)
{
    if (lanes_give_turns(queue) || !rule_holds(queue->apply, RULE_UNLIMITED_GROUP_TURNS)) return;
    struct rows *rows = queue->apply->rows;
    struct group_line line = {task->queue, task->group, task->priority};
    struct key key;
    CHECK(rows_put(rows, task_key(&key, &line, task), slice_of(NULL, 0)));
    rows_set_number(rows, with_number(&key, rows_of(ROW_PRIORITY), task->id), task->priority + 1);
    if (!turn_of(rows, &line)) set_turn(queue, &line, ++queue->row.last_turn);
}

/* A task that is being dispatched already has its lease. */
void turns_remove(struct queue *queue, const struct task *task)
{
    struct rows *rows = queue->apply->rows;
    struct group_line line;
    struct key key;
    if (!queue->row.last_turn || !line_of(rows, task, &line)) return;
    CHECK(rows_delete(rows, task_key(&key, &line, task)));
    rows_delete(rows, with_number(&key, rows_of(ROW_PRIORITY), task->id));
    if (!first_task(queue->apply, &line))
        set_turn(queue, &line, 0);
    else if (task->lease)
        set_turn(queue, &line, ++queue->row.last_turn);
}

uint64_t turns_get(struct queue *queue, const struct task *task)
{
    struct rows *rows = queue->apply->rows;
    struct group_line line;
    return queue->row.last_turn && line_of(rows, task, &line) ? turn_of(rows, &line) : 0;
}

void turns_take_along(struct queue *queue, const struct task *task, const struct task *before, uint64_t turn)
{
    struct group_line from = {before->queue, before->group, before->priority};
    if (turn && turn < turns_get(queue, task) && turn_of(queue->apply->rows, &from) != turn)
        set_turn(queue, &(struct group_line){task->queue, task->group, task->priority}, turn);
}

bool turns_next(struct queue *queue, const struct task *first, struct task *next)
{
    struct apply *apply = queue->apply;
    struct group_line line;
    struct slice key;
    if (!queue->row.last_turn || turns_order(queue) == GROUP_ORDER_OLDEST ||
        !line_of(apply->rows, first, &line))
        return false;
    struct key from = line_key(ROW_ORDER, &line);
    CHECK(rows_next(apply->rows, &from, from.size, &key, &line.group));
    if (slice_equal(line.group, first->group)) return false;
    CHECK(task_get(apply, first_task(apply, &line), next));
    return true;
}

void turns_check(struct apply *apply)
{
    struct rows *rows = apply->rows;
    uint64_t id, tasks = 0, groups = 0;
    for (struct key from = rows_of(ROW_PRIORITY), key; queue_next_id(apply, &from, 2, &id); tasks++) {
        struct group_line line;
        struct task task;
        CHECK(task_get(apply, id, &task) && task.stage == STAGE_READY && line_of(rows, &task, &line));
        CHECK(line.priority == task.priority && rows_has(rows, task_key(&key, &line, &task)));
        CHECK(rows_has(rows, with_number(&key, line_key(ROW_ORDER, &line), turn_of(rows, &line))));
        groups += first_task(apply, &line) == id;
    }
    CHECK(rows_count(rows, key_of(KEY_GROUP_TURN)) == 2 * (tasks + groups) + (upgrade_index(rows) > 0));
}
