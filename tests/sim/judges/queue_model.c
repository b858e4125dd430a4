/* Tasks as they were told to be. Every change of a task's state is told by an event; each must be one that
 * its state before, its times and its queue allow.
 *
 * Held of each: it is made once, under an id above all before; it is handed out only when ready, never before
 * its time, not while its queue is paused, and no more often than it may be tried; of a group with one slot
 * in the order of ids, one after the other, and no newer task passes one that is to be tried again; of groups, keys
 * and queues never more at once than their limit, nor faster than their rate; it leaves the state blocked
 * when all that it waited for is over; what is over stays so unless it is redriven, and is forgotten no
 * sooner than its queue says. */
#include "tests/sim/judges/queue_model.h"

#include "base/check.h"
#include "base/memory.h"
#include "coord/level.h"
#include "coord/txn/txn.h"

#include <stdio.h>
#include <stdlib.h>

static struct map tasks; /* id -> struct model_task */
static struct model_task *newest;
static struct model_queue *queues;

typedef unsigned long long number;

struct model_task *model_find(uint64_t id)
{
    return id ? map_get(&tasks, id) : NULL;
}

struct model_task *model_all(void)
{
    return newest;
}

bool model_live(const struct model_task *task)
{
    return task->state && !task_is_terminal(task->state);
}

static void copy_name(char *to, struct slice name)
{
    size_t size = name.size < MODEL_NAME - 1 ? name.size : MODEL_NAME - 1;
    if (size) memcpy(to, name.data, size);
    to[size] = 0;
}

/* --- queues --- */

static bool has_live(const struct model_queue *queue)
{
    for (const struct model_task *task = newest; task; task = task->next)
        if (task->queue == queue && model_live(task)) return true;
    return false;
}

static void refresh(struct model_queue *queue)
{
    char line[MODEL_NAME + 8];
    snprintf(line, sizeof line, "queue=%s", queue->name);
    const struct answer *answer = judge_ask("queue.get", line);
    struct queue_config config = queue_config_default;
    queue->paused = false;
    if (answer->outcome == OUTCOME_OK) {
        queue->paused = view_bool(answer->shape, answer->data, "paused");
        config = *(const struct queue_config *)view_record(answer->shape, answer->data, "config");
    }
    bool same = config.concurrency == queue->config.concurrency &&
                config.group_concurrency == queue->config.group_concurrency &&
                config.key_concurrency == queue->config.key_concurrency &&
                config.group_on_fail == queue->config.group_on_fail &&
                config.max_attempts == queue->config.max_attempts &&
                config.max_losses == queue->config.max_losses && config.rate == queue->config.rate &&
                config.group_rate == queue->config.group_rate && config.key_rate == queue->config.key_rate &&
                config.rate_per_ms == queue->config.rate_per_ms &&
                config.rate_burst == queue->config.rate_burst;
    queue->config = config;
    queue->config.dead_letter = slice_of(NULL, 0);
    queue->steady = (queue->steady && same) || !has_live(queue);
    queue->exact = queue->steady || (queue->exact && (same || level_of(judge_rows()) >= 3));
}

void model_refresh_all(void)
{
    for (struct model_queue *queue = queues; queue; queue = queue->next) refresh(queue);
}

struct model_queue *model_queue(const char *name)
{
    for (struct model_queue *queue = queues; queue; queue = queue->next)
        if (strcmp(queue->name, name) == 0) return queue;
    struct model_queue *queue = memory_new(sizeof *queue);
    *queue =
        (struct model_queue){.next = queues, .exact = true, .steady = true, .config = queue_config_default};
    snprintf(queue->name, sizeof queue->name, "%s", name);
    queues = queue;
    refresh(queue);
    return queue;
}

struct model_queue *model_queues(void)
{
    return queues;
}

/* --- task groups --- */

static struct model_group *groups;

static struct model_group *find_group(const struct model_queue *queue, const char *name)
{
    struct model_group *group = groups;
    while (group && (group->queue != queue || strcmp(group->name, name) != 0)) group = group->next;
    return group;
}

const struct model_group *model_group_of(const struct model_task *task)
{
    return find_group(task->queue, task->group);
}

