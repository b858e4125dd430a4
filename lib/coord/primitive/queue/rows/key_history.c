#include "coord/primitive/queue/rows/key_history.h"

#include "base/min_max.h"
#include "coord/level.h"
#include "coord/primitive/queue/rows/queue_tags.h"
#include "coord/primitive/queue/rows/task_body.h"

struct key_history {
    uint64_t last, started; /* The highest order so far, and the highest one that has been claimed. */
    uint64_t tasks;
    uint64_t started_id; /* The task with the order `started`, if it has dedup=waiting. */
    uint64_t claimed_id; /* The task that was claimed last. */
    bool is_exclusive;
};
static const struct field history_fields[] = {
    FIELD(1, UINT, key_history, last, "last"),
    FIELD(2, UINT, key_history, started, "started"),
    FIELD(3, UINT, key_history, tasks, "tasks"),
    FIELD(4, UINT, key_history, started_id, "started_id"),
    FIELD(5, UINT, key_history, claimed_id, "claimed_id"),
    FIELD(6, BOOL, key_history, is_exclusive, "is_exclusive"),
};
static const struct record history_record = RECORD("key_history_row", key_history, history_fields);

static struct key all_histories(void)
{
    struct key key = key_of(KEY_QUEUE_PASS);
    key_byte(&key, 'k');
    return key;
}

static struct key_history load(struct apply *apply, const struct task *task, struct key *key)
{
    struct key_history history = {0};
    struct slice queue = task->queue;
    if (task->original) {
        struct task_body body;
        task_body_peek(apply, task, &body);
        task_origin_parse(body.origin, &queue);
    }
    *key = all_histories();
    key_name(key, queue);
    key_bytes(key, task->key);
    row_get(apply, key_slice(key), &history_record, &history);
    return history;
}

static void save(struct apply *apply, const struct key *key, const struct key_history *history)
{
    if (history->tasks)
        row_put(apply, key_slice(key), &history_record, history);
    else
        CHECK(rows_delete(apply->rows, key_slice(key)));
}

void key_history_renew(struct apply *apply, struct task *task)
{
    struct key key;
    if (!rule_holds(apply, RULE_NEWEST_OF_KEY)) return;
    struct key_history history = load(apply, task, &key);
    history.tasks += !task->key_order;
    task->key_order = ++history.last;
    save(apply, &key, &history);
}

void key_history_force(struct apply *apply, struct task *task)
{
    struct key key;
    if (task->key_order) task->key_order = larger(task->key_order, load(apply, task, &key).started);
}

/* The original may have been deleted as surplus at the moment it died, and the row with it. */
void key_history_add_copy(struct apply *apply, const struct task *original, struct task *copy)
{
    struct key key;
    if (!original->key_order) return;
    struct key_history history = load(apply, original, &key);
    copy->key_order = original->key_order;
    history.last = larger(history.last, copy->key_order);
    history.tasks++;
    save(apply, &key, &history);
}

void key_history_leave(struct apply *apply, struct task *task)
{
    struct key key;
    if (!task->key_order) return;
    struct key_history history = load(apply, task, &key);
    CHECK(history.tasks--);
    task->key_order = 0;
    save(apply, &key, &history);
}

/* Returns whether the key is exclusive. */
static bool note_start(struct apply *apply, const struct task *task)
{
    struct key key;
    struct key_history history = load(apply, task, &key);
    bool is_newer = task->key_order > history.started;
    if (is_newer) {
        history.started = task->key_order;
        history.started_id = task->dedup == DEDUP_WAITING ? task->id : 0;
    }
    if (is_newer || history.claimed_id != task->id) {
        history.claimed_id = task->id;
        save(apply, &key, &history);
    }
    return history.is_exclusive;
}

void key_history_adopt(struct apply *apply, struct task *task)
{
    key_history_renew(apply, task);
    if (task->key_order) note_start(apply, task);
}

bool key_history_note_state(struct apply *apply, struct task *task)
{
    if (task_is_terminal(task->state) && task->state != TASK_DEAD) {
        key_history_leave(apply, task);
        return false;
    }
    if (task->owns_key && !task->key_order) key_history_renew(apply, task);
    return task->state == TASK_CLAIMED && task->key_order && !task->original && note_start(apply, task);
}

struct key_position key_history_position(struct apply *apply, const struct task *task)
{
    struct key key;
    if (!task->key_order) return (struct key_position){0};
    struct key_history history = load(apply, task, &key);
    bool follows = task->key_order > history.started && task->id != history.started_id;
    return (struct key_position){.is_outdated = task->key_order < history.started,
                                 .predecessor = follows ? history.started_id : 0};
}

bool task_is_outdated(struct apply *apply, const struct task *task)
{
    return key_history_position(apply, task).is_outdated;
}

uint64_t key_history_last_claimed(struct apply *apply, struct slice queue, struct slice key)
{
    struct key row;
    return load(apply, &(struct task){.queue = queue, .key = key}, &row).claimed_id;
}

bool key_history_make_exclusive(struct apply *apply, const struct task *task)
{
    struct key key;
    struct key_history history = load(apply, task, &key);
    if (history.is_exclusive || !history.tasks) return false;
    history.is_exclusive = true;
    save(apply, &key, &history);
    return true;
}

void key_history_check(struct apply *apply, uint64_t tasks)
{
    struct key from = all_histories();
    struct slice key, value;
    struct key_history history;
    for (const size_t head = from.size; rows_next(apply->rows, &from, head, &key, &value);) {
        CHECK(record_decode(&history_record, &history, value, apply->arena));
        CHECK(history.tasks && history.tasks <= tasks && history.started <= history.last);
        tasks -= history.tasks;
    }
    CHECK(!tasks);
}