static void follow_groups(const struct command *command, const struct event *event)
{
    const struct task_group_event *told = event->data;
    char queue[MODEL_NAME], name[MODEL_NAME];
    for (struct model_group *group = groups; group && event->kind->code == QUEUE_REMOVED; group = group->next)
        if (slice_is(slice_skip(event->path, strlen("/queues/")), group->queue->name)) group->paused = false;
    if (event->kind->code != QUEUE_GROUP_CHANGED ||
        !strncmp(model_operation(command)->name, "queue.enqueue", 13))
        return;
    copy_name(queue, told->queue);
    copy_name(name, told->group);
    struct model_group *group = find_group(model_queue(queue), name);
    if (!group) {
        group = memory_new(sizeof *group);
        *group = (struct model_group){.next = groups, .queue = model_queue(queue)};
        copy_name(group->name, told->group);
        groups = group;
    }
    group->paused = told->paused;
    group->is_limited = told->concurrency || told->rate;
}

/* --- a new task --- */

static const struct answer *show(const struct model_task *task)
{
    char line[MODEL_NAME + 40];
    snprintf(line, sizeof line, "queue=%s id=%llu", task->queue->name, (number)task->id);
    return judge_ask("queue.get_task", line);
}

void model_look(struct model_task *task)
{
    const struct answer *answer = show(task);
    if (answer->outcome != OUTCOME_OK) return;
    task->not_before_ms = view_number(answer->shape, answer->data, "not_before");
    task->starts_ms = task->not_before_ms - wall_time_ahead_ms(judge_rows());
    task->expires_ms = view_number(answer->shape, answer->data, "expires");
    task->deadline_ms = view_number(answer->shape, answer->data, "deadline");
    task->timeout_ms = view_number(answer->shape, answer->data, "timeout_ms");
    task->max_attempts = view_number(answer->shape, answer->data, "max_attempts");
    task->max_losses = view_number(answer->shape, answer->data, "max_losses");
}

static void read_group_and_needs(struct model_task *task, const struct answer *shown)
{
    struct list after = view_list(shown->shape, shown->data, "after");
    copy_name(task->group, view_text(shown->shape, shown->data, "group"));
    task->on_dep_fail = view_number(shown->shape, shown->data, "on_dep_fail");
    task->after_count = 0;
    for (size_t i = 0; i < after.count && i < MODEL_AFTER; i++) {
        char digits[24];
        copy_name(digits, ((const struct slice *)after.items)[i]);
        task->after[task->after_count++] = strtoull(digits, NULL, 10);
    }
}

static struct model_task *original_of(struct slice origin)
{
    char text[MODEL_NAME + 24];
    snprintf(text, sizeof text, "%.*s", SLICE_ARGS(origin));
    const char *slash = strrchr(text, '/');
    return slash ? model_find(strtoull(slash + 1, NULL, 10)) : NULL;
}

static struct model_task *make(const struct apply *apply, uint64_t id, struct slice queue_name)
{
    char name[MODEL_NAME];
    if (newest && newest->id >= id) sim_fail("task %llu was made after %llu", (number)id, (number)newest->id);
    copy_name(name, queue_name);
    struct model_task *task = memory_new(sizeof *task);
    *task =
        (struct model_task){.next = newest, .id = id, .queue = model_queue(name), .made_index = apply->index};
    task->may_be_held_forever = !rule_holds(apply, RULE_HOLD_ONLY_IF_DEAD);
    newest = task;
    map_put(&tasks, id, task);
    const struct answer *answer = show(task);
    if (answer->outcome != OUTCOME_OK) return task; /* made and forgotten in one entry */
    const struct record *shape = answer->shape;
    task->shown = true;
    model_look(task);
    read_group_and_needs(task, answer);
    copy_name(task->key, view_text(shape, answer->data, "key"));
    task->scheduled = slice_starts_with(view_text(shape, answer->data, "origin"), SLICE("@"));
    task->is_copy = !task->scheduled && view_text(shape, answer->data, "origin").size;
    if (task->is_copy) task->original = original_of(view_text(shape, answer->data, "origin"));
    return task;
}

static bool may_replace(const struct command *command)
{
    const char *name = model_operation(command)->name;
    return strncmp(name, "queue.enqueue", 13) == 0 || strcmp(name, "txn") == 0;
}

/* A replacement is a new task with the old ID. The checker in ../tasks compares it with its request. */
static void follow_replacement(const struct apply *apply, struct model_task *task)
{
    const struct answer *shown = show(task);
    if (shown->outcome != OUTCOME_OK) return;
    read_group_and_needs(task, shown);
    task->replaced_index = apply->index;
    uint64_t new_claims = view_number(shown->shape, shown->data, "token") == apply->index;
    if (view_number(shown->shape, shown->data, "attempts") == new_claims) task->claims = task->releases = 0;
}

/* --- handing out --- */

static bool claimed(const struct model_task *task)
{
    return task->state == TASK_CLAIMED;
}

/* It was tried, and is to be tried again before the rest of its group. */
static bool blocks_group(const struct model_task *task)
{
    return task->claims && (task->state == TASK_READY || task->state == TASK_SCHEDULED);
}

/* `freed`: index at which the slot of its group was last given back. Who was ready before this one could have
 * the slot, and has a lower id, goes first. */
static void judge_order(const struct apply *apply, const struct model_task *task,
                        const struct model_task *other, uint64_t freed)
{
    if (claimed(other))
        sim_fail("tasks %llu and %llu of group %s are claimed at once", (number)task->id, (number)other->id,
                 task->group);
    bool may_pass_retry = task->id < other->id && rule_holds(apply, RULE_GROUP_ORDER_HOLDS);
    if (task->queue->config.group_on_fail == GROUP_BLOCK && blocks_group(other) && !may_pass_retry)
        sim_fail("task %llu passes %llu of its group, which is to be tried again", (number)task->id,
                 (number)other->id);
    uint64_t since = freed > task->changed_index ? freed : task->changed_index;
    if (other->state != TASK_READY || other->id > task->id || task->claims) return;
    if (other->changed_index < since)
        sim_fail("task %llu is handed out before %llu of its group", (number)task->id, (number)other->id);
}

static void judge_group(const struct apply *apply, const struct model_task *task)
{
    uint64_t freed = 0;
    if (task->queue->config.group_concurrency != 1 || !task->group[0] || model_group_of(task)) return;
    for (int round = 0; round < 2; round++)
        for (const struct model_task *other = newest; other; other = other->next) {
            if (other == task || other->queue != task->queue || strcmp(task->group, other->group) != 0)
                continue;
            if (round == 1)
                judge_order(apply, task, other, freed);
            else if (other->left_index > freed)
                freed = other->left_index;
        }
    mark(MARK_TASK_GROUP_ORDERED);
}

static void judge_limits(const struct model_task *task)
{
    const struct queue_config *config = &task->queue->config;
    uint64_t in_queue = 0, in_group = 0, of_key = 0;
    for (const struct model_task *other = newest; other; other = other->next) {
        if (other == task || other->queue != task->queue || !claimed(other)) continue;
        in_queue++;
        in_group += task->group[0] && !model_group_of(task) && strcmp(task->group, other->group) == 0;
        of_key += task->key[0] && strcmp(task->key, other->key) == 0;
    }
    if ((config->concurrency && in_queue >= config->concurrency) ||
        (config->group_concurrency && task->group[0] && in_group >= config->group_concurrency) ||
        (config->key_concurrency && task->key[0] && of_key >= config->key_concurrency))
        sim_fail(
            "task %llu is one too many: %llu of its queue, %llu of its group, %llu of its key are claimed",
            (number)task->id, (number)in_queue, (number)in_group, (number)of_key);
}

/* What was handed out of a queue, a group or a key: a bucket that holds a burst, and leaks at the rate. */
static struct bucket {
    struct bucket *next;
    const struct model_queue *queue;
    char kind, name[MODEL_NAME];
    uint64_t empty_us; /* from then on it is */
} * buckets;

static struct bucket *bucket_of(const struct model_queue *queue, char kind, const char *name)
{
    struct bucket *bucket = buckets;
    while (bucket && (bucket->queue != queue || bucket->kind != kind || strcmp(bucket->name, name) != 0))
        bucket = bucket->next;
    if (bucket) return bucket;
    bucket = memory_new(sizeof *bucket);
    *bucket = (struct bucket){.next = buckets, .queue = queue, .kind = kind};
    snprintf(bucket->name, sizeof bucket->name, "%s", name);
    return buckets = bucket;
}

struct rated {
    char kind;
    const char *name;
    uint64_t each_us; /* 0: no rate */
};
enum { RATES = 3 };

static void rates_of(const struct model_task *task, struct rated rated[RATES])
{
    const struct queue_config *config = &task->queue->config;
    const uint64_t rates[RATES] = {config->rate,
                                   task->group[0] && !model_group_of(task) ? config->group_rate : 0,
                                   task->key[0] ? config->key_rate : 0};
    const char *const names[RATES] = {"", task->group, task->key};
    for (int i = 0; i < RATES; i++)
        rated[i] = (struct rated){"qgk"[i], names[i], rates[i] ? config->rate_per_ms * 1000 / rates[i] : 0};
}

static void judge_rates(const struct apply *apply, const struct model_task *task)
{
    struct rated rated[RATES];
    uint64_t now_us = apply->time_ms * 1000, burst = task->queue->config.rate_burst;
    rates_of(task, rated);
    for (int i = 0; i < RATES; i++) {
        if (!rated[i].each_us || (task->lanes_passed && rated[i].kind != 'q')) continue;
        struct bucket *bucket = bucket_of(task->queue, rated[i].kind, rated[i].name);
        if (bucket->empty_us < now_us) bucket->empty_us = now_us;
        bucket->empty_us += rated[i].each_us;
        if (bucket->empty_us > now_us + burst * rated[i].each_us)
            sim_fail("task %llu is handed out %llu us before its rate (%c) allows it", (number)task->id,
                     (number)(bucket->empty_us - now_us - burst * rated[i].each_us), rated[i].kind);
    }
}

/* It goes on as if that had not been: at once, with one that has passed meanwhile. */
void model_not_claimed(struct model_task *task)
{
    struct rated rated[RATES];
    task->releases++;
    task->lanes_passed = task->state == TASK_READY;
    rates_of(task, rated);
    for (int i = 0; i < RATES; i++) {
        if (!rated[i].each_us) continue;
        struct bucket *bucket = bucket_of(task->queue, rated[i].kind, rated[i].name);
        uint64_t back_us = 2 * rated[i].each_us; /* the bucket is new when the rate is */
        bucket->empty_us -= bucket->empty_us < back_us ? bucket->empty_us : back_us;
    }
}

/* May the entry itself have changed the queue's settings before it handed out? */
static bool may_have_set(const struct command *command)
{
    const char *name = model_operation(command)->name;
    return strcmp(name, "txn") == 0 || strcmp(name, "queue.resume") == 0 || strcmp(name, "queue.put") == 0 ||
           strcmp(name, "queue.patch") == 0;
}

/* Nobody was told of its claim that ended in this entry: it counted for the rates already. */
static bool goes_on(const struct apply *apply, const struct command *command, const struct model_task *task)
{
    bool unclaimed = strcmp(model_operation(command)->name, "queue.unclaim") == 0;
    return task->left_index == apply->index && (task->left_offered || unclaimed);
}

static void hand_out(const struct apply *apply, const struct command *command, struct model_task *task)
{
    struct model_queue *queue = task->queue;
    bool steady = queue->steady && !may_have_set(command);
    if (apply->index <= task->token)
        sim_fail("task %llu: token %llu after %llu", (number)task->id, (number)apply->index,
                 (number)task->token);
    if (queue->paused && !may_have_set(command))
        sim_fail("task %llu is handed out while its queue is paused", (number)task->id);
    if (model_group_of(task) && model_group_of(task)->paused)
        sim_fail("task %llu is dispatched while its group is paused", (number)task->id);
    if (queue->exact && !may_have_set(command)) judge_limits(task);
    if (steady) judge_group(apply, task);
    if (steady && rule_holds(apply, RULE_QUEUE_LIMITS) && !goes_on(apply, command, task))
        judge_rates(apply, task);
    task->lanes_passed = false;
    task->claims++;
    task->most = steady && task->shown && !task->replaced ? task->max_attempts : 0;
    task->token = apply->index;
    task->claimed_ms = apply->time_ms;
    task->lease = task->cancel_ms = task->offered = 0;
}

/* --- other changes --- */

#define TO(state) (1u << (state))
static const unsigned allowed[TASK_STATES + 1] = {
    [0] = TO(TASK_SCHEDULED) | TO(TASK_BLOCKED) | TO(TASK_READY),
    [TASK_SCHEDULED] = TO(TASK_READY) | TO(TASK_DEAD) | TO(TASK_CANCELLED) | TO(TASK_EXPIRED),
    [TASK_BLOCKED] = TO(TASK_READY) | TO(TASK_SCHEDULED) | TO(TASK_DEAD) | TO(TASK_CANCELLED),
    [TASK_READY] =
        TO(TASK_SCHEDULED) | TO(TASK_CLAIMED) | TO(TASK_DEAD) | TO(TASK_CANCELLED) | TO(TASK_EXPIRED),
    [TASK_CLAIMED] = TO(TASK_READY) | TO(TASK_SCHEDULED) | TO(TASK_DONE) | TO(TASK_DEAD) | TO(TASK_CANCELLED),
    [TASK_DEAD] = TO(TASK_READY) | TO(TASK_BLOCKED),
};

/* From level 11, a task that is about to become ready may have to wait instead. */
static bool is_allowed(const struct apply *apply, const struct command *command,
                       const struct model_task *task, uint64_t state)
{
    unsigned states = allowed[task->state];
    if (rule_holds(apply, RULE_DEAD_SUSPENDED) && (states & TO(TASK_READY) || task->state == TASK_READY))
        states |= TO(TASK_BLOCKED) | (TO(TASK_SCHEDULED) & ~TO(task->state));
    if (rule_holds(apply, RULE_REPLACEMENTS_NEW) && may_replace(command) && model_live(task) &&
        !claimed(task))
        states |= TO(task->state);
    return states & TO(state);
}

static void judge_needs(const struct model_task *task)
{
    for (size_t i = 0; i < task->after_count; i++) {
        const struct model_task *parent = model_find(task->after[i]);
        if (!parent || (!parent->state && task->forced)) continue;
        if (parent->copy_done_index && task->on_dep_fail == DEP_FAIL_HOLD) continue;
        if (!parent->was_over) /* one that was redriven since counts once */
            sim_fail("task %llu goes on before %llu, which it waits for, is over", (number)task->id,
                     (number)parent->id);
        if (parent->last_state != TASK_DONE && task->on_dep_fail != DEP_FAIL_RUN)
            sim_fail("task %llu goes on although %llu, which it waits for, did not succeed", (number)task->id,
                     (number)parent->id);
    }
}

/* Below level 11, every redrive acts like one with `force`. A transaction may contain such a redrive.
 * A redrive by ID overrides a passed deadline. */
static void redriven(const struct apply *apply, const struct command *command, struct model_task *task)
{
    const struct operation *operation = model_operation(command);
    task->forced = !rule_holds(apply, RULE_DEAD_SUSPENDED) || strcmp(operation->name, "queue.redrive") != 0 ||
                   view_bool(operation->args, model_args(command), "force");
    task->claims = task->releases = task->expires_ms = 0;
    if (task->forced || view_text(operation->args, model_args(command), "id").size) task->deadline_ms = 0;
    if (task->deadline_ms && task->deadline_ms <= apply->time_ms)
        sim_fail("task %llu is redriven after its deadline", (number)task->id);
}

static bool forces_one_task(const struct command *command)
{
    const struct record *shape = model_operation(command)->args;
    return view_bool(shape, model_args(command), "force") && view_text(shape, model_args(command), "id").size;
}

/* A duplicate may bring another time for the task that is there, if nobody has tried it; and who waits to be
 * tried again may be tried now. */
static bool may_have_another_time(const struct command *command, const struct model_task *task)
{
    const char *name = model_operation(command)->name;
    return may_replace(command) ||
           (strcmp(name, "queue.redrive") == 0 && (task->token || forces_one_task(command)));
}

bool model_is_overdue(const struct apply *apply, const struct model_task *task)
{
    const uint64_t ends_ms[] = {task->deadline_ms,
                                task->state == TASK_READY && !task->token ? task->expires_ms : 0,
                                claimed(task) && task->timeout_ms ? task->claimed_ms + task->timeout_ms : 0,
                                claimed(task) ? task->cancel_ms : 0};
    for (size_t i = 0; i < sizeof ends_ms / sizeof *ends_ms; i++)
        if (ends_ms[i] && ends_ms[i] <= apply->time_ms) return apply->level >= 8;
    return false;
}

/* These hold however far the timers and the deferred work are behind. */
static void judge_backlog(const struct apply *apply, struct model_task *task, uint64_t state)
{
    if ((state == TASK_CLAIMED || state == TASK_DONE) && model_is_overdue(apply, task))
        sim_fail("task %llu is %s after its time", (number)task->id, task_state_choices[state - 1]);
    if (task->doomed && !task_has_failed(state))
        sim_fail("task %llu survives the failure of its parent", (number)task->id);
    task->doomed = false;
    if (!task_has_failed(state) || apply->level < 8) return;

    for (struct model_task *child = newest; child; child = child->next)
        for (size_t i = 0; child->state == TASK_BLOCKED && i < child->after_count; i++)
            child->doomed |= child->after[i] == task->id && child->on_dep_fail == DEP_FAIL_CANCEL;
}

static void judge_change(const struct apply *apply, const struct command *command, struct model_task *task,
                         uint64_t state)
{
    bool returns_dead_copy = task->is_copy && task->state == TASK_DEAD && state == TASK_CANCELLED &&
                             strcmp(model_operation(command)->name, "queue.redrive") == 0;
    if (!(returns_dead_copy || is_allowed(apply, command, task, state)) || (!task->state && task->last_state))
        sim_fail("task %llu goes from state %llu to %llu", (number)task->id, (number)task->state,
                 (number)state);
    if (task->state == TASK_SCHEDULED && state == TASK_READY && apply->time_ms < task->starts_ms &&
        wall_time_ms(apply) < task->not_before_ms && !may_have_another_time(command, task))
        sim_fail("task %llu is ready %llu ms before its time", (number)task->id,
                 (number)(task->starts_ms - apply->time_ms));
    if (task->state == TASK_READY && state == TASK_SCHEDULED && !may_have_another_time(command, task))
        sim_fail("task %llu was ready, and has to wait again", (number)task->id);
    if (task->state == TASK_DEAD && !returns_dead_copy) redriven(apply, command, task);
    bool unblocked = task->state == TASK_BLOCKED && (state == TASK_READY || state == TASK_SCHEDULED);
    bool redriven_unbegun = task->state == TASK_DEAD && state == TASK_READY && !task->token;
    if (unblocked) mark(MARK_TASK_UNBLOCKED);
    if (unblocked || (redriven_unbegun && rule_holds(apply, RULE_NEEDED_AGAIN))) judge_needs(task);
    if (state == TASK_EXPIRED) {
        mark(MARK_TASK_EXPIRED);
        if (apply->time_ms < task->expires_ms)
            sim_fail("task %llu expires before its time", (number)task->id);
    }
    if (state == TASK_DEAD) mark(MARK_TASK_DEAD);
    if (state == TASK_DONE)
        task->queue->lost[0] = task->queue->lost[task->worker] =
            (struct model_lost){.done_index = apply->index};
    if (state == TASK_DONE && task->original && rule_holds(apply, RULE_DEAD_SUSPENDED))
        task->original->copy_done_index = apply->index;
    if (state == TASK_CLAIMED) hand_out(apply, command, task);
}

/* --- forgetting --- */

static uint64_t kept_ms(const struct model_task *task)
{
    const struct queue_config *config = &task->queue->config;
    if (task->state == TASK_DONE) return config->retain_done_ms;
    return task->state == TASK_DEAD ? config->retain_dead_ms : config->retain_cancelled_ms;
}

static bool may_delete_any(const struct command *command)
{
    static const char *const names[] = {"queue.purge", "queue.delete", "queue.redrive", "txn"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (strcmp(model_operation(command)->name, names[i]) == 0) return true;
    return command->operation == operation_deferred;
}

static void forget(const struct apply *apply, const struct command *command, struct model_task *task)
{
    bool by_time = command->operation == operation_timer;
    uint64_t same = 0;
    if (!task_is_terminal(task->state))
        sim_fail("task %llu is forgotten before it is over", (number)task->id);
    for (const struct model_task *other = newest; other; other = other->next)
        same += other->queue == task->queue && other->state == task->state;
    bool surplus = same > task->queue->config.retain_max;
    bool is_retained = task->state == TASK_DEAD && rule_holds(apply, RULE_PROMISES_RETAINED);
    bool needs_time = is_retained ? !may_delete_any(command) : by_time && !surplus;
    if (needs_time && apply->time_ms < task->changed_ms + kept_ms(task))
        sim_fail("task %llu is forgotten %llu ms after it was over", (number)task->id,
                 (number)(apply->time_ms - task->changed_ms));
    task->state = 0;
}

/* --- events --- */

/* "/queues/NAME/tasks/ID" */
static uint64_t parse(struct slice path, struct slice *queue)
{
    static const char head[] = "/queues/", tail[] = "/tasks/";
    char text[300], *slash;
    CHECK(path.size < sizeof text);
    memcpy(text, path.data, path.size);
    text[path.size] = 0;
    if (strncmp(text, head, sizeof head - 1) != 0 || !(slash = strstr(text, tail))) return 0;
    *queue = slice_of(path.data + sizeof head - 1, (size_t)(slash - text) - (sizeof head - 1));
    return strtoull(slash + sizeof tail - 1, NULL, 10);
}

/* "w3" */
static size_t worker_in(const struct event *event)
{
    struct slice worker = view_text(event->kind->kept, event->data, "worker");
    size_t place = worker.size == 2 && worker.data[0] == 'w' ? (size_t)(worker.data[1] - '0') + 1 : 0;
    return place <= CLIENTS_MAX ? place : 0;
}

/* A schedule that finds a task with its key makes none; what it found is not its own to end. Its own task
 * gets the default grace period. */
static void judge_cancelled(const struct apply *apply, const struct event *event, struct model_task *task)
{
    struct slice reason = view_text(event->kind->kept, event->data, "reason");
    bool by_schedule = slice_is(reason, "its schedule fired again");
    if (by_schedule && !task->scheduled && rule_holds(apply, RULE_SCHEDULE_OWN_TASKS))
        sim_fail("a schedule cancels task %llu, which it did not make", (number)task->id);
    uint64_t until_ms = apply->time_ms + QUEUE_GRACE_MS;
    if (by_schedule && claimed(task) && (!task->cancel_ms || until_ms < task->cancel_ms))
        task->cancel_ms = until_ms;
}

void model_event(const struct apply *apply, const struct command *command, const struct event *event)
{
    struct slice queue;
    uint64_t id = parse(event->path, &queue), state = event->kind->code;
    follow_groups(command, event);
    if (!id) return;
    sim_trace("  %llu: task %llu %s (%s)", (number)apply->index, (number)id, event->kind->name,
              command->operation->name);
    struct model_task *task = model_find(id);
    if (state == QUEUE_TASK_FORGOTTEN) {
        if (!task) sim_fail("task %llu is forgotten, but was never made", (number)id);
        forget(apply, command, task);
        return;
    }
    if (task && model_live(task) && !claimed(task) && state != TASK_CLAIMED && may_replace(command) &&
        rule_holds(apply, RULE_REPLACEMENTS_NEW))
        follow_replacement(apply, task);
    if (state > TASK_STATES) {
        if (!task || state != QUEUE_TASK_CANCEL_REQUESTED) return;
        judge_cancelled(apply, event, task);
        task->asked_index = apply->index;
        return;
    }
    if (!task) task = make(apply, id, queue);
    if (state == TASK_CANCELLED && !task->asked_index) judge_cancelled(apply, event, task);
    task->worker = worker_in(event);
    judge_backlog(apply, task, state);
    judge_change(apply, command, task, state);
    if (claimed(task)) {
        task->left_index = apply->index;
        task->left_lease = task->lease;
        task->left_offered = task->offered;
        task->left_token = task->token;
        task->left_claimed_ms = task->claimed_ms;
        task->left_state = state;
    }
    task->was_over |= task_is_terminal(state);
    task->state = task->last_state = state;
    task->changed_index = apply->index;
    task->changed_ms = apply->time_ms;
    task->not_before_ms = task->starts_ms = 0;
}
